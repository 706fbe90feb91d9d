"""Joining a cluster over loopback: success and each kind of failure."""

import asyncio
import contextlib
import dataclasses
from collections.abc import AsyncIterator

import grpc
import pytest

from clusterd.model.note import Note
from clusterd.net.errors import (
    CertificateError,
    FingerprintMismatchError,
    JoinError,
    JoinRefusedError,
    NoReachableMemberError,
)
from clusterd.net.join import JoinResult, join
from clusterd.net.join_server import JOIN_SERVICE, JoinServer
from clusterd.net.tls import (
    CertificateAuthority,
    common_name,
    fingerprint,
    issue_certificate,
)
from clusterd.net.token import Token, create_secret, parse_token, token_text
from clusterd.wire.join import (
    JoinRefused,
    JoinReply,
    JoinRequest,
    JoinResponse,
    MemberAddress,
)
from tests.process.net_cluster import (
    CA,
    LOOPBACK,
    N1,
    N2,
    NOW,
    OTHER_CA,
    Endpoint,
    credentials,
    meshed,
    run,
    running,
)

pytestmark = pytest.mark.process


class Registrar:
    """A one-node cluster that admits joining nodes as the daemon does."""

    def __init__(self, authority: CertificateAuthority = CA) -> None:
        self.authority = authority
        self.members = [MemberAddress(node=N1, raft_id=1, address="127.0.0.1:7600")]
        self.secrets: set[bytes] = set()
        self.notes: list[Note] = []
        self.server = JoinServer(
            credentials(N1, authority),
            f"{LOOPBACK}:0",
            on_join=self.admit,
            log=self.notes.append,
        )

    async def admit(self, request: JoinRequest) -> JoinResponse:
        """Admit a node that presents an unused secret."""
        if request.secret not in self.secrets:
            return JoinRefused(reason="the token was used", hint="make a new one")
        self.secrets.discard(request.secret)
        raft_id = len(self.members) + 1
        newcomer = MemberAddress(
            node=request.node, raft_id=raft_id, address=request.address
        )
        self.members.append(newcomer)
        names = [request.address.rpartition(":")[0]]
        return JoinReply(
            cluster="blue",
            timing="fast",
            raft_id=raft_id,
            certificate=issue_certificate(
                self.authority, request.request, request.node, names, NOW
            ),
            authority_certificate=self.authority.certificate,
            authority_key=self.authority.key,
            members=tuple(self.members),
        )

    def token(self, *addresses: str) -> Token:
        """Create a token and pass it through its text form."""
        secret = create_secret()
        self.secrets.add(secret)
        known = addresses or (f"{LOOPBACK}:{self.server.port}",)
        mark = fingerprint(self.authority.certificate)
        token = Token(addresses=known, fingerprint=mark, secret=secret)
        return parse_token(token_text(token))


@contextlib.asynccontextmanager
async def running_registrar(
    authority: CertificateAuthority = CA,
) -> AsyncIterator[Registrar]:
    """Run a registrar."""
    registrar = Registrar(authority)
    await registrar.server.start()
    try:
        yield registrar
    finally:
        await registrar.server.stop()


async def join_as_node2(token: Token, now_wall: float = NOW) -> JoinResult:
    """Join as node2."""
    return await join(token, N2, "127.0.0.1:7700", now_wall=now_wall, version="0.1.0")


def test_join_returns_certificate_ca_and_members() -> None:

    async def scenario() -> None:
        async with running_registrar() as registrar:
            enrolled = await join_as_node2(registrar.token())

        assert common_name(enrolled.credentials.certificate) == N2
        assert enrolled.reply.cluster == "blue"
        assert enrolled.reply.timing == "fast"
        assert enrolled.reply.raft_id == 2
        assert enrolled.reply.authority_key == CA.key
        assert [each.node for each in enrolled.reply.members] == [N1, N2]

    run(scenario)


def test_joined_node_can_connect_to_an_existing_member() -> None:

    async def scenario() -> None:
        async with running_registrar() as registrar:
            enrolled = await join_as_node2(registrar.token())
        one, two = Endpoint(N1), Endpoint(N2, enrolled.credentials)
        async with meshed(one, two):
            assert one.is_connected(N2)
            assert two.is_connected(N1)

    run(scenario)


def test_token_is_single_use() -> None:

    async def scenario() -> None:
        async with running_registrar() as registrar:
            token = registrar.token()
            await join_as_node2(token)
            with pytest.raises(JoinRefusedError) as caught:
                await join_as_node2(token)

        assert str(caught.value) == "the token was used; hint: make a new one"
        assert registrar.notes[0].name == "join-refused"
        assert "the token was used" in registrar.notes[0].text

    run(scenario)


def test_secret_is_not_sent_to_another_cluster() -> None:

    async def scenario() -> None:
        async with (
            running_registrar(OTHER_CA) as stranger,
            running_registrar() as registrar,
        ):
            token = registrar.token(f"{LOOPBACK}:{stranger.server.port}")
            with pytest.raises(FingerprintMismatchError) as caught:
                await join_as_node2(token)

        assert caught.value.expected == fingerprint(CA.certificate)
        assert caught.value.found == fingerprint(OTHER_CA.certificate)
        assert stranger.notes == []

    run(scenario)


