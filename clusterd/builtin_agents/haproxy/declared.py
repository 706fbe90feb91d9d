"""The HAProxy agent's actions when haproxy.cfg is generated from `load-balancers`.

The configuration file is written before HAProxy is changed, so a restart or a manual
reload gives the same result. The worker itself reports which version it runs.
"""

import os
import pwd
import shutil
import stat
import tempfile
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from clusterd.balancing.config_file import listener_path
from clusterd.balancing.haproxy_config import endpoints
from clusterd.balancing.modes import with_modes_of
from clusterd.balancing.problems import PROBLEMS_MAX
from clusterd.balancing.server_state import EMPTY_STATE, health_state
from clusterd.balancing.site import Site
from clusterd.balancing.syntax import host
from clusterd.builtin_agents.haproxy.files import ProxyLock, spec_path
from clusterd.builtin_agents.haproxy.ports import has_reachable_clients, is_occupied
from clusterd.builtin_agents.haproxy.switching import apply_modes, retire_writers
from clusterd.builtin_agents.haproxy.versions import (
    NotLoadableError,
    Version,
    VersionStore,
    read_spec,
)
from clusterd.builtin_agents.haproxy.workers import Workers
from clusterd.model.load_balancer import ListenerProtocol, RawLines
from clusterd.model.proxy import ProxyProblem, ProxySpec, SyncResult
from clusterd.ocf.call import Call
from clusterd.ocf.faults import Failed, NotInstalled
from clusterd.ocf.journal import log_info, log_warning
from clusterd.ocf.launch import owner
from clusterd.ocf.process import Process, read_text, remove
from clusterd.ocf.safe_files import replace_file
from clusterd.ocf.service import Service
from clusterd.ocf.termination import send_signal, wait_for_exit
from clusterd.wire.codec import Codec

SPEC_WAIT = 5.0
"""Seconds that start waits for the daemon to write the spec."""
RETRY_AFTER = 60.0
"""Seconds for which a version that HAProxy refused is not tried again."""

_RESULT = Codec[SyncResult](SyncResult)
_PROBLEMS = Codec[tuple[ProxyProblem, ...]](tuple[ProxyProblem, ...])


