"""Report the builds of the members' processes, and reload them on request."""

import asyncio
import signal
import socket
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass

from clusterd.daemon.engine.base import AnyEngine
from clusterd.daemon.engine.full import Engine
from clusterd.daemon.paths import Paths
from clusterd.daemon.peers.peer_commands import DONE
from clusterd.daemon.reload.daemon import ReloadRecord
from clusterd.host.build import LOADED_BUILD, installed_build
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.net.errors import PeerUnreachableError
from clusterd.state.builds import PROCESSES, BuildsDocument, unavailable_builds
from clusterd.wire.codec import Codec, encode
from clusterd.wire.errors import DecodingError
from clusterd.wire.untrusted import decode_for_display

QUERY = b"builds"
RELOAD = b"reload "
"""Followed by process names, separated by spaces."""
QUERY_TIMEOUT = 1.0
RELOAD_TIMEOUT = 3.0
_TOO_OLD = "its daemon is too old to be reloaded by this command"


@dataclass(frozen=True, slots=True, kw_only=True)
class BuildReport:
    """The response to QUERY; see `BuildsDocument`."""

    installed: str
    running: Mapping[str, str]
    is_reloading: bool = False
    error: str = ""


_REPORT = Codec[BuildReport](BuildReport)


async def collect_builds(
    engine: AnyEngine | None, paths: Paths, nodes: Collection[str]
) -> list[BuildsDocument]:
    """Return the builds on `nodes`, or on all members if it is empty.

    A remote member, or a node outside a cluster, reports only its own.
    """
    own = _own_name(engine)
    found = []
    if not nodes or own in nodes:
        found.append(_document(own, await _report(engine, paths)))
    if isinstance(engine, Engine):
        async with asyncio.TaskGroup() as group:
            tasks = []
            for member in (*engine.peers(), *engine.state().remotes):
                if not nodes or member.name in nodes:
                    tasks.append(group.create_task(_query(engine, member)))
                    await asyncio.sleep(0)  # There may be a thousand.
        found += (each.result() for each in tasks)
    return found


async def request_reload(
    engine: AnyEngine | None, paths: Paths, node: str, processes: Sequence[str]
) -> str:
    """Have `node` begin a reload; return why it does not, or ""."""
    if not isinstance(engine, Engine) or node == engine.identity.name:
        return await _begin(engine, paths, processes)
    request = RELOAD + " ".join(processes).encode()
    try:
        response = await engine.request(NodeName(node), request, RELOAD_TIMEOUT)
    except PeerUnreachableError as error:
        return error.cause
    known = {DONE: "", b"{}": _TOO_OLD}
    return known.get(response, ascii(response[:200].decode(errors="replace"))[1:-1])


async def serve_query(engine: AnyEngine, paths: Paths) -> bytes:
    """Serve a peer's QUERY."""
    return encode(await _report(engine, paths), BuildReport)


async def serve_reload(
    engine: AnyEngine,
    paths: Paths,
    log: Callable[[Note], None],
    sender: NodeName,
    request: bytes,
) -> bytes:
    """Serve a peer's RELOAD."""
    words = request.removeprefix(RELOAD).decode(errors="replace").split()
    processes = [each for each in PROCESSES if each in words]
    if refusal := await _begin(engine, paths, processes):
        return refusal.encode()
    text = f"reloading {', '.join(processes)} at the request of {sender}"
    log(Note(name="audit", level=Level.NOTICE, text=text))
    return DONE


async def _begin(
    engine: AnyEngine | None, paths: Paths, processes: Sequence[str]
) -> str:
    report = await _report(engine, paths)
    if report.is_reloading:
        return "another reload is in progress"
    if report.installed.startswith("0.1."):
        return "version 0.1 is installed; to go back to it, send the daemon SIGHUP"
    if missing := [each for each in processes if each not in report.running]:
        return f"it has no {missing[0]}"
    record = ReloadRecord(paths.run)
    record.clear()
    if engine is not None:
        engine.helpers.error = ""
    if "daemon" in processes:
        record.write()  # At once: the signal is handled later.
        signal.raise_signal(signal.SIGHUP)
    elif engine is not None and processes:
        engine.helpers.begin(processes)
    return ""


async def _report(engine: AnyEngine | None, paths: Paths) -> BuildReport:
    installed = await asyncio.to_thread(installed_build)
    is_reloading, error = ReloadRecord(paths.run).read()
    running = {"daemon": LOADED_BUILD}
    if engine is not None and not engine.identity.is_witness:
        running |= engine.helpers.builds()
        is_reloading |= engine.helpers.is_busy
        error = error or engine.helpers.error
    return BuildReport(
        installed=installed, running=running, is_reloading=is_reloading, error=error
    )


async def _query(engine: Engine, member: Member) -> BuildsDocument:
    if member.state is not MemberState.ONLINE:
        return unavailable_builds(member.name, f"it is {member.state.value}")
    try:
        response = await engine.request(member.name, QUERY, QUERY_TIMEOUT)
        return _document(member.name, decode_for_display(_REPORT, response))
    except PeerUnreachableError as error:
        return unavailable_builds(member.name, error.cause)
    except DecodingError:
        return unavailable_builds(member.name, _TOO_OLD, old=member.version or "0.1.0")


def _document(name: str, report: BuildReport) -> BuildsDocument:
    return {
        "name": name,
        "installed": report.installed,
        "running": {k: v for k, v in report.running.items() if k in PROCESSES},
        "reloading": report.is_reloading,
        "error": report.error,
        "unavailable": "",
        "manual": False,
    }


def _own_name(engine: AnyEngine | None) -> str:
    return engine.identity.name if engine else socket.gethostname().partition(".")[0]
