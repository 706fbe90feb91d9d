"""Pass load balancer settings to the local HAProxy resource agent in JSON files.

Writes one file per load balancer with its desired state, and calls the agent.
"""

import asyncio
import json
import math
import socket
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from clusterd.agents.ocf import exit_reason
from clusterd.balancing.site import derive_cookie_key
from clusterd.daemon.paths import Paths
from clusterd.executor.inputs import AgentExited
from clusterd.host.directory_watch import DirectoryWatch
from clusterd.host.files import write_atomically
from clusterd.host.secret_files import is_secret_file_name
from clusterd.model.load_balancer import LoadBalancer
from clusterd.model.names import ResourceName
from clusterd.model.note import Level, Note
from clusterd.model.proxy import ProxySpec, SyncResult
from clusterd.model.status import Operation
from clusterd.net.certificate_files import load_ca
from clusterd.net.errors import CertificateError
from clusterd.net.proxy_certificate import derive_proxy_certificate
from clusterd.node.effects import CallGate, RemoveProxySpec, SyncProxy
from clusterd.node.inputs import (
    GateCalled,
    Input,
    ProxyFilesChanged,
    ProxySpecFound,
    ProxySynced,
)
from clusterd.state.load_balancers.servers import canonical_ip
from clusterd.wire.codec import Codec
from clusterd.wire.errors import DecodingError

RUNNER_GRACE = 1.0
"""Seconds beyond an agent's timeout after which a silent runner is given up."""
RESOLVE_TIMEOUT = 1.0
"""Seconds that a sync waits for the resolver."""
RETRY_AFTER = 10.0
"""Seconds before a member's name, or one that did not resolve, is looked up again."""

_SPEC = Codec[ProxySpec](ProxySpec)
_RESULT = Codec[SyncResult](SyncResult)


class ProxyCallError(Exception):
    """The HAProxy agent failed or did not respond."""


