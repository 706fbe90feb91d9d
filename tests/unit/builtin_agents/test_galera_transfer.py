"""What the Galera agent says about a peer that it cannot reach."""

from clusterd.builtin_agents.galera.transfer import blocked_ports
from clusterd.ocf.members import Member


def test_address_that_does_not_resolve_is_not_blamed_on_a_firewall():
    peer = Member("n2", "no such name", 0)  # The resolver refuses it without a query.

    assert [*blocked_ports(peer, [4567])] == [
        "the address no such name of n2 does not resolve on this node"
    ]
