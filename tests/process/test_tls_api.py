"""Authentication, roles and revocation on the TLS API."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import replace
from pathlib import Path

import pytest

from clusterd.api.access_file import parse_access_file
from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Fault, Json
from clusterd.api.tls_client import TlsClient
from clusterd.api.tls_server import TlsServer
from clusterd.host.clock import wall_time
from clusterd.model.note import Note
from clusterd.model.user import Role, User
from clusterd.net.certificate_files import (
    reload_context,
    save_credentials,
    tls_api_context,
)
from clusterd.net.tls import create_ca, issue_node_credentials
from clusterd.state.command import RemoveUser, SetUser
from tests.fakes.backend import FIRST, FakeBackend

pytestmark = pytest.mark.process


class Site:
    """A fake cluster with a real TLS API server on loopback."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.backend = FakeBackend.with_nodes("n1", "n2", "n3")
        self.notes: list[Note] = []
        self.faults: list[BaseException] = []

    def run(self, scenario: Callable[[], Awaitable[None]]) -> None:
        """Serve while `scenario` runs."""

        async def play() -> None:
            async with self._serving():
                await scenario()

        asyncio.run(play())
        assert self.faults == []

    @contextlib.asynccontextmanager
    async def _serving(self) -> AsyncIterator[None]:
        keys = self.directory / "tls"
        own = issue_node_credentials(
            self.backend.authority, FIRST, ["127.0.0.1"], wall_time()
        )
        save_credentials(keys, own)
        service = TlsServer(
            self.backend, lambda _, error: self.faults.append(error), self.notes.append
        )
        self.service = service
        self.context = tls_api_context(keys)
        await service.start("127.0.0.1", 0, self.context)
        # The first endpoint is down, so the client must try the next.
        here = (FIRST, f"127.0.0.1:{service.port}")
        self.backend.remote = (("n2", "127.0.0.1:1"), here)
        try:
            yield
        finally:
            await service.close()

    def client(self, name: str, role: Role) -> TlsClient:
        """Create a user and return a client that uses their access file."""
        issued = self.backend.issue_credentials(name, 60.0)
        user = User(
            name=name,
            role=role,
            fingerprint=issued.fingerprint,
            expires_wall=self.backend.wall + 60.0,
        )
        self.backend.commit(SetUser(user=user))
        return self.client_with_pem(name, issued.pem)

    def client_with_pem(self, name: str, pem: str) -> TlsClient:
        """Return a client with these credentials."""
        endpoints = " ".join(f"{node}={at}" for node, at in self.backend.remote)
        file = self.directory / f"{name}.access"
        file.write_text(f"cluster: prod\nuser: {name}\ndoors: {endpoints}\n{pem}")
        return TlsClient(parse_access_file(file.read_text()), file)


@pytest.fixture
def site(tmp_path: Path) -> Site:
    return Site(tmp_path)


async def call(client: TlsClient, verb: str, **args: Json) -> Json:
    """Send a request as `clusterctl` does, in a thread."""
    return await asyncio.to_thread(client.request, verb, args, 5.0)


async def refused(client: TlsClient, verb: str, **args: Json) -> Fault:
    """Send a request that must fail, and return its error."""
    with pytest.raises(ApiError) as caught:
        await call(client, verb, **args)
    return caught.value.fault


def test_role_read_can_read_but_not_operate(site: Site) -> None:

    async def scenario() -> None:
        client = site.client("eve", Role.READ)
        status = await call(client, "status")
        error = await refused(client, "standby", nodes=["n2"])

        assert isinstance(status, dict)
        assert status["cluster"] == "prod"
        assert (error.code, error.exit) == ("E-FORBIDDEN", Exit.FORBIDDEN)
        assert "requires role `operate`; user eve has role `read`" in error.text

    site.run(scenario)


def test_author_comes_from_the_certificate_and_is_audited(site: Site) -> None:

    async def scenario() -> None:
        client = site.client("bob", Role.OPERATE)
        client.author = "alice"
        await call(client, "standby", nodes=["n2"])

        (hold,) = site.backend.state().status.holds
        assert hold.author == "bob"
        (note,) = site.notes
        assert note.text == "bob requested: standby nodes=['n2']"
        assert note.fields == {"origin": "127.0.0.1", "outcome": "done"}

    site.run(scenario)


