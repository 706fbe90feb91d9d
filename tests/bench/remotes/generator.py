"""A load generator: many remote members in one process.

Arguments: `TOKEN FIRST COUNT`. Each member joins with the token, has its own
certificate and streams, and runs the daemon's `RemoteMachine` and `RemoteClient`, on a
`LightChannel`. The runner and the guard are simulated: agents succeed at once. A member
reports an outdated build until it is told to reload, which reopens its streams.
"""

import asyncio
import asyncio.sslproto
import contextlib
import gc
import os
import resource
import secrets
import sys
from collections.abc import Mapping
from ipaddress import ip_address
from pathlib import Path

from clusterd import __version__
from clusterd.daemon.engine.runtime import Runtime
from clusterd.executor.effects import RunAgent
from clusterd.executor.inputs import AgentExited, RunnerAttached
from clusterd.host.build import LOADED_BUILD
from clusterd.host.clock import boot_time, wall_time
from clusterd.host.realtime import PRIORITY
from clusterd.model.names import NodeName, history_name
from clusterd.model.note import Level, Note
from clusterd.model.result import ExitCode
from clusterd.net import remote_client
from clusterd.net.errors import JoinError
from clusterd.net.join import JoinResult, join
from clusterd.net.local_node import LocalNode
from clusterd.net.remote_client import RemoteClient, VoterHandlers, VoterMessage
from clusterd.net.tls import create_key
from clusterd.net.token import Token, parse_token
from clusterd.node.effects import Connect, Effect, HoldLease, LogNote, SendVoter
from clusterd.node.inputs import (
    GuardAttached,
    GuardReleased,
    VoterLinkChanged,
    VoterReceived,
)
from clusterd.node.remote.machine import RemoteMachine
from clusterd.node.settings import NodeSettings
from clusterd.safety.timing import REMOTE, parse_timing
from clusterd.wire.peer_calls import BUILDS, RELOAD, UNKNOWN_REQUEST, BuildReport
from clusterd.wire.remote_frame import ViewDelivery
from tests.bench.remotes.light_channel import LightChannel

LEASE_EXPIRED = "lease-expired"
"""Starts the output line for a member whose lease has ended."""
RENEWED_LATE = "renewed-late"
"""Starts a line with the seconds that were left, if that is under half of the lease."""
FAILED_TEST_SECONDS = 0.2
RELOAD_SECONDS = 0.5
CONCURRENT_JOINS = 2
"""A join counts until all streams are open, so that a busy machine slows the joins."""
JOIN_ATTEMPTS = 10
NICENESS = -5
TLS_BUFFER = 16 * 1024
"""Bytes; asyncio would allocate 256 KiB for each connection and each read."""
_ADDRESSES = ip_address("198.18.0.1")
"""Reserved for benchmarks (RFC 2544). Nothing connects to a remote member."""


def member_name(number: int) -> NodeName:
    """Return the name of a generated member."""
    return NodeName(f"c{number:04}")


