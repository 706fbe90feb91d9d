"""One configuration for several environments."""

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


def test_an_environment_says_only_what_differs() -> None:
    """Fields come together, lists of constraints grow, comments stay."""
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


def test_the_command_line_has_the_last_word() -> None:
    """`--var` beats the file, which beats what it includes."""
    text = expand_includes(PROD, FILES.__getitem__, {"vip": "::1", "nic": "br0"})

    assert 'params: {ip: "::1", nic: br0, prefix: 24}' in text


def test_a_text_without_variables_is_left_alone() -> None:
    """Parameters may hold `${HOME}` for a shell."""
    text = "resources: {a: {params: {x: '${HOME}'}}}\n"

    assert expand_includes(text, FILES.__getitem__, {}) == text


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("include: loop.yaml\n", "circle"),
        ("variables: {vip: a}\nx: ${vpi}\n", "did you mean vip"),
    ],
)
def test_what_cannot_be_composed_is_told(text: str, why: str) -> None:
    """Not a stack of recursion, not an empty value."""
    with pytest.raises(EditError, match=why):
        expand_includes(text, FILES.__getitem__, {})
