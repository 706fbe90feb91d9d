"""Peer authentication: which connections are rejected, and with what message."""

import asyncio
from dataclasses import replace

import grpc
import pytest

from clusterd.membership.heartbeat import Renew
from clusterd.model.note import Level
from clusterd.net.channels import open_channel
from clusterd.net.errors import CertificateError, NetworkError
from clusterd.net.streams import StreamKind
from clusterd.net.tls import Credentials, create_ca, issue_user_credentials
from clusterd.wire.bulk import request_to_bytes
from clusterd.wire.frame import Frame, Hello, Ping, frame_to_bytes
from tests.process.net_cluster import (
    CA,
    LOOPBACK,
    N1,
    N2,
    N3,
    NOW,
    OTHER_CA,
    Endpoint,
    credentials,
    meshed,
    run,
    running,
)

pytestmark = pytest.mark.process

YEAR = 365 * 86_400.0
SENDER_MISMATCH = "sender claims to be `node1`, but its certificate is for `node2`"


async def refused(endpoint: Endpoint, *frames: Frame) -> grpc.aio.AioRpcError:
    """Connect as node2, send the frames and return the resulting error."""
    channel = open_channel(endpoint.address, endpoint.name, credentials(N2))
    async with channel:
        call = channel.stream_stream(StreamKind.LINK.method, None, None)(None)
        for frame in frames:
            await call.write(frame_to_bytes(frame))
        try:
            while isinstance(await call.read(), bytes):
                pass
        except grpc.aio.AioRpcError as error:
            return error
    raise AssertionError("it was not refused")


def test_different_ca_is_reported_by_both_sides() -> None:

    async def scenario() -> None:
        one, other = Endpoint(N1), Endpoint(N2, credentials(N2, OTHER_CA))
        async with running(one, other):
            one.network.set_peers({N2: other.address})
            other.network.set_peers({N1: one.address})
            ours = await one.wait_for_note("peer-unreachable")
            theirs = await other.wait_for_note("peer-unreachable")

        assert "issued by another cluster's CA" in ours.text
        assert "issued by another cluster's CA" in theirs.text

    run(scenario)


def test_client_certificate_from_another_ca_is_rejected() -> None:

    async def scenario() -> None:
        stranger = credentials(N2, OTHER_CA)
        shown = Credentials(
            certificate=stranger.certificate,
            key=stranger.key,
            trusted_cas=CA.certificate,
        )
        one = Endpoint(N1)
        async with running(one):
            channel = open_channel(one.address, N1, shown)
            async with channel:
                ask = channel.unary_unary("/clusterd.wire.v1.Peers/Ask", None, None)
                with pytest.raises(grpc.aio.AioRpcError) as caught:
                    await ask(b"", timeout=2.0)

        assert caught.value.code() is grpc.StatusCode.UNAVAILABLE

    run(scenario)


def test_expired_certificate_is_reported_by_both_sides() -> None:

    async def scenario() -> None:
        founded = NOW - 3 * YEAR
        authority = create_ca("blue", founded)
        one = Endpoint(N1, credentials(N1, authority))
        # It was valid when its daemon started.
        clock = iter([NOW - 2 * YEAR])
        old = credentials(N2, authority, founded)
        two = Endpoint(N2, old, clock=lambda: next(clock, NOW))
        async with running(one, two):
            one.network.set_peers({N2: two.address})
            two.network.set_peers({N1: one.address})
            from_one = await one.wait_for_note("peer-unreachable")
            from_two = await two.wait_for_note("peer-unreachable")

        assert "certificate or the cluster CA has expired" in from_one.text
        assert "the peer rejects this node's certificate" in from_two.text
        assert "the certificate of `node2` expired on" in from_two.text

    run(scenario)


def test_node_with_an_expired_certificate_does_not_start() -> None:

    async def scenario() -> None:
        later = Endpoint(N1, clock=lambda: NOW + 3 * YEAR)
        with pytest.raises(CertificateError, match="expired on"):
            await later.network.start()

    run(scenario)


def test_node_with_another_nodes_certificate_does_not_start() -> None:

    async def scenario() -> None:
        copied = Endpoint(N1, credentials(N2))
        with pytest.raises(CertificateError, match="issued to `node2`"):
            await copied.network.start()

    run(scenario)


def test_wrong_node_at_an_address_is_reported() -> None:

    async def scenario() -> None:
        one, three = Endpoint(N1), Endpoint(N2)
        async with running(one, three):
            one.network.set_peers({N2: one.address})
            note = await one.wait_for_note("peer-unreachable")

        assert "belongs to a different node" in note.text

    run(scenario)


def test_plaintext_client_is_rejected() -> None:

    async def scenario() -> None:
        one = Endpoint(N1)
        async with running(one), grpc.aio.insecure_channel(one.address) as channel:
            ask = channel.unary_unary("/clusterd.wire.v1.Peers/Ask", None, None)
            with pytest.raises(grpc.aio.AioRpcError) as caught:
                await ask(b"", timeout=2.0)

        assert caught.value.code() is grpc.StatusCode.UNAVAILABLE

    run(scenario)


