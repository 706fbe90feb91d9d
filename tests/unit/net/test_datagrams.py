"""Only a new datagram from the daemon that holds a ticket is accepted."""

import pytest

from clusterd.membership.heartbeat import Renew
from clusterd.net.datagrams import Tickets, sign

RENEW = Renew(sender="n2", session=1, sequence=7, sent_at=1.0, boot="b")


@pytest.fixture
def tickets():
    return Tickets()


def test_datagram_is_accepted_once_also_after_a_reconnection(tickets):
    data = sign(RENEW, tickets.issue("n2", "i", b"c"), 1)
    assert tickets.verify(data) == RENEW

    ticket = tickets.issue("n2", "i", b"c")

    assert tickets.verify(data) is None
    assert tickets.verify(sign(RENEW, ticket, 2)) == RENEW


def test_changed_or_truncated_datagram_is_dropped_without_effect(tickets):
    data = sign(RENEW, tickets.issue("n2", "i", b"c"), 1)

    for place, byte in enumerate(data):
        changed = data[:place] + bytes([byte ^ 1]) + data[place + 1 :]
        assert tickets.verify(changed) is None
        assert tickets.verify(data[:place]) is None

    assert tickets.verify(data) == RENEW


def test_ticket_of_another_node_or_an_earlier_daemon_is_refused(tickets):
    earlier, other = tickets.issue("n2", "i", b"c"), tickets.issue("n3", "i", b"c")
    tickets.issue("n2", "restarted", b"c")

    assert tickets.verify(sign(RENEW, earlier, 1)) is None
    assert tickets.verify(sign(RENEW, other, 1)) is None


def test_ticket_ends_with_the_trust_in_its_certificate(tickets):
    ticket = tickets.issue("n2", "i", b"old")

    tickets.revoke(lambda certificate: certificate != b"old")

    assert tickets.verify(sign(RENEW, ticket, 1)) is None
