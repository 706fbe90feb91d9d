"""The order and the health gate of `clusterctl cluster upgrade apply`.

Nothing is stored. Each run reads which processes are not on the installed build, so a
run that halted or was interrupted is simply repeated.
"""

import time
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Json
from clusterd.cli.errors import api_error
from clusterd.cli.reloading import POLL_INTERVAL, fetch_builds
from clusterd.cli.session import Session
from clusterd.cli.waiting import WaitResult, wait_goal, wait_settled
from clusterd.safety.timing import parse_timing
from clusterd.state.documents import StatusDocument
from clusterd.state.local.builds import (
    TOO_OLD_HINT,
    BuildsDocument,
    stale_processes,
    too_old_reason,
)
from clusterd.state.name_lists import abbreviate

GATE_TIMEOUT = 60.0
"""Default seconds that the cluster has to pass the health gate."""
_DISRUPTIONS = ("started", "stopped", "promoted", "demoted", "failed", "node-")
"""Prefixes of the event kinds that a reload must not cause."""


class Step(NamedTuple):
    """Nodes on which the same processes are replaced at the same time."""

    nodes: list[str]
    processes: list[str]

    def __str__(self) -> str:
        return f"{abbreviate(self.nodes)}: {', '.join(self.processes)}"


def warn_of_short_lease(session: Session, status: StatusDocument) -> None:
    """Warn if the pause in a reloaded daemon's heartbeats can cause a failover."""
    if status["timing"] and parse_timing(status["timing"]).is_strict:
        session.inform(
            f"warning: with the timing `{status['timing']}`, a reload can outlast the"
            " lease and cause a failover; first run: clusterctl cluster timing default"
            " --wait"
        )


def plan_steps(
    builds: Sequence[BuildsDocument],
    status: StatusDocument,
    batch: int,
    *,
    is_first: bool = True,
) -> list[Step]:
    """Return the full members one by one, batches of remote members, the coordinator.

    With `is_first`, no node has tried the build yet, so the first step has one node.
    """
    remotes = {each["name"] for each in status["nodes"] if each.get("remote")}
    steps: list[Step] = []
    last: list[Step] = []
    batches: dict[tuple[str, ...], list[str]] = {}
    for each in sorted(builds, key=lambda node: node["name"]):
        name, processes = each["name"], stale_processes(each)
        if not processes:
            continue
        if name == status["coordinator"]:
            last.append(Step([name], processes))
        elif name in remotes:
            batches.setdefault(tuple(processes), []).append(name)
        else:
            steps.append(Step([name], processes))
    for key, names in batches.items():
        while names:
            size = 1 if is_first and not steps else batch
            steps.append(Step(names[:size], [*key]))
            del names[:size]
    return steps + last


def require_ready(
    builds: Sequence[BuildsDocument], status: StatusDocument, *, checks_health: bool
) -> None:
    """Raise ApiError if the upgrade must not begin."""
    if "full_members" in status:
        text = "a remote member cannot upgrade the cluster"
        raise api_error("E-REMOTE", text, "run the command on a full member")
    if not status["quorum"]["has"]:
        text = "the cluster has no quorum; nothing was changed"
        raise api_error("E-NO-QUORUM", text, "clusterctl status", Exit.NOT_SAFE)
    if checks_health and (problem := next(_unfit(builds, status), "")):
        hint = "repair that first; to upgrade anyway, add --override health"
        text = f"{problem}; nothing was changed"
        raise api_error("E-NOT-SAFE", text, hint, Exit.NOT_SAFE)


def require_upgradable(builds: Sequence[BuildsDocument]) -> None:
    """Raise ApiError if a process is too old to run beside those of this version."""
    if reason := too_old_reason(builds):
        text = f"{reason}; nothing was changed"
        raise api_error("E-VERSIONS", text, TOO_OLD_HINT, Exit.NOT_SAFE)