def test_server_without_tls_is_reported() -> None:

    async def scenario() -> None:
        async def chat(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            writer.write(b"HTTP/1.1 400 Bad Request\r\n\r\n")
            writer.close()

        server = await asyncio.start_server(chat, LOOPBACK, 0)
        port = server.sockets[0].getsockname()[1]
        one = Endpoint(N1)
        async with running(one), server:
            one.network.set_peers({N2: f"{LOOPBACK}:{port}"})
            note = await one.wait_for_note("peer-unreachable")

        assert "does not use TLS" in note.text

    run(scenario)


def test_hello_with_another_nodes_name_is_rejected() -> None:

    async def scenario() -> None:
        one = Endpoint(N1)
        async with running(one):
            error = await refused(one, Hello(node=N1, instance="x"))
            note = await one.wait_for_note("peer-refused")

        assert error.code() is grpc.StatusCode.PERMISSION_DENIED
        assert error.details() == SENDER_MISMATCH
        assert note.level is Level.ERROR

    run(scenario)


def test_user_certificate_is_rejected_on_the_peer_port() -> None:

    async def scenario() -> None:
        person = issue_user_credentials(CA, "alice", 3600.0, NOW)
        one = Endpoint(N1)
        async with running(one):
            channel = open_channel(one.address, N1, person)
            async with channel:
                ask = channel.unary_unary("/clusterd.wire.v1.Peers/Ask", None, None)
                with pytest.raises(grpc.aio.AioRpcError) as caught:
                    await ask(b"", timeout=2.0)

        assert caught.value.code() is grpc.StatusCode.PERMISSION_DENIED
        assert (
            caught.value.details()
            == "the client certificate belongs to a user (`user:alice`), but only"
            " nodes may connect to this port"
        )

    run(scenario)


def test_heartbeat_with_another_nodes_name_is_rejected() -> None:

    async def scenario() -> None:
        one = Endpoint(N1)
        false = Renew(sender=N1, session=1, sequence=1, sent_at=1.0, boot="b")
        async with running(one):
            error = await refused(one, Hello(node=N2, instance="x"), false)

        assert error.details() == SENDER_MISMATCH
        assert one.links == []

    run(scenario)


def test_stream_without_hello_is_rejected() -> None:

    async def scenario() -> None:
        one = Endpoint(N1)
        async with running(one):
            error = await refused(one, Ping(1.0))

        assert (
            error.details()
            == "protocol error: the peer did not begin with a handshake message"
        )

    run(scenario)


def test_abandoned_connection_attempt_is_not_logged() -> None:

    async def scenario() -> None:
        one = Endpoint(N1)
        async with (
            running(one),
            open_channel(one.address, N1, credentials(N2)) as channel,
        ):
            call = channel.stream_stream(StreamKind.LINK.method, None, None)(None)
            await call.done_writing()

            assert await call.code() is grpc.StatusCode.CANCELLED
            assert one.notes == []

    run(scenario)


def test_unsupported_protocol_is_rejected_with_both_ranges() -> None:

    async def scenario() -> None:
        one = Endpoint(N1)
        hello = Hello(node=N2, instance="x", protocol_min=7, protocol_max=9)
        async with running(one):
            error = await refused(one, hello)

        assert "`node2` supports 7 to 9, but this node supports 1 to 2" in str(
            error.details()
        )

    run(scenario)


def test_duplicate_daemon_is_rejected_and_the_first_stays_connected() -> None:

    async def scenario() -> None:
        one, first, second = Endpoint(N1), Endpoint(N2), Endpoint(N2)
        async with meshed(one, first), running(second):
            second.network.set_peers({N1: one.address})
            told = await second.wait_for_note("peer-refuses")
            seen = await one.wait_for_note("peer-refused")
            one_is_there = first.is_connected(N1)

        assert "another daemon named `node2` is connected" in told.text
        assert told.level is Level.ERROR
        assert "must not share a node name" in seen.text
        assert one_is_there
        assert [each.name for each in first.notes] == ["peer-connected"]

    run(scenario)


def test_port_in_use_fails_at_start() -> None:

    async def scenario() -> None:
        one = Endpoint(N1)
        async with running(one):
            two = Endpoint(N2, port=one.network.port)
            with pytest.raises(NetworkError, match="cannot listen on"):
                await two.network.start()

    run(scenario)


def test_ca_rotation_closes_only_streams_with_the_old_ca() -> None:
    new = create_ca("blue", NOW)

    async def scenario() -> None:
        one, other = Endpoint(N1), Endpoint(N2)
        async with meshed(one, other):
            intruder = open_channel(one.address, N1, credentials(N3))
            async with intruder:
                call = intruder.stream_stream(StreamKind.LINK.method, None, None)(None)
                await call.write(frame_to_bytes(Hello(node=N3, instance="x")))
                assert isinstance(await call.read(), bytes), "it is greeted"

                for each in (one, other):
                    both = CA.certificate + new.certificate
                    each.network.set_credentials(
                        replace(credentials(each.name, new), trusted_cas=both)
                    )
                for each in (one, other):
                    await each.network.reconnect_all()
                for each in (one, other):
                    each.network.set_credentials(credentials(each.name, new))

                while isinstance(await call.read(), bytes):
                    pass
                ask = intruder.unary_unary("/clusterd.wire.v1.Peers/Ask", None, None)
                with pytest.raises(
                    grpc.aio.AioRpcError,
                    match="a former cluster CA, which has since been rotated",
                ):
                    await ask(request_to_bytes(b"who"), timeout=5.0)

            assert one.is_connected(N2)
            assert other.is_connected(N1)
            assert await one.network.request(N2, b"well", 5.0) == b"well for node1"

    run(scenario)
