"""The stream between a remote member and a voter: delivery, limits and refusals."""

import asyncio
import contextlib
from dataclasses import replace

import grpc
import pytest

from clusterd.membership.heartbeat import Renew, RenewAck
from clusterd.membership.standing import Standing
from clusterd.net import blocklist, remote_client, remote_limits, remote_streams
from clusterd.net.channels import open_channel
from clusterd.net.errors import PeerUnreachableError
from clusterd.net.remote_calls import ATTACH_METHOD, ATTACH_SERVICE, FRAME_MAX
from clusterd.node.remote.messages import Submitted, Subscribe, Unsubscribe, View
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted
from clusterd.wire.frame import Hello
from clusterd.wire.remote_frame import (
    Request,
    ViewDelivery,
    remote_frame_to_bytes,
    voter_frame_to_bytes,
)
from clusterd.wire.v1.remotes_pb2 import RemoteFrame
from tests.bench.remotes.light_channel import LightChannel
from tests.process.net_cluster import (
    MEMBER_ID,
    N1,
    N2,
    N3,
    OTHER_CA,
    R1,
    R2,
    CuttableProxy,
    Remote,
    Voter,
    attached,
    credentials,
    remote_credentials,
    run,
    running,
)

pytestmark = [pytest.mark.process, pytest.mark.variation_except_first]

RENEW = Renew(sender=R1, session=1, sequence=1, sent_at=0, boot="b", raft_id=MEMBER_ID)
ACK = RenewAck(sender=N1, session=1, sequence=1, sent_at=0, granted=True)
HELLO = remote_frame_to_bytes(Hello(node=R1, instance="first"))


@pytest.fixture(autouse=True)
def _redial_quickly(monkeypatch):
    monkeypatch.setattr(remote_client, "BACK_OFF_MAX", 0.05)


async def refusal(voter, frames, shown=None, *, is_refused_at_once=False):
    """Send raw frames on a new stream, and return the error that ends it."""
    shown = shown or remote_credentials(R1)
    async with open_channel(voter.address, N1, shown) as channel:
        method = f"/{ATTACH_SERVICE}/{ATTACH_METHOD}"
        if is_refused_at_once:  # A write after the refusal would hide it as INTERNAL.
            call = channel.unary_stream(method)(*frames)
        else:
            call = channel.stream_stream(method)(None)
            for each in frames:
                await call.write(each)
        with contextlib.suppress(grpc.aio.AioRpcError):
            while await call.read() is not grpc.aio.EOF:
                pass
        return await call.details()


def test_messages_and_requests_travel_both_ways():
    async def scenario():
        async with attached() as (voter, remote):
            remote.client.send(N1, replace(RENEW, heard={N1: 99.0}))
            remote.client.send(N1, Subscribe())
            voter.remotes.send(R1, ACK)

            assert await remote.client.request(N1, b"sign", 5) == b"sign for r1"
            assert await voter.remotes.request(R1, b"usage", 5) == b"USAGE"
            with pytest.raises(PeerUnreachableError, match="not connected"):
                await voter.remotes.request(R2, b"usage", 5)
            assert remote.messages == [ACK]
            assert voter.messages == [(R1, MEMBER_ID, e) for e in (RENEW, Subscribe())]
            with pytest.raises(PeerUnreachableError, match="timed out"):
                await remote.client.request(N1, b"never", 0.05)

    run(scenario)


