"""Validation of the address of `clusterd:VIP`."""

import pytest

from clusterd.config.findings import ALL_FINDINGS
from clusterd.config.loader import load
from clusterd.model.agent import VIP, AgentMetadata, Parameter

METADATA = AgentMetadata(
    name=VIP,
    parameters=(
        Parameter(name="ip", unique_group="address"),
        Parameter(name="prefix"),
        Parameter(name="nic"),
    ),
)


def _messages(*params: str) -> list[str]:
    text = "resources:\n" + "".join(
        f"  vip{number}: {{agent: clusterd:VIP, params: {{{each}}}}}\n"
        for number, each in enumerate(params)
    )
    loaded = load(text, file="c.yaml", metadata={str(VIP): METADATA})
    return [each.message for each in loaded.diagnostics]


@pytest.mark.parametrize(
    "params",
    ["ip: 192.0.2.9/24, prefix: 24", "ip: '2001:db8::9/64'", "ip: 'secret:address'"],
)
def test_valid_address_is_accepted(params: str) -> None:
    assert _messages(params) == []


@pytest.mark.parametrize(
    ("params", "says"),
    [
        ("ip: 192.0.2.300/24", "is not an IPv4 or IPv6 address"),
        ("ip: 192.0.2.9/33", "from 1 to 32"),
        ("ip: 'fe80::9%eth0'", "without a `%interface` suffix"),
        ("ip: 192.0.2.9/24, prefix: 25", "`prefix: 25`"),
    ],
)
def test_invalid_address_is_reported(params: str, says: str) -> None:
    (message,) = _messages(params)

    assert says in message


def test_invalid_address_is_refused_without_agent_metadata() -> None:
    text = "resources: {vip: {agent: clusterd:VIP, params: {ip: 192.0.2.300}}}"

    loaded = load(text, file="c.yaml", metadata=None)

    assert loaded.configuration is None
    assert "is not an IPv4 or IPv6 address" in loaded.diagnostics[0].message
    assert load(text, file="c.yaml", metadata=None, accepted=ALL_FINDINGS).configuration


def test_prefix_length_does_not_hide_a_duplicate() -> None:
    (message,) = _messages("ip: 192.0.2.9/24", "ip: 192.0.2.9")

    assert "should be unique" in message


@pytest.mark.parametrize(
    ("first", "second", "is_duplicate"),
    [
        ("ip: 'fe80::1', nic: eth0", "ip: 'fe80::1', nic: eth1", False),
        ("ip: 'fe80::1', nic: eth0", "ip: 'FE80:0::1/64', nic: eth0", True),
        ("ip: 'fe80::1', nic: eth0", "ip: 'fe80::1'", True),
        ("ip: 'fd00::1', nic: eth0", "ip: 'fd00::1', nic: eth1", True),
        ("ip: 169.254.0.1, nic: eth0", "ip: 169.254.0.1, nic: eth1", True),
    ],
)
def test_link_local_address_is_unique_per_interface(first, second, is_duplicate):
    assert bool(_messages(first, second)) == is_duplicate