def _unfit(builds: Sequence[BuildsDocument], status: StatusDocument) -> Iterator[str]:
    full = [each for each in status["nodes"] if not each.get("remote")]
    unavailable = {each["name"]: each["unavailable"] for each in builds}
    for each in full:
        if each["member_state"] != "online":
            yield f"{each['name']} is {each['member_state']}"
        elif reason := unavailable.get(each["name"]):
            yield f"{each['name']} does not respond: {reason}"
    if status["health"] == "FAILED":
        errors = (e["text"] for e in status["problems"] if e["severity"] == "error")
        yield f"the cluster's status is FAILED: {next(errors, 'see its problems')}"


def wait_idle(session: Session, since_index: int, seconds: float) -> WaitResult:
    """Wait until the cluster has settled, also if the daemon cannot compute a plan.

    A daemon's own wait plans in a request worker. It gets none from a planner that has
    started since the package was replaced, so its status must do. Raises ApiError.
    """
    if not _is_old_and_without_workers(session):
        return wait_settled(session, since_index, seconds)
    deadline = time.monotonic() + seconds
    while True:
        status = session.status()
        if status["quorum"]["has"] and status["activity"] == "stable":
            break
        if time.monotonic() > deadline:
            text = f"the cluster did not become stable within {seconds:g} s"
            raise api_error("E-TIMEOUT", text, "clusterctl status", Exit.TIMEOUT)
        time.sleep(5 * POLL_INTERVAL)
    # This goal is already reached, and only fetches the events.
    own = next(each for each in status["nodes"] if each["name"] == status["node"])
    goal: dict[str, Json] = {"node": own["name"], "state": own["state"]}
    return wait_goal(session, {**goal, "since_index": since_index}, seconds)


def _is_old_and_without_workers(session: Session) -> bool:
    """Tell whether the daemon that is asked awaits its reload, and gets no worker.

    One that has been reloaded and still gets none must halt the upgrade.
    """
    try:
        if any("daemon" in stale_processes(e) for e in fetch_builds(session, None)):
            session.query("plan")
    except ApiError as error:
        return error.fault.code == "E-WORKER"
    return False


def pass_gate(
    session: Session, step: Step, before: StatusDocument, seconds: float
) -> StatusDocument:
    """Wait until the cluster is as healthy as `before`; return its status.

    Raises ApiError if it is not, or if anything was restarted on the step's nodes.
    """
    deadline = time.monotonic() + seconds
    waited = wait_idle(session, before["index"], seconds)
    for each in waited.events:
        if each["node"] in step.nodes and each["kind"].startswith(_DISRUPTIONS):
            raise _gate_error(step, each["text"])
    while True:
        status = session.status()
        problems = (*_regressions(before, status), *_silent(session, step))
        if not problems:
            return status
        if time.monotonic() > deadline:
            raise _gate_error(step, problems[0])
        time.sleep(5 * POLL_INTERVAL)


def _gate_error(step: Step, problem: str) -> ApiError:
    text = (
        f"health check failed after the reload of {abbreviate(step.nodes)}: {problem}"
    )
    return api_error("E-RELOAD", text, "clusterctl status; clusterctl history")


def _regressions(before: StatusDocument, now: StatusDocument) -> Iterator[str]:
    if not now["quorum"]["has"] or now["coordinator"] is None:
        yield "the cluster has no coordinator"
    online = {e["name"] for e in before["nodes"] if e["member_state"] == "online"}
    for node in now["nodes"]:
        if node["name"] in online and node["member_state"] != "online":
            yield f"{node['name']} is {node['member_state']}"
    running = {each["name"]: each["running"] for each in before["resources"]}
    for each in now["resources"]:
        had = running.get(each["name"], 0)
        if each["running"] < min(had, each["expected"]):
            yield f"{each['name']} has {each['running']} of {had} instances running"
    known = {e["what"] for e in before["problems"] if e["severity"] == "error"}
    for problem in now["problems"]:
        if problem["severity"] == "error" and problem["what"] not in known:
            yield problem["text"]


def _silent(session: Session, step: Step) -> Iterator[str]:
    for each in fetch_builds(session, step.nodes):
        if each["unavailable"]:
            yield f"{each['name']} does not respond: {each['unavailable']}"
        for process, build in each["running"].items():
            if not build:
                yield f"the {process} on {each['name']} is not running"