class DeclaredProxy:
    """One node's proxy of a declared load balancer.

    `program` returns the HAProxy executable or raises NotInstalled.
    """

    def __init__(
        self,
        call: Call,
        balancer: str,
        *,
        program: Callable[[], str],
        admin: str,
        master: str,
        user: str,
        syslog: str,
        hard_stop_after: float,
    ) -> None:
        self._call = call
        self._spec_path = spec_path(call, balancer)
        self._program = program
        self._workers = Workers(
            admin=admin, master=master, timeout=min(5.0, call.timeout / 2)
        )
        self._site = Site(
            admin_socket=admin,
            relay_socket=call.file("relay.sock"),
            relayed_pools=call.file("relayed.acl"),
            leaving_addresses=call.file("leaving.acl"),
            server_state=call.file("server-state"),
            account=_worker_account(user),
            syslog=syslog if syslog and Path(syslog).is_socket() else "",
            hard_stop_after=hard_stop_after,
        )
        self._store = VersionStore(call.file("versions"), self._site)

    def start(self, launch: Callable[[], Process]) -> Process:
        """Launch the current spec, or else the last version that ran. Raises Failed."""
        with self._lock():
            service = Service(self._call)
            if (running := service.process()) is not None:
                return running
            service.stop(polite=())  # The worker of a killed master holds the ports.
            _create_lists(self._site)
            spec = None
            try:
                spec = self._await_spec()
                version = self._store.build(spec)
                if version.name != self._store.last_name():
                    self._verify(version)
                return self._launch(version, launch)
            except Failed as error:
                last = self._store.load(self._store.last_name())
                if last is None:
                    raise
                log_warning(f"starting the previous configuration: {error}")
                service.stop(polite=())
                last = replace(last, spec=with_modes_of(spec, last.spec))
                return self._launch(last, launch)

    def sync(self, reload: Callable[[], None], *, force: bool = False) -> SyncResult:
        """Make HAProxy match the spec; with `force`, reload even if it does.

        Raises an `AgentFault` if the modes could not be applied.
        """
        with self._lock():
            Service(self._call).require()
            spec = read_spec(self._spec_path)
            error = ""
            try:
                version = self._store.build(spec)
                is_running = version.name == self._workers.version()
                if force or not is_running or not self._store.has(version.name):
                    self._reload(version, reload)
            except (NotLoadableError, NotInstalled) as failure:
                if (running := self._running(spec)) is None:
                    raise Failed(str(failure)) from None
                error, version = str(failure), running
            self._write(version)
            self._store.keep_only(version)
            return replace(apply_modes(self._workers, version.spec), error=error)

    def check(self) -> tuple[ProxyProblem, ...]:
        """Return why the spec would not load, without touching the proxy."""
        spec = read_spec(self._spec_path)
        running = None
        if Service(self._call).process() is not None:
            running = self._store.load(self._store.last_name())
        occupied = _occupied_ports(spec, running.spec if running else None)
        return (*self._check_file(spec), *occupied[:PROBLEMS_MAX])

    def _check_file(self, spec: ProxySpec) -> tuple[ProxyProblem, ...]:
        if not Path(spec.peer_certificate).is_file():  # Written after the commit.
            spec = replace(spec, peer_certificate="")
        with tempfile.TemporaryDirectory(dir=self._call.directory) as directory:
            site = replace(
                self._site,
                relayed_pools=f"{directory}/relayed.acl",
                leaving_addresses=f"{directory}/leaving.acl",
                server_state=f"{directory}/server-state",
            )
            _create_lists(site)
            store = VersionStore(directory, site)
            try:
                store.verify(store.build(spec), self._program(), self._remaining())
            except NotLoadableError as error:
                return error.problems
            except NotInstalled as error:
                return (ProxyProblem(text=f"HAProxy is not installed: {error}"),)
        return ()

    def _await_spec(self) -> ProxySpec:
        until = time.monotonic() + min(SPEC_WAIT, self._call.timeout / 4)
        while not Path(self._spec_path).exists() and time.monotonic() < until:
            time.sleep(0.01)
        return read_spec(self._spec_path)

    def _launch(self, version: Version, launch: Callable[[], Process]) -> Process:
        _require_free_ports(version.spec, None)
        self._write(version)
        try:
            process = launch()
        except Failed as error:
            raise Failed(self._public_reason(version, error)) from None
        self._store.keep_only(version)
        return process

    def _reload(self, version: Version, reload: Callable[[], None]) -> None:
        """Replace the running version. Raises NotLoadableError if that one remains."""
        running = self._running(version.spec) or version
        _require_free_ports(version.spec, running.spec)
        self._verify(version)
        retire_writers(self._workers, running.spec)
        health = health_state(self._workers.send(["show servers state"]), version.spec)
        self._relay_to(version.spec)
        self._write(version)
        replace_file(self._site.server_state, health)
        try:
            reload()
        except (Failed, OSError) as error:
            if self._workers.version() != version.name or running.name == version.name:
                self._relay_to(running.spec)
                raise self._remember_failure(version, error) from None
        finally:
            replace_file(self._site.server_state, EMPTY_STATE)
        self._workers.await_handover()
        log_info(f"haproxy loaded version {version.name}")

    def _running(self, wanted: ProxySpec) -> Version | None:
        """Return the version of the current worker, with the modes of `wanted`.

        None if it was deleted, because its reload ended after the action that began it.
        """
        version = self._store.load(self._workers.version())
        if version is None:
            return None
        return replace(version, spec=with_modes_of(wanted, version.spec))

    def _verify(self, version: Version) -> None:
        record = Path(self._call.file("refused"))
        key, _, rest = read_text(str(record)).partition("\n")
        since, _, reason = rest.partition("\n")
        if key == self._key(version) and time.monotonic() - float(since) < RETRY_AFTER:
            raise NotLoadableError(ProxyProblem(text=reason))
        try:
            self._store.verify(version, self._program(), self._remaining() / 2)
        except Failed as error:
            raise self._remember_failure(version, error) from None
        remove(str(record))

    def _remember_failure(self, version: Version, error: Exception) -> NotLoadableError:
        reason = self._public_reason(version, error)
        record = f"{self._key(version)}\n{time.monotonic()}\n{reason}"
        replace_file(self._call.file("refused"), record, mode=0o600)
        return NotLoadableError(ProxyProblem(text=reason))

    def _public_reason(self, version: Version, error: Exception) -> str:
        """Return HAProxy's error as role `read` may see it.

        Any of its messages may quote a raw line, so with raw lines only the YAML paths
        are returned, and the text goes to a private file.
        """
        balancer = version.spec.balancer
        scopes = [balancer.raw, *(e.raw for e in balancer.listeners)]
        if all(e == RawLines() for e in (*scopes, *(e.raw for e in balancer.pools))):
            return str(error)
        file = self._call.file("error")
        replace_file(file, f"{error}\n", mode=0o600)
        problems = error.problems if isinstance(error, NotLoadableError) else ()
        paths = ", ".join([".".join(each.path) for each in problems if each.path][:3])
        text = f"HAProxy reported an error; see {file} on {version.spec.node}"
        return f"{paths}: {text}" if paths else text

    def _key(self, version: Version) -> str:
        return f"{version.name} {Path(self._program()).stat().st_mtime_ns}"

    def _relay_to(self, spec: ProxySpec) -> None:
        """Tell all workers which pools the current one has, for when they are old."""
        pools = spec.balancer.pools
        names = {each.name for each in pools if each.protocol is ListenerProtocol.HTTP}
        if not any(
            e.protocol is ListenerProtocol.HTTP for e in spec.balancer.listeners
        ):
            names = set()
        elif self._site.account and not _is_searchable(self._call.directory):
            log_warning(
                f"HAProxy's workers cannot access {self._call.directory}; after a"
                " reload, old workers will keep sending requests to the backend"
                " servers of the old configuration"
            )
            names = set()
        self._workers.set_list(self._site.relayed_pools, names)

    def _write(self, version: Version) -> None:
        path, text = self._call.file("haproxy.cfg"), version.render().text()
        if read_text(path) != text:
            replace_file(path, text, mode=0o600)

    def _lock(self) -> ProxyLock:
        return ProxyLock(self._call, self._remaining() / 2)

    def _remaining(self) -> float:
        return self._call.remaining(reserve=min(2.0, self._call.timeout / 4))


