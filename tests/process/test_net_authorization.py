"""Every kind of peer traffic is checked against the sender's standing."""

import asyncio
from dataclasses import replace

import pytest

from clusterd.membership.heartbeat import Renew
from clusterd.membership.standing import Standing
from clusterd.net import authorization
from clusterd.net.errors import PeerUnreachableError
from clusterd.net.link import BULK_THRESHOLD
from clusterd.raft.entry import Entry
from clusterd.raft.message import Message, MessageKind
from tests.process.net_cluster import N1, N2, Endpoint, meshed, run, running

pytestmark = pytest.mark.process

RENEW = Renew(sender=N2, session=1, sequence=1, sent_at=0.0, boot="b", raft_id=2)
APPEND = Message(kind=MessageKind.APP, sender=2, to=1)
PROPOSAL = replace(APPEND, kind=MessageKind.PROP, entries=(Entry(data=b"x"),))
LARGE = replace(APPEND, entries=(Entry(data=bytes(2 * BULK_THRESHOLD)),))


def test_removed_node_is_cut_off_and_told():
    """Streams that were open before the removal end, too."""

    async def scenario():
        member, removed = Endpoint(N1), Endpoint(N2, raft_id=2)
        async with meshed(member, removed):
            member.standings[2] = Standing.REMOVED
            removed.network.send_link(N1, RENEW)
            for message in (APPEND, PROPOSAL, LARGE):
                removed.network.send_raft(N1, message)

            await removed.until(lambda: len(removed.removal_reporters) > 3)
            with pytest.raises(PeerUnreachableError, match="removed from the cluster"):
                await removed.network.request(N1, b"question", 5.0)

            assert set(removed.removal_reporters) == {N1}
            assert (member.links, member.rafts) == ([], [])
            assert [each.name for each in member.notes].count("peer-refused") == 1

    run(scenario)


@pytest.mark.parametrize("standing", [Standing.UNKNOWN, Standing.LEAVING])
def test_non_member_may_replicate_but_not_propose_or_ask(standing, monkeypatch):
    monkeypatch.setattr(authorization, "CATCH_UP_TIMEOUT", 0.1)

    async def scenario():
        member, other = Endpoint(N1), Endpoint(N2, raft_id=2)
        member.standings[2] = standing
        async with meshed(member, other):
            other.network.send_link(N1, RENEW)
            for message in (PROPOSAL, APPEND, LARGE):
                other.network.send_raft(N1, message)
            await member.until(lambda: len(member.rafts) >= 2 and bool(member.links))

            assert [each.kind for _, each in member.rafts] == [MessageKind.APP] * 2
            with pytest.raises(PeerUnreachableError, match="refused by the peer"):
                await other.network.request(N1, b"question", 5.0)
            assert other.removal_reporters == []

    run(scenario)


def test_request_of_a_new_member_waits_for_a_lagging_receiver():
    async def scenario():
        lagging, new = Endpoint(N1), Endpoint(N2, raft_id=2)
        lagging.standings[2] = Standing.UNKNOWN
        async with meshed(lagging, new):
            asking = asyncio.ensure_future(new.network.request(N1, b"question", 5.0))
            done, _ = await asyncio.wait([asking], timeout=0.2)
            lagging.standings.clear()

            assert not done
            assert await asking == b"question for node2"

    run(scenario)


def test_removed_node_does_not_lock_out_the_member_that_reuses_its_name():
    async def scenario():
        member = Endpoint(N1)
        removed, successor = Endpoint(N2, raft_id=2), Endpoint(N2, raft_id=3)
        member.standings[2] = Standing.REMOVED
        async with running(member, removed, successor):
            removed.network.set_peers({N1: member.address})
            await removed.until(lambda: bool(removed.removal_reporters))
            successor.network.set_peers({N1: member.address})

            await successor.connected(N1)
            assert await successor.network.request(N1, b"question", 5.0)

    run(scenario)
