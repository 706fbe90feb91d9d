"""Decide whether SIGKILL, the agent's stop or only fencing can end a running resource.

The first rule that applies gives the class:

- `fence`: it has a block device open, its start mounted a file system, or it has no
  processes and names a mount point or block device;
- `stop`: its start left something else that killing does not undo;
- `process`: it has processes that the guard will kill;
- `kernel`: the guard holds an address for it;
- `stop`: nothing was found that the host can enforce.
"""

import socket
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path

from clusterd.host.agent_addresses import third_party_address_record
from clusterd.host.cgroups import cgroup_members
from clusterd.host.guard_protocol import encode, parse_object
from clusterd.host.process import file_name
from clusterd.host.process_tracking import TimerSlacks
from clusterd.host.runner_protocol import Exited, Run
from clusterd.host.unit_files import uses_systemctl
from clusterd.host.units import unit_of
from clusterd.runner.evidence import storage
from clusterd.runner.evidence.changes import Snapshot, changes_since, take_snapshot
from clusterd.runner.evidence.claims import claimed_names, mentions_address, unit_facts
from clusterd.runner.evidence.processes import (
    AdoptionError,
    Process,
    ProcessFinder,
    last_pid,
    lasting,
    pids_since,
)
from clusterd.runner.evidence.store import (
    FENCE,
    KERNEL,
    PROCESS,
    STOP,
    Evidence,
    EvidenceStore,
)
from clusterd.runner.loop import Loop
from clusterd.runner.settings import Settings
from clusterd.runner.watch import read_pids

SETTLE_TIME = 0.25
"""Seconds to watch processes that a start left in the agent's process group. They may
be a daemon started with `&`, or stragglers that are about to exit."""

_POLL_INTERVAL = 0.01
_GUARD_TIMEOUT = 0.5
_MAX_GUARD_REPLY = 1 << 20
"""Bytes. Older guards list the addresses of all resources."""
_MAX_DETAIL = 200

_RUNNING = {
    "start": (0, 190),
    "migrate_from": (0, 190),
    "monitor": (0, 8, 190, 191),
    "status": (0,),
}
_STOPPED = {"stop": (0,), "migrate_to": (0,), "monitor": (7,), "status": (1, 2, 3)}
"""Exit codes by action: OCF for `monitor`, LSB for `status`."""


@dataclass(slots=True)
class _Inspection:
    """The state of the host when a run began, and the starts that overlap it."""

    request: Run
    first_pid: int = 0
    watch_stamp: tuple[int, int] | None = None
    snapshot: Snapshot | None = None
    overlapping: list[Run] = field(default_factory=list)
    error: OSError | None = None
    agent_group: int = 0
    settle_until: float = 0.0

    @property
    def is_start(self) -> bool:
        return self.request.argv[-1] == "start"


