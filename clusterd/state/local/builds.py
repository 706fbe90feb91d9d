"""The builds that a node's processes run, and the health check on them."""

import re
from collections.abc import Iterator, Sequence
from typing import TypedDict

from clusterd.state.documents import HealthCheckDocument
from clusterd.state.name_lists import abbreviate

PROCESSES = ("daemon", "guard", "runner")
APPLY_HINT = "clusterctl cluster upgrade apply"
OLDEST_UPGRADABLE = "0.6.0"
"""The oldest release whose processes can run beside those of this one."""
TOO_OLD_HINT = (
    f"install {OLDEST_UPGRADABLE} on every node and complete that upgrade first, or"
    " stop the whole cluster; see docs/howto/upgrade-from-old-versions.md"
)
NO_QUORUM = "it has no quorum"
"""How a member that knows no leader refuses a request, in every version."""


class BuildsDocument(TypedDict):
    """The installed build of a node, and the build that each of its processes loaded.

    `running` has the keys `daemon`, `guard` and `runner`; a witness has only a daemon.
    A value is empty while that process is not connected. `error` says why the last
    reload failed. `unavailable` says why the node could not be asked; `manual` is set
    if that is because its daemon is too old.
    """

    name: str
    installed: str
    running: dict[str, str]
    reloading: bool
    error: str
    unavailable: str
    manual: bool


def unavailable_builds(name: str, reason: str, *, old: str = "") -> BuildsDocument:
    """Return the document of a node that did not report; `old` is its old version."""
    return {
        "name": name,
        "installed": "",
        "running": {"daemon": old} if old else {},
        "reloading": False,
        "error": "",
        "unavailable": reason,
        "manual": bool(old),
    }


def stale_processes(node: BuildsDocument) -> list[str]:
    """Return the processes that are known not to run the installed build.

    A daemon reports none as installed if the directory of its own code is gone, as
    after a change of Python's minor version.
    """
    installed, running = node["installed"], {} if node["manual"] else node["running"]
    return [e for e in PROCESSES if running.get(e, "") not in ("", installed)]


def too_old_reason(nodes: Sequence[BuildsDocument]) -> str:
    """Return which nodes are too old for a rolling upgrade, or "" if none is."""
    oldest = _sort_key(OLDEST_UPGRADABLE)
    names = [
        each["name"]
        for each in nodes
        if each["manual"]
        or any(_sort_key(build) < oldest for build in each["running"].values() if build)
    ]
    if not names:
        return ""
    return (
        f"clusterd on {abbreviate(names)} is too old for a rolling upgrade, which needs"
        f" {OLDEST_UPGRADABLE} or newer"
    )


def behind_newest(nodes: Sequence[BuildsDocument]) -> tuple[str, list[str]]:
    """Return the newest installed build, and the nodes that have another one."""
    installed = {e["name"]: e["installed"] for e in nodes if e["installed"]}
    newest = max(installed.values(), key=_sort_key, default="")
    return newest, [name for name, build in installed.items() if build != newest]


def _sort_key(build: str) -> tuple[list[int], str]:
    return [
        int(each) for each in re.findall(r"\d{1,18}", build.partition("+")[0])
    ], build


def build_checks(nodes: Sequence[BuildsDocument]) -> list[HealthCheckDocument]:
    """Return the findings of `cluster health`; nodes with the same one are merged."""
    ok = "every process runs the installed build"
    return [
        {"check": "builds", "verdict": "warning", "text": text, "next": hint}
        for text, hint in _findings(nodes)
    ] or [{"check": "builds", "verdict": "ok", "text": ok, "next": ""}]


def _findings(nodes: Sequence[BuildsDocument]) -> Iterator[tuple[str, str]]:
    if reason := too_old_reason(nodes):
        yield reason, TOO_OLD_HINT
        return
    stale: dict[str, list[str]] = {}
    for each in nodes:
        if processes := ", ".join(stale_processes(each)):
            stale.setdefault(processes, []).append(each["name"])
    for processes, names in stale.items():
        text = f"not running the installed build on {abbreviate(names)}: {processes}"
        yield text, APPLY_HINT
    newest, others = behind_newest(nodes)
    if others:
        text = f"build {newest} is not installed on {abbreviate(others)}"
        yield text, f"install it there, then: {APPLY_HINT}"
