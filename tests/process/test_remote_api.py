"""Users elsewhere: a certificate says who, the log says what they may."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import replace
from pathlib import Path

import pytest

from clusterd.api.access_file import parse_access_file
from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Fault, Json
from clusterd.api.remote_client import RemoteClient
from clusterd.api.remote_server import RemoteServer
from clusterd.host.clock import wall_time
from clusterd.model.note import Note
from clusterd.model.user import Role, User
from clusterd.net.certificate_files import (
    reload_context,
    remote_api_context,
    save_credentials,
)
from clusterd.net.tls import create_ca, issue_node_credentials
from clusterd.state.command import RemoveUser, SetUser
from tests.fakes.backend import FIRST, FakeBackend

pytestmark = pytest.mark.process


class Site:
    """A cluster whose door for users is open on loopback."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.backend = FakeBackend.with_nodes("n1", "n2", "n3")
        self.notes: list[Note] = []
        self.faults: list[BaseException] = []

    def run(self, scene: Callable[[], Awaitable[None]]) -> None:
        """Serve while the scene is played."""

        async def play() -> None:
            async with self._serving():
                await scene()

        asyncio.run(play())
        assert self.faults == []

    @contextlib.asynccontextmanager
    async def _serving(self) -> AsyncIterator[None]:
        keys = self.folder / "tls"
        own = issue_node_credentials(
            self.backend.authority, FIRST, ["127.0.0.1"], wall_time()
        )
        save_credentials(keys, own)
        service = RemoteServer(
            self.backend, lambda _, fault: self.faults.append(fault), self.notes.append
        )
        self.context = remote_api_context(keys)
        await service.start("127.0.0.1", 0, self.context)
        # The first one is down: the client goes on to the next.
        here = (FIRST, f"127.0.0.1:{service.port}")
        self.backend.remote = (("n2", "127.0.0.1:1"), here)
        try:
            yield
        finally:
            await service.close()

    def client(self, name: str, role: Role) -> RemoteClient:
        """Make a user and return their client, from the file they would be given."""
        issued = self.backend.issue_credentials(name, 60.0)
        user = User(
            name=name,
            role=role,
            fingerprint=issued.fingerprint,
            expires_wall=self.backend.wall + 60.0,
        )
        self.backend.commit(SetUser(user=user))
        return self.stranger(name, issued.pem)

    def stranger(self, name: str, pem: str) -> RemoteClient:
        """Return the client of somebody with these certificates."""
        doors = " ".join(f"{node}={at}" for node, at in self.backend.remote)
        file = self.folder / f"{name}.access"
        file.write_text(f"cluster: prod\nuser: {name}\ndoors: {doors}\n{pem}")
        return RemoteClient(parse_access_file(file.read_text()), file)


@pytest.fixture
def site(tmp_path: Path) -> Site:
    """Return a settled cluster of three nodes."""
    return Site(tmp_path)


async def asked(client: RemoteClient, verb: str, **args: Json) -> Json:
    """Ask as `clusterctl` does, in a thread."""
    return await asyncio.to_thread(client.request, verb, args, 5.0)


async def refused(client: RemoteClient, verb: str, **args: Json) -> Fault:
    """Ask for something that is refused."""
    with pytest.raises(ApiError) as caught:
        await asked(client, verb, **args)
    return caught.value.fault


def test_whoever_may_read_may_not_operate(site: Site) -> None:
    """The refusal says what would be needed."""

    async def scene() -> None:
        client = site.client("eve", Role.READ)
        status = await asked(client, "status")
        fault = await refused(client, "standby", nodes=["n2"])

        assert isinstance(status, dict)
        assert status["cluster"] == "prod"
        assert (fault.code, fault.exit) == ("E-FORBIDDEN", Exit.FORBIDDEN)
        assert "requires role `operate`; user eve has role `read`" in fault.text

    site.run(scene)


def test_a_change_bears_the_name_in_the_certificate(site: Site) -> None:
    """Whatever the request claims; and the journal has a line about it."""

    async def scene() -> None:
        client = site.client("bob", Role.OPERATE)
        client.author = "alice"
        await asked(client, "standby", nodes=["n2"])

        (hold,) = site.backend.state().status.holds
        assert hold.author == "bob"
        (note,) = site.notes
        assert note.text == "bob requested: standby nodes=['n2']"
        assert note.fields == {"origin": "127.0.0.1", "outcome": "done"}

    site.run(scene)


def test_a_removed_user_is_out_at_once(site: Site) -> None:
    """The certificate is good for a minute more; the log has forgotten it."""

    async def scene() -> None:
        client = site.client("bob", Role.ADMIN)
        await asked(client, "status")
        site.backend.commit(RemoveUser(name="bob"))
        fault = await refused(client, "status")

        assert fault.code == "E-FORBIDDEN"
        assert "belongs to no user" in fault.text

    site.run(scene)


def test_a_certificate_of_another_cluster_is_no_certificate(site: Site) -> None:
    """The handshake fails, and the client says for which node."""

    async def scene() -> None:
        site.client("bob", Role.ADMIN)
        own = site.backend.authority
        site.backend.authority = create_ca("prod", wall_time())
        foreign = site.backend.issue_credentials("bob", 60.0)
        fault = await refused(site.stranger("bob", foreign.pem), "status")
        site.backend.authority = own

        assert fault.code == "E-UNREACHABLE"
        assert "n1 127.0.0.1" in fault.text

    site.run(scene)


def test_events_stream_until_the_client_hangs_up(site: Site) -> None:
    """TLS or not, a stream is a stream."""

    async def scene() -> None:
        client = site.client("eve", Role.READ)

        def first() -> Json:
            with client.stream("events", {"follow": True}, 5.0) as stream:
                return next(iter(stream))

        assert isinstance(await asyncio.to_thread(first), dict)

    site.run(scene)


def test_after_an_exchange_of_keys_one_is_told_to_ask_for_new_access(
    site: Site,
) -> None:
    """The old access believes the old authority, and nobody shows that any more."""

    async def scene() -> None:
        client = site.client("alice", Role.READ)
        site.backend.authority = create_ca("prod", wall_time())
        own = issue_node_credentials(
            site.backend.authority, FIRST, ["127.0.0.1"], wall_time()
        )
        save_credentials(site.folder / "tls", own)
        reload_context(site.context, site.folder / "tls")
        with pytest.raises(ApiError) as refused:
            await asyncio.to_thread(client.request, "status")

        assert "does not trust its CA" in refused.value.fault.text
        assert refused.value.fault.hint.endswith("clusterctl user create alice")

    site.run(scene)


@pytest.mark.parametrize("change", ["removed", "role changed"])
def test_open_event_stream_ends_when_the_rights_change(site: Site, change: str) -> None:
    """The stream does not even deliver the event of that change."""

    async def scene() -> None:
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

    site.run(scene)