class ProxyAdapter:
    """Performs the load balancer effects, and reports changes of the files in use."""

    def __init__(
        self,
        paths: Paths,
        call_agent: Callable[[Operation], Awaitable[AgentExited]],
        feed: Callable[[Input], None],
        log: Callable[[Note], None],
    ) -> None:
        self._paths = paths
        self._call_agent = call_agent
        self._feed = feed
        self._log = log
        self._hosts = HostResolver(paths.balancers / ".hosts")
        self._secrets = DirectoryWatch(paths.secrets, self._on_secrets_changed)
        self._balancers: dict[ResourceName, LoadBalancer] = {}
        self._written: dict[ResourceName, ProxySpec] = {}
        """The specs whose files are complete, before their hosts were resolved."""
        self._ca_changes = 0
        self._errors: dict[ResourceName, str] = {}
        self._tasks: set[asyncio.Task[None]] = set()

    def start(self) -> None:
        """Report the specs that an earlier daemon has left."""
        for file in sorted(self._paths.balancers.glob("*.json")):
            self._feed(ProxySpecFound(balancer=ResourceName(file.stem)))

    def close(self) -> None:
        """Cancel the calls in progress and stop watching; the files stay."""
        self._secrets.close()
        for task in self._tasks:
            task.cancel()

    def on_ca_changed(self) -> None:
        """Derive the peer certificates again."""
        self._ca_changes += 1
        self._written.clear()
        for name in list(self._balancers):
            self._feed(ProxyFilesChanged(balancer=name))

    def perform(self, effect: SyncProxy | CallGate | RemoveProxySpec) -> None:
        """Begin one effect without blocking."""
        match effect:
            case SyncProxy():
                self._spawn(self._sync(effect))
            case CallGate():
                self._spawn(self._gate(effect))
            case RemoveProxySpec(balancer=name):
                for known in (self._balancers, self._written, self._errors):
                    known.pop(name, None)
                for file in (self._spec_file(name), self._certificate_file(name)):
                    with suppress(OSError):
                        file.unlink()

    def _spawn(self, work: Coroutine[None, None, None]) -> None:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _sync(self, effect: SyncProxy) -> None:
        name = effect.spec.balancer.name
        self._balancers[name] = effect.spec.balancer
        synced = ProxySynced(balancer=name)
        try:
            unresolved = await self._write(effect.spec)
            key = derive_cookie_key(name, self._certificate_file(name).read_text())
            synced = replace(synced, unresolved=unresolved, cookie_key=key)
            if effect.call is not None:
                output = await self.call(effect.call)
                synced = replace(synced, result=_RESULT.decode(output.encode()))
        except (OSError, CertificateError) as error:
            synced = replace(synced, error=f"cannot write the proxy's files: {error}")
        except DecodingError as error:
            synced = replace(synced, error=f"invalid output of `sync`: {error}")
        except ProxyCallError as error:
            synced = replace(synced, error=str(error))
        if synced.error and synced.error != self._errors.get(name):
            self._warn(name, synced.error)
        self._errors[name] = synced.error
        self._feed(synced)

    async def _write(self, wanted: ProxySpec) -> tuple[str, ...]:
        """Write the spec unless it is there; return the unresolved host names."""
        balancer, name = wanted.balancer, wanted.balancer.name
        if self._written.get(name) is wanted and self._spec_file(name).exists():
            return ()
        self._paths.balancers.mkdir(mode=0o700, exist_ok=True)
        if balancer.secrets:
            try:
                self._secrets.start()
            except OSError as error:
                self._warn(name, f"cannot watch secret files for changes: {error}")
        spec, unresolved = await self._hosts.resolve(wanted)
        certificate = str(self._certificate_file(name))
        spec = replace(
            spec, peer_certificate=certificate, secrets=str(self._paths.secrets)
        )
        ca_changes = self._ca_changes
        await asyncio.to_thread(self._write_files, spec, self._spec_file(name))
        is_final = not unresolved and not balancer.has_host_names
        if is_final and ca_changes == self._ca_changes:
            self._written[name] = wanted
        return unresolved

    async def write_draft(
        self, wanted: ProxySpec, values: Mapping[str, str], directory: Path
    ) -> Path:
        """Write an uncommitted spec for the agent's `check`, and return its file.

        `values` take the place of this node's secrets of these names.
        Raises OSError or CertificateError.
        """
        spec, _ = await self._hosts.resolve(wanted)
        certificate, file = directory / "peer.pem", directory / "spec.json"
        secrets = directory / "secrets" if values else self._paths.secrets
        if values:
            secrets.mkdir()
            for name in filter(is_secret_file_name, spec.balancer.secrets):
                if name in values:
                    content = values[name].encode(errors="replace")
                    write_atomically(secrets / name, content, durable=False)
                else:
                    (secrets / name).symlink_to(self._paths.secrets.absolute() / name)
        spec = replace(spec, peer_certificate=str(certificate), secrets=str(secrets))
        await asyncio.to_thread(self._write_files, spec, file)
        return file

    def _write_files(self, spec: ProxySpec, file: Path) -> None:
        name = spec.balancer.name
        pem = derive_proxy_certificate(load_ca(self._paths.keys).key, name)
        _write_if_changed(Path(spec.peer_certificate), pem)
        _write_if_changed(file, _SPEC.encode(spec))

    async def _gate(self, effect: CallGate) -> None:
        has_failed = False
        try:
            output = await self.call(effect.call)
        except ProxyCallError as error:
            has_failed = True
            self._warn(effect.balancer, str(error))
        else:
            if effect.call.operation == "gate":
                self._log_gate(effect.balancer, output)
        self._feed(GateCalled(balancer=effect.balancer, has_failed=has_failed))

    def _log_gate(self, balancer: str, output: str) -> None:
        with suppress(ValueError, KeyError, TypeError):
            done = json.loads(output)
            parts = [
                f"load balancer {balancer}: waited {done['waited']:.2f} s for HTTP"
                f" requests in progress, then closed {done['closed']} idle and"
                f" {done['cut']} busy connections",
                *done["warnings"],
            ]
            level = Level.WARNING if done["cut"] or done["warnings"] else Level.INFO
            self._log(Note(name="gate", level=level, text="; ".join(parts)))

    async def call(self, call: Operation) -> str:
        """Run an action of the agent and return its output. Raises ProxyCallError."""
        late = f"`{call.operation}` did not finish within {call.timeout:g} s"
        try:
            async with asyncio.timeout(call.timeout + RUNNER_GRACE):
                exited = await self._call_agent(call)
        except TimeoutError:
            raise ProxyCallError(late) from None
        if exited.timed_out:
            raise ProxyCallError(late)
        if exited.status != 0:
            why = exit_reason(exited.stderr) or exited.error or f"exit {exited.status}"
            raise ProxyCallError(f"`{call.operation}` failed: {why}")
        return exited.stdout

    def _on_secrets_changed(self, names: frozenset[str] | None) -> None:
        for balancer in list(self._balancers.values()):
            used = balancer.secrets
            if used and (names is None or used & names):
                if names is None:  # The watch may have ended; `_write` renews it.
                    self._written.pop(balancer.name, None)
                self._feed(ProxyFilesChanged(balancer=balancer.name))

    def _warn(self, balancer: str, text: str) -> None:
        text = f"load balancer {balancer}: {text}"
        self._log(Note(name="proxy-trouble", level=Level.WARNING, text=text))

    def _spec_file(self, name: str) -> Path:
        return self._paths.balancers / f"{name}.json"

    def _certificate_file(self, name: str) -> Path:
        return self._paths.balancers / f"{name}.peer.pem"


