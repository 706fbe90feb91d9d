"""The section `load-balancer-api`."""

import pytest

from clusterd.api.config_checks import check_load_balancers
from clusterd.config.diff import diff
from clusterd.config.loader import load
from clusterd.config.writer import write
from clusterd.state.formats import FORMAT_1, FORMAT_2

TEXT = """\
load-balancer-api:
  address-ranges: {a: 192.0.2.64/28, b: "2001:db8::/64"}
  networks: {public: [a, b]}
  ports: [443, 8000-8999]
  secrets: secret:pem
"""


def loaded(text):
    return load(text, file="f", metadata=None)


def test_settings_are_written_and_compared():
    configuration = loaded(TEXT).configuration

    assert loaded(write(configuration)).configuration == configuration
    changed = [each.field for each in diff(loaded("{}").configuration, configuration)]
    assert changed == [
        "address-ranges.a",
        "address-ranges.b",
        "networks.public",
        "ports",
        "secrets",
    ]


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("2001:db8::/64", "192.0.2.0/24", "overlaps address range `a`"),
        ("192.0.2.64/28", "192.0.2.65/28", "host bits"),
        ("192.0.2.64/28", "127.0.0.0/24", "loopback"),
        ("192.0.2.64/28", "0.0.0.0/0", "not a unicast address"),
        ("[a, b]", "[a, c]", "unknown address range `c`"),
        ("[a, b]", "[a, b], other: [a]", "also in network `public`"),
        ("8000-8999", "9000-8999", "ascending range"),
        ("secret:pem", "pem", "secret:NAME"),
    ],
)
def test_invalid_setting_is_refused(old, new, message):
    (diagnostic,) = loaded(TEXT.replace(old, new)).diagnostics

    assert message in diagnostic.message


@pytest.mark.parametrize("log_format", [FORMAT_1, FORMAT_2])
def test_section_needs_a_finalized_upgrade(log_format):
    assert (
        check_load_balancers(loaded(TEXT), TEXT, "f", log_format).configuration is None
    )