def stop_proxy(call: Call, balancer: str, drain_timeout: float) -> None:
    """Stop the proxy, waiting only for clients of addresses that are on this node."""
    service = Service(call)
    until = time.monotonic() + min(drain_timeout, call.timeout / 2)
    with ProxyLock(call, min(5.0, call.timeout / 10), required=False):
        store = VersionStore(call.file("versions"), Site())
        with suppress(OSError):  # Nothing may prevent the stop.
            process = service.process()
            if process is not None and (last := store.load(store.last_name())):
                _drain(process, last.spec, until)
        service.stop(polite=(("TERM", 2.0),), kill_after=2.0)
        remove(call.file("relay.sock"))
        with suppress(OSError):
            if not Path(spec_path(call, balancer)).exists():  # It was deleted.
                shutil.rmtree(call.file("versions"), ignore_errors=True)


def _drain(process: Process, spec: ProxySpec, until: float) -> None:
    public = endpoints(replace(spec, peers={}))
    if not has_reachable_clients(public):
        return
    send_signal(process, "USR1")
    while process.is_alive and time.monotonic() < until:
        wait_for_exit([process], 0.1)
        if not has_reachable_clients(public):
            return


def encode_result(result: SyncResult) -> str:
    """Return the output of `sync`."""
    return _RESULT.encode(result).decode() + "\n"


def encode_problems(problems: tuple[ProxyProblem, ...]) -> str:
    """Return the output of `check`."""
    return _PROBLEMS.encode(problems).decode() + "\n"


def _require_free_ports(spec: ProxySpec, running: ProxySpec | None) -> None:
    if occupied := _occupied_ports(spec, running):
        raise NotLoadableError(ProxyProblem(text=occupied[0].text))


def _occupied_ports(spec: ProxySpec, running: ProxySpec | None) -> list[ProxyProblem]:
    """Return a problem for each port that a program other than `running` holds."""
    ours = endpoints(running) if running else {}
    paths = {e.port: (*listener_path(e), "port") for e in spec.balancer.listeners}
    return [
        ProxyProblem(
            text=f"{purpose}: another program is listening on {host(ip)}:{port}",
            path=paths.get(port, ("peers-port",)),
            occupied=(ip, port),
        )
        for (ip, port), purpose in endpoints(spec).items()
        if (ip, port) not in ours and is_occupied(ip, port)
    ]


def _create_lists(site: Site) -> None:
    """Create the files that HAProxy reads at startup, without entries."""
    replace_file(site.relayed_pools, "")
    replace_file(site.leaving_addresses, "")
    replace_file(site.server_state, EMPTY_STATE)


def _worker_account(user: str) -> tuple[int, int] | None:
    """Return the uid and gid of `user`, by default of `haproxy` or else `nobody`."""
    if user:
        account = owner(user)
        return None if account is None else account[1:]
    if os.geteuid() != 0:
        return None
    for name in ("haproxy", "nobody"):
        with suppress(KeyError):
            return pwd.getpwnam(name)[2:4]
    return 65534, 65534


def _is_searchable(directory: str) -> bool:
    path = Path(directory).resolve()
    return all(each.stat().st_mode & stat.S_IXOTH for each in (path, *path.parents))