def _write_if_changed(file: Path, content: bytes) -> None:
    with suppress(FileNotFoundError):
        if file.read_bytes() == content:
            return
    write_atomically(file, content, durable=False)


class HostResolver:
    """Resolves host names for haproxy.cfg: a node's once, and a member's regularly.

    The results are saved and never expire, so a resolver that is down does not take
    servers out of their pools.
    """

    def __init__(self, file: Path) -> None:
        self._file = file
        self._known: dict[str, str] = {}
        self._next_lookup: dict[str, float] = {}
        with suppress(OSError, ValueError):
            self._known = dict(json.loads(file.read_bytes()))

    async def resolve(self, spec: ProxySpec) -> tuple[ProxySpec, tuple[str, ...]]:
        """Return the spec with IP addresses only, and the names that it lacks.

        Raises OSError.
        """
        pools = {each.name: each for each in spec.balancer.pools}
        members = {e.host_name for p in pools.values() for e in p.members} - {""}
        hosts = {
            each.address
            for each in spec.servers
            if pools[each.pool].members[each.member].resource is not None
        }
        names = {e for e in (*hosts, *spec.peers.values()) if not canonical_ip(e)}
        names |= members
        if not names:
            return spec, ()
        before = dict(self._known)
        await asyncio.gather(
            *(
                self._look_up(e, RETRY_AFTER if e in members else math.inf)
                for e in names
            )
        )
        known = self._known
        if known != before:
            write_atomically(self._file, json.dumps(known).encode(), durable=False)
        missing = names - known.keys()
        servers = tuple(
            replace(each, address=known[each.address])
            if each.address in names
            else each
            for each in spec.servers
            if each.address not in missing
        )
        peers = {n: known.get(e, e) for n, e in spec.peers.items() if e not in missing}
        return replace(spec, servers=servers, peers=peers), tuple(sorted(missing))

    async def _look_up(self, name: str, valid_for: float) -> None:
        loop = asyncio.get_running_loop()
        if loop.time() < self._next_lookup.get(name, 0.0):
            return
        found: list[str] = []
        with suppress(OSError, UnicodeError):  # This includes TimeoutError.
            async with asyncio.timeout(RESOLVE_TIMEOUT):
                infos = await loop.getaddrinfo(name, None, type=socket.SOCK_STREAM)
            found = [ip for each in infos if (ip := canonical_ip(str(each[4][0])))]
        if found and self._known.get(name) not in found:
            # All nodes should choose alike, because a cookie depends on the address.
            alike = (each for each in found if (":" in each) == (":" in found[0]))
            self._known[name] = min(alike)
        self._next_lookup[name] = loop.time() + (valid_for if found else RETRY_AFTER)