def test_removed_user_is_refused_despite_an_unexpired_certificate(site: Site) -> None:

    async def scenario() -> None:
        client = site.client("bob", Role.ADMIN)
        await call(client, "status")
        site.backend.commit(RemoveUser(name="bob"))
        error = await refused(client, "status")

        assert error.code == "E-FORBIDDEN"
        assert "matches no user" in error.text

    site.run(scenario)


def test_certificate_of_another_cluster_fails_the_handshake(site: Site) -> None:

    async def scenario() -> None:
        site.client("bob", Role.ADMIN)
        own = site.backend.authority
        site.backend.authority = create_ca("prod", wall_time())
        foreign = site.backend.issue_credentials("bob", 60.0)
        error = await refused(site.client_with_pem("bob", foreign.pem), "status")
        site.backend.authority = own

        assert error.code == "E-UNREACHABLE"
        assert "n1 127.0.0.1" in error.text

    site.run(scenario)


def test_events_stream_over_tls(site: Site) -> None:

    async def scenario() -> None:
        client = site.client("eve", Role.READ)

        def first() -> Json:
            with client.stream("events", {"follow": True}, 5.0) as stream:
                return next(iter(stream))

        assert isinstance(await asyncio.to_thread(first), dict)

    site.run(scenario)


def test_access_file_from_before_a_ca_rotation_gets_a_hint(
    site: Site,
) -> None:

    async def scenario() -> None:
        client = site.client("alice", Role.READ)
        site.backend.authority = create_ca("prod", wall_time())
        own = issue_node_credentials(
            site.backend.authority, FIRST, ["127.0.0.1"], wall_time()
        )
        save_credentials(site.directory / "tls", own)
        reload_context(site.context, site.directory / "tls")
        with pytest.raises(ApiError) as refused:
            await asyncio.to_thread(client.request, "status")

        assert (
            "not issued by the CA in your credentials file" in refused.value.fault.text
        )
        assert refused.value.fault.hint.endswith("user create alice --role ROLE")

    site.run(scenario)


@pytest.mark.parametrize("change", ["removed", "role changed"])
def test_open_event_stream_ends_when_the_role_changes(site: Site, change: str) -> None:
    """The stream must not deliver even the event of that change."""

    async def scenario() -> None:
        client = site.client("eve", Role.OPERATE)
        events: list[Json] = []

        def follow() -> None:
            stream = client.stream("events", {"follow": True}, 5.0, endless=True)
            with contextlib.closing(stream):
                for each in stream:
                    events.append(each)  # noqa: PERF402  # Read while it is open.

        following = asyncio.ensure_future(asyncio.to_thread(follow))
        history = site.backend.state().history
        async with asyncio.timeout(10):
            while len(events) < len(history):  # noqa: ASYNC110
                await asyncio.sleep(0.01)
            if change == "removed":
                site.backend.commit(RemoveUser(name="eve"))
            else:
                (user,) = site.backend.state().users
                site.backend.commit(SetUser(user=replace(user, role=Role.READ)))
            with pytest.raises(ApiError) as caught:
                await following

        assert caught.value.fault.code == "E-FORBIDDEN"
        assert len(events) == len(history)

    site.run(scenario)


def test_expired_user_is_told_so_and_how_to_get_new_credentials(site: Site) -> None:

    async def scenario() -> None:
        issued = site.backend.issue_credentials("eve", -60.0)

        error = await refused(site.client_with_pem("eve", issued.pem), "status")

        assert (error.code, error.exit) == ("E-EXPIRED", Exit.UNREACHABLE)
        assert "the certificate of user eve expired on" in error.text
        assert "clusterctl user create eve" in error.hint

    site.run(scenario)


def test_request_waits_while_the_socket_is_over_its_budget(tmp_path: Path) -> None:
    site = Site(tmp_path)

    async def scenario() -> None:
        reader = site.client("bob", Role.READ)
        site.service._budget.charge(1e6)
        with pytest.raises(ApiError, match="did not answer"):
            await asyncio.to_thread(reader.request, "health", {}, 1.0)

    site.run(scenario)