def test_secret_is_not_sent_to_a_server_with_a_copied_ca_certificate() -> None:

    async def scenario() -> None:
        liar = Registrar(OTHER_CA)
        borrowed = dataclasses.replace(
            credentials(N1, OTHER_CA), trusted_cas=CA.certificate
        )
        heard: list[JoinRequest] = []

        async def listen(request: JoinRequest) -> JoinResponse:
            heard.append(request)
            return JoinRefused(reason="thank you")

        server = JoinServer(
            borrowed, f"{LOOPBACK}:0", on_join=listen, log=liar.notes.append
        )
        await server.start()
        token = dataclasses.replace(
            liar.token(f"{LOOPBACK}:{server.port}"),
            fingerprint=fingerprint(CA.certificate),
        )
        with pytest.raises(CertificateError, match="not issued by this cluster"):
            await join_as_node2(token)
        await server.stop()

        assert heard == []

    run(scenario)


def test_unreachable_members_are_skipped() -> None:

    async def scenario() -> None:
        async with running_registrar() as registrar:
            alive = f"{LOOPBACK}:{registrar.server.port}"
            enrolled = await join_as_node2(registrar.token(f"{LOOPBACK}:1", alive))

        assert enrolled.reply.raft_id == 2

    run(scenario)


def test_handshake_that_breaks_off_names_the_mtu(monkeypatch) -> None:
    """The relay passes the certificates, and ends the next handshake."""
    monkeypatch.setattr("clusterd.net.join.BUSY_TIMEOUT", 0.0)

    async def copy(reader, writer) -> None:
        with contextlib.suppress(ConnectionError), contextlib.closing(writer):
            while data := await reader.read(65536):
                writer.write(data)

    async def scenario() -> None:
        async with running_registrar() as registrar:
            ports = [registrar.server.port]

            async def relay(reader, writer) -> None:
                if ports:
                    source, sink = await asyncio.open_connection(LOOPBACK, ports.pop())
                    await asyncio.gather(copy(reader, sink), copy(source, writer))
                else:
                    await reader.read(65536)
                    writer.close()

            async with await asyncio.start_server(relay, LOOPBACK, 0) as server:
                address = f"{LOOPBACK}:{server.sockets[0].getsockname()[1]}"
                with pytest.raises(JoinError, match="carries the interface's MTU"):
                    await join_as_node2(registrar.token(address))

    run(scenario)


def test_error_lists_each_unreachable_member_with_its_cause() -> None:

    async def scenario() -> None:
        one = Endpoint(N1)
        async with running(one), running_registrar() as registrar:
            token = registrar.token(f"{LOOPBACK}:1", one.address)
            with pytest.raises(NoReachableMemberError) as caught:
                await join_as_node2(token)

        assert "refused" in caught.value.causes[f"{LOOPBACK}:1"].lower()
        assert "join port" in str(caught.value)
        assert "did not present a cluster CA" in caught.value.causes[one.address]

    run(scenario)


@pytest.mark.parametrize(
    ("offset", "words"), [(-400 * 86_400.0, "not valid before"), (8e8, "expired on")]
)
def test_wrong_clock_is_reported(offset: float, words: str) -> None:

    async def scenario() -> None:
        async with running_registrar() as registrar:
            with pytest.raises(CertificateError) as caught:
                await join_as_node2(registrar.token(), NOW + offset)

        assert words in str(caught.value)
        assert "clock" in str(caught.value)

    run(scenario)


def test_unsupported_protocol_version_is_refused() -> None:

    async def scenario() -> None:
        async with running_registrar() as registrar:
            request = JoinRequest(
                node=N2,
                address="127.0.0.1:7700",
                request=b"",
                secret=b"",
                protocol_min=8,
                protocol_max=9,
            )
            answer = await registrar.server.handle(request)

        assert isinstance(answer, JoinRefused)
        assert "supports 8 to 9" in answer.reason

    run(scenario)


def test_malformed_join_request_is_rejected() -> None:

    async def scenario() -> None:
        async with running_registrar() as registrar:
            believed = grpc.ssl_channel_credentials(CA.certificate)
            options = [("grpc.ssl_target_name_override", N1)]
            address = f"{LOOPBACK}:{registrar.server.port}"
            async with grpc.aio.secure_channel(
                address, believed, options=options
            ) as channel:
                call = channel.unary_unary(f"/{JOIN_SERVICE}/Join", None, None)
                with pytest.raises(grpc.aio.AioRpcError) as caught:
                    await call(b"\xff\xff", timeout=2.0)

        assert caught.value.code() is grpc.StatusCode.INVALID_ARGUMENT

    run(scenario)


def test_server_exception_becomes_a_join_error_with_a_hint() -> None:

    async def scenario() -> None:
        async def fail(_: JoinRequest) -> JoinResponse:
            raise LookupError("no such thing")

        server = JoinServer(
            credentials(N1), f"{LOOPBACK}:0", on_join=fail, log=lambda _: None
        )
        await server.start()
        registrar = Registrar()
        with pytest.raises(JoinError, match="check the clusterd log on"):
            await join_as_node2(registrar.token(f"{LOOPBACK}:{server.port}"))
        await server.stop()

    run(scenario)
