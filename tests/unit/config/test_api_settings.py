"""The section `load-balancer-api`."""

import pytest

from clusterd.api.config_checks import check_load_balancers
from clusterd.config.diff import diff
from clusterd.config.loader import load
from clusterd.config.writer import write
from clusterd.state.formats import FORMAT_1

TEXT = """\
load-balancer-api:
  address-ranges: {a: 192.0.2.64/28, b: "2001:db8::/64"}
  secrets: secret:pem
"""


def loaded(text):
    return load(text, file="f", metadata=None)


def test_settings_are_written_and_compared():
    configuration = loaded(TEXT).configuration

    assert loaded(write(configuration)).configuration == configuration
    changed = [each.field for each in diff(loaded("{}").configuration, configuration)]
    assert changed == ["address-ranges.a", "address-ranges.b", "secrets"]


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("2001:db8::/64", "192.0.2.0/24", "overlaps address range `a`"),
        ("192.0.2.64/28", "192.0.2.65/28", "host bits"),
        ("192.0.2.64/28", "127.0.0.0/24", "loopback"),
        ("192.0.2.64/28", "0.0.0.0/0", "not a unicast address"),
        ("secret:pem", "pem", "secret:NAME"),
    ],
)
def test_invalid_setting_is_refused(old, new, message):
    (diagnostic,) = loaded(TEXT.replace(old, new)).diagnostics

    assert message in diagnostic.message


def test_section_needs_a_finalized_upgrade():
    assert check_load_balancers(loaded(TEXT), TEXT, "f", FORMAT_1).configuration is None