class Inspector:
    """Adds release evidence to the results of runs that ask for it."""

    def __init__(
        self, loop: Loop, settings: Settings, timer_slacks: TimerSlacks
    ) -> None:
        self._loop = loop
        self._settings = settings
        self._finder = ProcessFinder(settings.cgroup, timer_slacks)
        self._store = EvidenceStore(settings.directory / "evidence")
        self._inspections: dict[str, _Inspection] = {}
        self._starts: dict[str, Run] = {}
        """All starts under way, also of resources that are not inspected."""

    def begin(self, request: Run) -> None:
        """Record the state of the host just before the agent is spawned."""
        if request.argv[-1] == "start":
            for other in self._inspections.values():
                other.overlapping.append(request)
            self._starts[request.run] = request
        if not request.inspect:
            return
        inspection = self._inspections[request.run] = _Inspection(request)
        inspection.overlapping += (e for e in self._starts.values() if e is not request)
        if _is_address_agent(request):
            return
        try:
            inspection.first_pid = last_pid()
            inspection.watch_stamp = _stamp(self._watch_file(request))
            if inspection.is_start:
                inspection.snapshot = take_snapshot()
        except OSError as error:
            inspection.error = error

    def finish(
        self, request: Run, result: Exited, group: int, report: Callable[[Exited], None]
    ) -> None:
        """Call `report` with the result and its evidence, within `SETTLE_TIME`.

        `group` is the process group of the agent that has just answered.
        """
        action = request.argv[-1]
        if result.status in _STOPPED.get(action, ()):
            self._store.forget(request.instance)
        if self._starts.pop(request.run, None) is not None:
            self._finder.invalidate()
        inspection = self._inspections.get(request.run)
        if inspection is None or result.status not in _RUNNING.get(action, ()):
            self._inspections.pop(request.run, None)
            report(result)
            return
        inspection.agent_group = group
        inspection.settle_until = time.monotonic() + SETTLE_TIME
        self._conclude(inspection, result, report)

    def _conclude(
        self, inspection: _Inspection, result: Exited, report: Callable[[Exited], None]
    ) -> None:
        try:
            evidence = self._classify(inspection)
        except OSError as error:
            evidence = Evidence(STOP, f"inspection failed: {error.strerror}")
        if evidence is None:
            again = partial(self._conclude, inspection, result, report)
            self._loop.after(_POLL_INTERVAL, again)
            return
        request = inspection.request
        del self._inspections[request.run]
        detail = "".join(c if c.isprintable() else "?" for c in evidence.detail)
        evidence = replace(evidence, detail=detail[:_MAX_DETAIL])
        evidence = self._store.merge(request.instance, evidence)
        report(
            replace(result, evidence=evidence.release, evidence_detail=evidence.detail)
        )

    def _classify(self, inspection: _Inspection) -> Evidence | None:
        """Return the evidence; None if it is too early to tell. Raises OSError."""
        request = inspection.request
        if inspection.error is not None:
            raise inspection.error
        if _is_address_agent(request):
            unheld = Evidence(
                STOP,
                "the IP address is not removed automatically on quorum loss, so the"
                " agent must remove it",
            )
            return self._held_address(request) or unheld
        found = self._find_processes(inspection)
        if found is None:
            return None
        pids, by_processes = found
        if device := storage.open_block_device(pids):
            return Evidence(FENCE, device)
        change = _attributed_change(inspection)
        if change is not None and change.release == FENCE:
            return change
        if not pids and (named := storage.named_storage(claimed_names(request))):
            return Evidence(FENCE, named)
        return (
            change
            or by_processes
            or self._held_address(request)
            or Evidence(
                STOP,
                "the resource has no process to kill and no IP address that is"
                " removed automatically on quorum loss, so its agent must stop it",
            )
        )

    def _find_processes(
        self, inspection: _Inspection
    ) -> tuple[list[int], Evidence | None] | None:
        """Return the resource's pids and what they imply; None if too early to tell."""
        request = inspection.request
        if facts := unit_facts(request):
            if not facts.has_processes:
                return [], Evidence(
                    STOP,
                    f"unit {facts.name} cannot be stopped by killing processes, so"
                    " systemd must stop it",
                )
            members = [pid for each in facts.cgroups for pid in cgroup_members(each)]
            return members, Evidence(PROCESS, f"unit {facts.name}")
        pids = self._finder.in_cgroup(request.instance)
        reported = self._reported(inspection)
        try:
            for process in reported:
                if process.pid not in pids:
                    pids |= self._finder.adopt(request.instance, process.pid)
        except AdoptionError as error:
            detail = f"{error}, so the agent must stop the resource"
            return [*pids, *(each.pid for each in reported)], Evidence(STOP, detail)
        processes = self._own_processes(inspection, pids, search=not reported)
        if not processes and not reported:
            unit = unit_of(request.argv, request.environment)
            return [], Evidence(
                STOP,
                f"{unit} has no process to kill, so the agent must stop the resource",
            ) if unit else None
        is_settled = (
            reported
            or any(each.group != inspection.agent_group for each in processes)
            or time.monotonic() >= inspection.settle_until
        )
        if not is_settled:
            return None
        pids = {each.pid for each in (*reported, *processes)}
        main = (reported or processes)[0]
        others = f" and {len(pids) - 1} more" if len(pids) > 1 else ""
        detail = f"process {main.pid} ({main.command}){others}"
        return sorted(pids), Evidence(PROCESS, detail)

    def _own_processes(
        self, inspection: _Inspection, known: set[int], *, search: bool
    ) -> list[Process]:
        """Return the lasting processes among `known` and those the run accounts for.

        With `search`, fall back on a scan for processes that are older than the run.
        """
        instance, finder = inspection.request.instance, self._finder
        new = pids_since(inspection.first_pid)
        if not inspection.is_start:
            # What a probe leaves behind is not the service that it found.
            processes = lasting(known.difference(new))
            if not processes and search:
                processes = lasting(finder.anywhere(instance).difference(new))
            return processes
        processes = lasting(known | finder.among(instance, new))
        if not processes:  # A daemon may have forked and exited while we looked.
            newer = set(pids_since(inspection.first_pid)).difference(new)
            processes = lasting(finder.among(instance, newer))
        if not processes and search and instance in self._store:
            processes = lasting(finder.anywhere(instance))  # It was already running.
        return processes

    def _reported(self, inspection: _Inspection) -> list[Process]:
        """Return the processes that this run wrote to CLUSTERD_WATCH.

        The pids in an older file may have been reused by unrelated processes.
        """
        file = self._watch_file(inspection.request)
        is_fresh = _stamp(file) != inspection.watch_stamp
        return lasting(read_pids(file)) if is_fresh else []

    def _watch_file(self, request: Run) -> Path:
        return self._settings.watch / file_name(request.instance)

    def _held_address(self, request: Run) -> Evidence | None:
        """Return `kernel` evidence if the guard holds an address for the instance."""
        if self._settings.guard is None or not mentions_address(request):
            return None
        try:
            with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as guard:
                guard.settimeout(_GUARD_TIMEOUT)
                guard.connect(str(self._settings.guard))
                guard.send(encode({"verb": "status", "resource": request.instance}))
                held = parse_object(guard.recv(_MAX_GUARD_REPLY)).get("held")
        except (OSError, ValueError):
            return Evidence(
                STOP,
                "automatic removal of the IP address on quorum loss is not confirmed,"
                " so the agent must remove it",
            )
        for each in held if isinstance(held, list) else ():
            if each["resource"] == request.instance:
                return Evidence(KERNEL, f"{each['address']} on {each['nic']}")
        return None


