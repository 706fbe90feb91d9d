"""Find what a keepalived import needs outside its files: includes and the cluster."""

import glob
import re
import socket
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, cast

from clusterd.api.client import ApiError, NoDaemonError
from clusterd.api.protocol import TIMEOUT
from clusterd.cli.session import HEALTH_TIMEOUT, Session, now_wall
from clusterd.config.keepalived.hosts import ImportEnvironment
from clusterd.config.keepalived.source import CHARACTERS_MAX
from clusterd.model.format_changes import AGENT_FEATURES_FORMAT
from clusterd.net.addresses import hosts_of
from clusterd.netlink.route import RouteSocket, format_ip
from clusterd.state.formats import can_read

if TYPE_CHECKING:
    from clusterd.api.responses import UpgradeAnswer
    from clusterd.state.documents import StatusDocument

_USUAL_DIRECTORY = re.compile(r"(/usr/local)?/etc/keepalived/")
_ALTERNATIVES = re.compile(r"\{([^{}]*)\}")
_PATTERNS_MAX = 100


def find_includes(pattern: str, includer: str) -> list[tuple[str, bytes]]:
    """Return the readable files that an `include` or script names, with contents.

    In a copy of another host's directory, `/etc/keepalived` means that copy.
    """
    directory = Path(includer).parent
    places = [(directory, pattern)]
    if found := _USUAL_DIRECTORY.match(pattern):
        copies = (directory, directory.parent)
        places[:0] = [(each, pattern[found.end() :]) for each in copies]
    for base, relative in places:
        paths = {
            base / name
            for each in _expand_braces(relative)
            for name in glob.glob(each, root_dir=base)  # noqa: PTH207  # May be absolute.
        }
        if files := [
            (str(e), data) for e in sorted(paths) if (data := _read(e)) is not None
        ]:
            return files
    return []


def _expand_braces(pattern: str) -> list[str]:
    done, pending = [], [pattern]
    for _ in range(_PATTERNS_MAX):
        if not pending:
            break
        text = pending.pop()
        if found := _ALTERNATIVES.search(text):
            head, tail = text[: found.start()], text[found.end() :]
            pending += (head + each + tail for each in found[1].split(","))
        else:
            done.append(text)
    return done


def _read(path: Path) -> bytes | None:
    try:
        if not path.is_file():
            return None
        with path.open("rb") as file:
            return file.read(CHARACTERS_MAX + 1)
    except OSError:
        return None


def find_import_environment(session: Session, *, is_offline: bool) -> ImportEnvironment:
    """Ask the cluster for its members, if there is one."""
    hostname = socket.gethostname().partition(".")[0]
    alone = ImportEnvironment(
        local_name=hostname, local_addresses=_local_addresses(), now_wall=now_wall()
    )
    if is_offline:
        return alone
    try:
        response = session.client(0).request("status", None, session.timeout or TIMEOUT)
    except ApiError as error:
        if session.context or not isinstance(error, NoDaemonError):
            session.inform(f"the cluster's members are not known: {error.fault.text}")
        return alone
    status = cast("StatusDocument", response)
    nodes = [each for each in status["nodes"] if not each.get("remote")]
    members = {
        e["name"]: hosts_of(e["address"]) for e in nodes if e["state"] != "witness"
    }
    return replace(
        alone,
        local_name=status["node"],
        members=members,
        size=len(nodes),
        has_route_agent=_has_route_agent(session),
    )


def _has_route_agent(session: Session) -> bool:
    """Tell whether every node of the cluster has the agent `clusterd:Route`."""
    try:
        response = session.query("upgrade", {}, HEALTH_TIMEOUT)
    except ApiError:  # `config apply` checks it too.
        return True
    upgrade = cast("UpgradeAnswer", response)
    return upgrade["finalized"] and can_read(upgrade["version"], AGENT_FEATURES_FORMAT)


def _local_addresses() -> frozenset[str]:
    try:
        with closing(RouteSocket()) as kernel:
            found = (
                *kernel.addresses(socket.AF_INET),
                *kernel.addresses(socket.AF_INET6),
            )
    except OSError:  # They only refine an assumption.
        return frozenset()
    return frozenset(format_ip(each.ip) for each in found)