def test_channel_of_the_load_generator_carries_large_messages_and_redials(monkeypatch):
    monkeypatch.setattr(remote_client, "open_channel", LightChannel)
    monkeypatch.setattr(remote_streams, "frame_cost", lambda _size: 0)
    body = b"x" * (FRAME_MAX // 2)

    async def scenario():
        async with attached() as (voter, remote):
            for _ in range(2**23 // len(body)):  # More than the voter's initial window.
                assert await voter.remotes.request(R1, body, 5) == body.upper()
            voter.remotes.close_untrusted(OTHER_CA.certificate)
            await voter.until(lambda: remote.connections == [True, False, True])

    run(scenario)


def test_newest_view_is_sent_with_its_secrets_and_holds_up_no_acknowledgement():
    async def scenario():
        async with attached() as (voter, remote):
            voter.secrets |= {"db": "a", "other": "b"}
            views = [
                View(state=Replicated(index=index), secrets=("db", "missing"))
                for index in range(1, 2 * remote_streams.QUEUE_MAX)
            ]
            for each in views:
                voter.remotes.send(R1, each)
            voter.remotes.send(R1, ACK)

            await voter.until(lambda: len(remote.messages) == 2)
            newest = ViewDelivery(view=views[-1], values={"db": "a"})
            assert remote.messages == [ACK, newest]

    run(scenario)


def test_changed_secret_renews_the_subscription_of_its_users_only():
    async def scenario():
        async with attached() as (voter, remote):
            view = View(state=Replicated(), secrets=("db",))
            voter.remotes.send(R1, view)
            await voter.until(lambda: bool(remote.messages))
            voter.remotes.resend_secret("other", is_deleted=False)
            voter.remotes.resend_secret("db", is_deleted=True)
            voter.remotes.send(R1, view)
            await voter.until(lambda: len(remote.messages) == 2)
            remote.client.send(N1, Unsubscribe())
            await voter.until(lambda: len(voter.messages) == 2)
            voter.remotes.resend_secret("db", is_deleted=False)

            assert [each.values for each in remote.messages] == [{}, {"db": None}]
            assert [each[2] for each in voter.messages] == [Subscribe(), Unsubscribe()]

    run(scenario)


def test_full_queue_drops_messages():
    async def scenario():
        async with attached() as (voter, _):
            for _ in range(remote_streams.QUEUE_MAX + 5):
                voter.remotes.send(R1, Submitted(request="1", reply=Accepted(index=1)))

            assert voter.remotes.statistics().dropped == 5

    run(scenario)


def renewal(**changes):
    return remote_frame_to_bytes(replace(RENEW, **changes))


def submit(command):
    text = b'{"@":"Submit","request":"1","command":' + command + b"}"
    return RemoteFrame(to_voter=text).SerializeToString()


BAD_FRAMES = {
    "garbage": (b"\xff\xff", "protocol error"),
    "hello": (HELLO, "second handshake"),
    "name": (renewal(sender=N1), "another sender"),
    "id": (renewal(raft_id=1), "another sender"),
    "escape": (renewal(version="\x1b[2J"), "invalid boot"),
    "watchdog": (renewal(watchdog=float("nan")), "watchdog"),
    "large": (remote_frame_to_bytes(Request(1, bytes(FRAME_MAX))), "larger than"),
    "ack": (voter_frame_to_bytes(ACK), "unexpected frame"),
    "view": (voter_frame_to_bytes(View(state=Replicated())), "unexpected frame"),
    "nan": (submit(b'{"wall":NaN}'), "out of range"),
    "huge": (submit(b'{"wall":1' + b"0" * 400 + b"}"), "out of range"),
    "deep": (submit(b"[" * 100_000), "invalid JSON"),
}


@pytest.mark.parametrize(("frame", "reason"), BAD_FRAMES.values(), ids=list(BAD_FRAMES))
def test_bad_frame_closes_the_stream_and_delays_the_next(frame, reason, monkeypatch):
    monkeypatch.setattr(remote_limits, "RATE", 1.0)

    async def scenario():
        voter = Voter()
        async with running(voter):
            assert reason in await refusal(voter, [HELLO, frame])
            again = await refusal(voter, [HELLO], is_refused_at_once=True)
            assert "try again later" in again
            assert voter.messages == []

    run(scenario)


async def can_connect(address, source):
    host, _, port = address.rpartition(":")
    try:
        async with asyncio.timeout(0.3):
            _, writer = await asyncio.open_connection(
                host, int(port), local_addr=(source, 0)
            )
    except TimeoutError:
        return False
    writer.close()
    return True


@pytest.mark.parametrize(
    "method",
    [f"/{ATTACH_SERVICE}/{ATTACH_METHOD}", "/clusterd.wire.v1.Peers/Ask", "/no/Method"],
)
def test_member_that_calls_too_often_is_disconnected_and_blocked(method, monkeypatch):
    monkeypatch.setattr(remote_limits, "RATE", 1.0)

    async def scenario():
        async with attached() as (voter, remote):
            async with open_channel(voter.address, N1, remote_credentials(R2)) as calls:
                for _ in range(2000):
                    try:
                        await calls.unary_stream(method)(HELLO, timeout=30).read()
                    except grpc.aio.AioRpcError as error:
                        if error.code() is grpc.StatusCode.UNAVAILABLE:
                            break
                else:
                    pytest.fail("the connection is still open")

            assert not await can_connect(voter.address, "127.0.0.1")
            assert await remote.client.request(N1, b"sign", 30) == b"sign for r1"
            assert remote.connections == [True]
            assert any(
                [await can_connect(voter.address, "127.0.0.2") for _ in range(3)]
            )

    run(scenario)


def test_block_ends_by_itself(monkeypatch):
    monkeypatch.setattr(remote_limits, "RATE", 1.0)
    monkeypatch.setattr(blocklist, "BLOCK_SECONDS", 0.5)

    async def scenario():
        voter, remote = Voter(), Remote()
        async with running(voter):
            async with open_channel(voter.address, N1, remote_credentials(R2)) as calls:
                flood = [calls.unary_unary("/no/Method")(b"") for _ in range(100)]
                await asyncio.gather(*flood, return_exceptions=True)
            await voter.until(
                lambda: any(e.name == "peer-blocked" for e in voter.notes)
            )

            async with remote.dialling(voter.address):
                await voter.until(lambda: bool(remote.client.connected))

    run(scenario)


def test_member_backs_off_after_a_handshake_that_timed_out(monkeypatch):
    monkeypatch.setattr(remote_client, "ATTACH_TIMEOUT", 0.2)
    monkeypatch.setattr(remote_client, "OVERLOAD_BACK_OFF_MAX", 3600.0)

    async def scenario():
        accepted, remote = [], Remote()
        silent = await asyncio.start_server(
            lambda _, writer: accepted.append(writer), "127.0.0.1", 0
        )
        async with remote.dialling(f"127.0.0.1:{silent.sockets[0].getsockname()[1]}"):
            while not remote.notes:  # noqa: ASYNC110
                await asyncio.sleep(0.01)
            await asyncio.sleep(1.0)
        silent.close()
        for each in accepted:
            each.close()

        assert len(accepted) <= 2  # The test of the port, and the handshake.

    run(scenario)


def test_after_an_outage_member_connects_to_a_majority_first(monkeypatch):
    monkeypatch.setattr(remote_client, "OUTAGE_STAGGER_FACTOR", 100_000)
    monkeypatch.setattr(remote_client, "BACK_OFF_STEP", 0.05)

    async def scenario():
        remote, before = Remote(), [Voter(name) for name in (N1, N2, N3)]
        client, until = remote.client, before[0].until
        async with running(*before):
            after = {e.name: Voter(e.name, e.network.port) for e in before}
            client.set_voters({each.name: each.address for each in before})
            await until(lambda: len(client.connected) == 3)
        await until(lambda: not client.connected)

        async with running(*after.values()):
            await until(lambda: len(client.connected) >= 2)
            await asyncio.sleep(0.5)
            lost, kept = client.connected
            (spare,) = after.keys() - {lost, kept}

            await after[lost].network.stop()
            await until(lambda: set(client.connected) == {kept, spare})
            await client.stop()

    run(scenario)


def test_member_may_have_only_two_unfinished_handshakes():
    async def scenario():
        voter = Voter()
        async with running(voter):
            silent = [asyncio.create_task(refusal(voter, [])) for _ in range(3)]
            done, waiting = await asyncio.wait(silent, return_when="FIRST_COMPLETED")
            later, _ = await asyncio.wait(waiting, timeout=0.5)

            assert not later
            assert ["unfinished handshakes" in e.result() for e in done] == [True]
            for each in waiting:
                each.cancel()
            await asyncio.wait(waiting)

    run(scenario)


def test_stream_needs_a_remote_certificate_for_the_name_in_the_handshake():
    async def scenario():
        voter = Voter()
        async with running(voter):
            full = await refusal(
                voter, [HELLO], credentials(R1), is_refused_at_once=True
            )
            other = await refusal(voter, [HELLO], remote_credentials(R2))

            assert "only remote members" in full
            assert "its certificate is for `r2`" in other

    run(scenario)


def test_flood_is_throttled(monkeypatch):
    monkeypatch.setattr(remote_limits, "BURST", remote_limits.CONNECT_COST + 10)
    monkeypatch.setattr(remote_limits, "RATE", 0.1)

    async def scenario():
        async with attached() as (voter, remote):
            for _ in range(1000):
                remote.client.send(N1, Subscribe())
            await voter.until(lambda: voter.remotes.statistics().throttled > 0)

            assert len(voter.messages) < 20

    run(scenario)


def test_removed_members_are_told_and_do_not_flood_the_log():
    async def scenario():
        async with attached() as (voter, remote):
            voter.standing = Standing.REMOVED
            remote.client.send(N1, RENEW)
            await voter.until(lambda: bool(remote.reporters))
            for number in range(2 * remote_limits.NOTES_PER_INTERVAL):
                await refusal(voter, [], remote_credentials(f"old{number}"))

            assert voter.messages == []
            assert len(voter.notes) == remote_limits.NOTES_PER_INTERVAL

    run(scenario)


def test_second_daemon_is_refused_until_the_first_has_gone():
    async def scenario():
        async with attached() as (voter, first):
            second = Remote(instance="second")
            async with second.dialling(voter.address):
                await voter.until(lambda: bool(second.notes))
                assert "another daemon named `r1`" in second.notes[0].text
                assert first.connections == [True]

                await first.client.stop()
                await voter.until(lambda: bool(second.client.connected))

    run(scenario)


def test_both_ends_close_a_silent_stream_and_the_client_redials(monkeypatch):
    monkeypatch.setattr(remote_streams, "SILENCE", 0.4)

    async def scenario():
        voter, remote = Voter(), Remote(heartbeat=0.1)
        async with (
            running(voter),
            CuttableProxy(voter.network.port) as proxy,
            remote.dialling(f"{proxy.address},{voter.address}"),
        ):
            await voter.until(lambda: bool(remote.client.connected))
            proxy.cut()
            await voter.until(lambda: remote.connections[:3] == [True, False, True])
            assert remote.client.links()[0].address == voter.address

            hello = remote_frame_to_bytes(Hello(node=R2, instance="silent"))
            assert await refusal(voter, [hello], remote_credentials(R2)) == ""

    run(scenario)


def test_stream_is_closed_when_its_ca_is_no_longer_trusted():
    async def scenario():
        async with attached() as (voter, remote):
            voter.network.set_credentials(credentials(N1, OTHER_CA))

            await voter.until(lambda: remote.connections == [True, False])
            assert not voter.remotes.is_connected(R1)

    run(scenario)