def _is_address_agent(request: Run) -> bool:
    """Return whether the agent is known to add an address and do nothing else.

    Its background processes announce the address, and it is never the cause of an
    overlapping start's mount.
    """
    environment = request.environment
    agent = tuple(map(environment.get, ("OCF_RESOURCE_PROVIDER", "OCF_RESOURCE_TYPE")))
    return agent == ("clusterd", "VIP") or bool(third_party_address_record(environment))


def _attributed_change(inspection: _Inspection) -> Evidence | None:
    """Return the most serious change during a start that the start may have made.

    A change belongs to the overlapping starts that name it, or else to all of them.
    A service that nobody names belongs only to the agents that use `systemctl`.
    """
    if inspection.snapshot is None:
        return None
    changes = list(changes_since(inspection.snapshot))
    if not changes:
        return None
    own = claimed_names(inspection.request)
    others = set[str]().union(*map(claimed_names, inspection.overlapping))
    address_starts = filter(_is_address_agent, inspection.overlapping)
    own = own.difference(*map(claimed_names, address_starts))  # It only binds to those.
    starts_units = uses_systemctl(Path(inspection.request.argv[0]))
    for change in changes:
        is_suspect = starts_units or not change.needs_claim
        is_unclaimed = is_suspect and change.names.isdisjoint(others)
        if is_unclaimed or not change.names.isdisjoint(own):
            return change.evidence
    return None


def _stamp(file: Path) -> tuple[int, int] | None:
    try:
        status = file.stat()
    except FileNotFoundError:
        return None
    return status.st_ino, status.st_mtime_ns