class GeneratedMember:
    """One remote member without a runner, a guard or files."""

    def __init__(self, name: NodeName, joined: JoinResult) -> None:
        """Connect to the voters."""
        reply = joined.reply
        self._name = name
        self._voters = len(reply.members)
        self.connected = asyncio.Event()
        """Set once there has been a stream to every voter."""
        self._active: set[str] = set()
        self._forfeited = 0
        self._peers: Mapping[NodeName, str] = {}
        self._build = "0.0.1"
        self._lease = (0, 0.0)
        """The session, and the end of its lease."""
        self._expiry: asyncio.TimerHandle | None = None
        settings = NodeSettings(
            name=name,
            raft_id=reply.raft_id,
            instance=secrets.token_hex(4),
            timing=parse_timing(reply.timing),
            version=__version__,
            seeds={each.raft_id: (each.node, each.address) for each in reply.members},
        )
        local = LocalNode(
            node=name,
            instance=settings.instance,
            credentials=joined.credentials,
            heartbeat=REMOTE.heartbeat,
            wall=wall_time,
            log=self._log,
            raft_id=reply.raft_id,
            on_removed=lambda voter: self._print(f"removed by {voter}"),
        )
        handlers = VoterHandlers(
            on_message=self._on_message,
            on_connection=self._on_connection,
            on_request=self._on_request,
        )
        self._client = RemoteClient(local, handlers)
        machine = RemoteMachine(settings, None, boot_time())
        self._runtime = Runtime(machine, self._perform, self._log, sys.exit)
        self._runtime.start()
        self._runtime.feed(GuardAttached(has_filter=True, forfeited=0))
        self._runtime.feed(RunnerAttached(boot=f"{name}.{settings.instance}"))

    def _on_connection(self, voter: NodeName, is_up: bool) -> None:  # noqa: FBT001
        self._runtime.feed(VoterLinkChanged(voter=voter, is_up=is_up))
        if len(self._client.connected) == self._voters:
            self.connected.set()

    def _on_message(self, voter: NodeName, message: VoterMessage) -> None:
        inner = message.view if isinstance(message, ViewDelivery) else message
        self._runtime.feed(VoterReceived(sender=voter, message=inner))

    async def _on_request(self, _voter: NodeName, body: bytes) -> bytes:
        if body.startswith(RELOAD.prefix):
            asyncio.get_running_loop().call_later(RELOAD_SECONDS, self._reload)
            self._build = ""
            return RELOAD.response.encode(None)
        if not body.startswith(BUILDS.prefix):
            return UNKNOWN_REQUEST
        running = {"daemon": self._build}
        return BUILDS.response.encode(
            BuildReport(
                installed=LOADED_BUILD, running=running, is_reloading=not self._build
            )
        )

    def _reload(self) -> None:
        self._build = LOADED_BUILD
        self._client.set_voters({})
        self._client.set_voters(self._peers)

    def _perform(self, effect: Effect) -> None:
        match effect:
            case SendVoter(to=to, message=message):
                self._client.send(to, message)
            case Connect(peers=voters):
                self._peers = voters
                self._client.set_voters(voters)
            case RunAgent():
                self._runtime.feed(self._run(effect))
            case HoldLease():
                self._hold(effect)
            case LogNote(note=note):
                self._log(note)
            case _:
                pass  # Nothing is stored or watched.

    def _run(self, run: RunAgent) -> AgentExited:
        name, code = history_name(run.instance), ExitCode.SUCCESS
        if run.action == "start":
            self._active.add(name)
        elif run.action == "stop":
            self._active.discard(name)
        elif name not in self._active:
            code = ExitCode.NOT_RUNNING
        return AgentExited(run=run.run, status=code.value, wall=wall_time())

    def _hold(self, lease: HoldLease) -> None:
        if self._expiry is not None:
            self._expiry.cancel()
        (session, until), self._lease = self._lease, (lease.session, lease.until)
        is_renewed = session == lease.session and 0 < until < lease.until
        if is_renewed and (spare := until - boot_time()) < REMOTE.lease / 2:
            self._print(f"{RENEWED_LATE} {spare:.1f}")
        left = max(0.0, lease.until - boot_time())
        self._expiry = asyncio.get_running_loop().call_later(left, self._release, lease)

    def _release(self, lease: HoldLease) -> None:
        if lease.session > self._forfeited:
            self._print(LEASE_EXPIRED)
        elif not lease.asked:
            return
        self._forfeited = lease.session
        self._runtime.feed(
            GuardReleased(at=boot_time(), session=lease.session, asked=lease.asked)
        )

    def _log(self, note: Note) -> None:
        if note.level in (Level.WARNING, Level.ERROR) and note.name != "stalled":
            self._print(f"{note.name}: {note.text}")

    def _print(self, text: str) -> None:
        sys.stdout.write(f"{text} {self._name} {wall_time():.3f}\n")
        sys.stdout.flush()


async def _join(token: Token, number: int) -> JoinResult:
    """Join, and try again as an operator would. Raises JoinError."""
    name, key, attempts = member_name(number), create_key(), 0
    address = f"{_ADDRESSES + number}:7447"
    while True:
        try:
            return await join(
                token, name, address, now_wall=wall_time(), version=__version__, key=key
            )
        except JoinError as error:
            attempts += 1
            if attempts == JOIN_ATTEMPTS:
                raise
            sys.stdout.write(f"join-failed: {name}: {error}\n")
            await asyncio.sleep(1.0)


async def _generate(token: Token, numbers: range) -> None:
    turn = asyncio.Semaphore(CONCURRENT_JOINS)

    async def enrol(number: int) -> GeneratedMember:
        async with turn:
            member = GeneratedMember(member_name(number), await _join(token, number))
            await member.connected.wait()
        return member

    members = await asyncio.gather(*map(enrol, numbers))
    gc.freeze()
    # Take turns with the voters, which could otherwise use all cores for a whole lease.
    os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(PRIORITY))
    sys.stdout.write(f"{len(members)} members have joined\n")
    sys.stdout.flush()
    await asyncio.Event().wait()


def _share_failed_port_tests() -> None:
    """Test a closed port once for all members; the voter sees none of these tests."""
    test_port, failed = remote_client._test_port, {}

    async def shared(address: str) -> str:
        cause, until = failed.get(address, ("", 0.0))
        if boot_time() > until and (cause := await test_port(address)):
            failed[address] = cause, boot_time() + FAILED_TEST_SECONDS
        return cause

    remote_client._test_port = shared


def _raise_priority() -> None:
    """Outweigh other programs, because this process stands for many machines.

    Real-time priority during the joins would starve the planner and the disk writes.
    """
    os.nice(NICENESS)
    with contextlib.suppress(FileNotFoundError):
        Path("/proc/self/autogroup").write_text(str(NICENESS), encoding="ascii")


if __name__ == "__main__":
    _raise_priority()
    _share_failed_port_tests()
    remote_client.open_channel = LightChannel
    asyncio.sslproto.SSLProtocol.max_size = TLS_BUFFER
    _, _hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (_hard, _hard))
    gc.set_threshold(500_000)
    _first, _count = int(sys.argv[2]), int(sys.argv[3])
    asyncio.run(_generate(parse_token(sys.argv[1]), range(_first, _first + _count)))
