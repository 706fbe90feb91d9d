"""Expansion of includes and variables."""

import pytest

from clusterd.config.editing.document import EditError
from clusterd.config.editing.includes import expand_includes
from clusterd.config.loader import load

COMMON = """\
variables:
  nic: eth0

  vip: 192.0.2.1
# The address.
resources:
  vip:
    agent: clusterd:VIP
    params: {ip: "${vip}", nic: ${nic}}  # public
constraints:
  order:
    - {first: vip, then: api}
"""

PROD = """\
include: [common.yaml]
variables:
  vip: 203.0.113.10

cluster: {name: prod}
resources:
  vip:
    params: {prefix: 24}
  # Only here.
  api:
    agent: clusterd:Dummy
    params: {home: "$${HOME}"}
constraints:
  order:
    - {first: api, then: vip, kind: optional, name: other}
"""

FILES = {"common.yaml": COMMON, "loop.yaml": "include: loop.yaml\n"}


def test_including_file_overrides_fields_and_extends_lists() -> None:
    text = expand_includes(PROD, FILES.__getitem__, {})

    assert (
        text
        == """\
# The address.
resources:
  vip:
    agent: clusterd:VIP
    params: {ip: "203.0.113.10", nic: eth0, prefix: 24}  # public
  # Only here.
  api:
    agent: clusterd:Dummy
    params: {home: "${HOME}"}
constraints:
  order:
    - {first: vip, then: api}
    - {first: api, then: vip, kind: optional, name: other}

cluster:
  name: prod
"""
    )
    assert load(text, file="c.yaml", metadata=None).agents


def test_command_line_variables_take_precedence() -> None:
    text = expand_includes(PROD, FILES.__getitem__, {"vip": "::1", "nic": "br0"})

    assert 'params: {ip: "::1", nic: br0, prefix: 24}' in text


def test_text_without_variables_is_unchanged() -> None:
    text = "resources: {a: {params: {x: '${HOME}'}}}\n"

    assert expand_includes(text, FILES.__getitem__, {}) == text


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("include: loop.yaml\n", "circular include"),
        ("variables: {vip: a}\nx: ${vpi}\n", "did you mean vip"),
    ],
)
def test_circular_include_and_undefined_variable_raise(text: str, why: str) -> None:
    with pytest.raises(EditError, match=why):
        expand_includes(text, FILES.__getitem__, {})
