"""Restart failed resources in place while this node has no quorum.

A local restart is a stop and a start with the parameters in use, and then the monitors
again. The log never sees these operations: it says that the resource runs, and the
restart makes that true again. An operation from the cluster always takes precedence.
"""

import math
from collections import deque
from collections.abc import Container
from dataclasses import dataclass, field, replace

from clusterd.executor.inputs import Begin, Recorded
from clusterd.executor.reports import logged_id
from clusterd.model.exclusive import release_of
from clusterd.model.inheritance import longest_timeout
from clusterd.model.isolation import started_without_quorum
from clusterd.model.membership import machine_boot_id
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.note import Level, Note
from clusterd.model.remote_placement import may_run_on
from clusterd.model.resource import OnFail, Primitive, Release
from clusterd.model.result import OperationResult, Outcome
from clusterd.model.status import HoldKind, Operation
from clusterd.model.stop_plan import needed_by, prerequisites
from clusterd.state.activity import is_active, is_promoted
from clusterd.state.held_resources import held_resources
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import in_maintenance, is_managed, why_stopped

FIRST_PAUSE = 1.0
LONGEST_PAUSE = 60.0
"""Seconds between two restarts of a resource; the pause doubles each time."""
STREAK_TIMEOUT = 600.0
"""Seconds without a restart after which the pause starts again at `FIRST_PAUSE`."""


@dataclass(frozen=True, slots=True)
class Restarted:
    """A resource runs again, so its queued failures must not reach the log."""

    name: ResourceName

    def is_outdated(self, result: OperationResult) -> bool:
        """Tell whether `result` is a failed monitor from before this restart."""
        is_own = history_name(result.instance) == self.name
        return is_own and result.is_failure and _is_from_monitor(result)


SupervisorOutput = Begin | Recorded | Restarted | Note


@dataclass(slots=True)
class _Resource:
    failed_monitor: str = ""
    """The logged ID of the monitor that found it failed; empty while it is healthy."""
    reported: set[str] = field(default_factory=set)
    """The IDs under which the executor reports that failure."""
    seen: deque[OperationResult] = field(default_factory=lambda: deque(maxlen=16))
    """The executor repeats a result until it is recorded, also after a newer one."""
    monitors: tuple[Operation, ...] = ()
    step: str = ""
    """The ID of the local stop or start in progress."""
    result: OperationResult | None = None
    """The result of `step`, until it is processed."""
    pause: float = 0.0
    restarted_at: float = -math.inf


class LocalSupervisor:
    """Tracks the health of this node's resources, and restarts them when allowed."""

    def __init__(self, node: NodeName, now: float) -> None:
        """`now` makes the local operation IDs differ from an earlier daemon's."""
        self._node = node
        self._stamp = f"{round(now * 1000):x}"
        self._serial = 0
        self._resources: dict[ResourceName, _Resource] = {}
        self._orphans: list[Recorded] = []
        self._due_at = math.inf
        self._has_lease = False
        self._excluded: Container[ResourceName] = ()
        self.is_idle = True
        """Nothing has failed, and no result is waiting for `poll`."""

    @property
    def failed(self) -> tuple[ResourceName, ...]:
        """The resources whose monitor has failed."""
        return tuple(name for name, e in self._resources.items() if e.failed_monitor)

    def deadline(self) -> float:
        """Return when `poll` must be called next; infinity if nothing is waiting."""
        return self._due_at

    def on_view(self, view: Replicated) -> None:
        """Record the monitors that the log has ordered, and the failures it knows."""
        known, self._resources = self._resources, {}
        for history in view.status.histories_on(self._node):
            name = history_name(history.instance)
            resource = known.get(name)
            if resource is None:
                resource = _Resource()
                if (failure := history.failure) and _is_from_monitor(failure):
                    resource.failed_monitor = failure.operation_id
                    self.is_idle = False
            # The monitors keep running between the end of a session and the next probe.
            if not history.needs_probe:
                resource.monitors = tuple(history.recurring.values())
            self._resources[name] = resource

    def observe(self, result: OperationResult) -> bool:
        """Record a result; return whether it belongs in the log."""
        resource = self._resources.get(history_name(result.instance))
        name = logged_id(result.operation_id)
        if name != result.operation_id and result.operation != "monitor":
            if resource is not None and resource.step == result.operation_id:
                resource.result = result
            self._orphans.append(Recorded(operation_id=result.operation_id))
            self.is_idle = False
            return False
        if resource is None or result.outcome in (Outcome.LOST, Outcome.CANCELLED):
            return True
        if result in resource.seen:
            return True
        resource.seen.append(result)
        if not _is_from_monitor(result):
            if result.operation in ("start", "stop"):
                resource.failed_monitor, resource.reported = "", set()
        elif result.interval and all(e.operation_id != name for e in resource.monitors):
            pass  # A monitor from before a reboot or the latest start.
        elif result.is_failure:
            resource.failed_monitor, self.is_idle = name, False
            resource.reported.add(name)
        elif resource.failed_monitor == name or _is_replaced(resource):
            resource.failed_monitor = ""
        return True

    def poll(
        self,
        view: Replicated,
        boot: str,
        now: float,
        *,
        is_alone: bool,
        has_lease: bool = False,
        excluded: Container[ResourceName] = (),
    ) -> list[SupervisorOutput]:
        """Advance the restarts in progress, and begin new ones if `is_alone`.

        Exclusive resources are restarted only with `has_lease`.
        """
        self._has_lease, self._excluded = has_lease, excluded
        outputs: list[SupervisorOutput] = [*self._orphans]
        self._orphans, self._due_at = [], math.inf
        for name, resource in self._resources.items():
            if resource.result is not None:
                outputs += self._continue(name, resource, resource.result, view, boot)
            elif is_alone and resource.failed_monitor and not resource.step:
                outputs += self._begin(name, resource, view, boot, now)
        self.is_idle = not self.failed
        return outputs

    def _begin(
        self,
        name: ResourceName,
        resource: _Resource,
        view: Replicated,
        boot: str,
        now: float,
    ) -> list[SupervisorOutput]:
        if now < resource.restarted_at + resource.pause:
            self._due_at = min(self._due_at, resource.restarted_at + resource.pause)
            return []
        stop = self._local_operation("stop", name, view, boot)
        if stop is None:
            return []
        is_streak = now - resource.restarted_at < STREAK_TIMEOUT
        doubled = min(2 * resource.pause, LONGEST_PAUSE)
        resource.pause = doubled if is_streak else FIRST_PAUSE
        resource.restarted_at, resource.step = now, stop.operation_id
        text = f"{name} failed while this node has no quorum; restarting it locally"
        return [_note(Level.WARNING, text), Begin(operation=stop)]

    def _continue(
        self,
        name: ResourceName,
        resource: _Resource,
        result: OperationResult,
        view: Replicated,
        boot: str,
    ) -> list[SupervisorOutput]:
        resource.step, resource.result = "", None
        outputs: list[SupervisorOutput] = []
        if result.is_failure:
            cause = result.reason or f"exit {result.code.value}"
            text = f"local {result.operation} of {name} failed ({cause})"
            outputs.append(_note(Level.ERROR, text))
        elif result.operation == "start":
            resource.failed_monitor = ""
            text = f"{name} was restarted locally"
            outputs += [Restarted(name), _note(Level.NOTICE, text)]
            outputs += [Recorded(operation_id=e) for e in sorted(resource.reported)]
            resource.reported = set()
        elif start := self._local_operation("start", name, view, boot):
            resource.step = start.operation_id
            return [Begin(operation=start)]
        # The stop has ended the monitors, and the executor ignores an ID that it knows.
        return outputs + [
            Begin(operation=replace(each, operation_id=self._local_id(each)))
            for each in resource.monitors
        ]

    def _local_operation(
        self, action: str, name: ResourceName, view: Replicated, boot: str
    ) -> Operation | None:
        """Return the stop or start for a restart; None if no restart is allowed."""
        history = view.status.of(self._node, name)
        member = view.member(self._node)
        if history is None or history.started is None or member is None:
            return None
        started = history.started
        is_running = history.needs_probe or (is_active(history) and not history.pending)
        primitive = restartable_primitive(view, self._node, name)
        if started.exclusive or release_of(view.configuration, name) is not None:
            # The stop of a file system would kill the resources that use it.
            is_storage = held_resources(view, self._node).get(name) is Release.FENCE
            is_storage &= name not in started_without_quorum(view.configuration)
            # The log would take the failure of any other monitor as proof of a stop.
            is_recurring = not _is_replaced(self._resources[name])
            is_known = is_recurring and not history.needs_probe
            if is_storage or not (is_known and self._has_lease):
                return None
        needed = needed_by(name, prerequisites(view.configuration))
        if (
            primitive is None
            or not is_running
            or name in self._excluded
            or not set(self.failed).isdisjoint(needed)
            or is_promoted(history)
            # After a reboot the cluster may have moved on, for example by evacuation.
            or machine_boot_id(boot) != machine_boot_id(member.boot)
        ):
            return None
        defaults = view.configuration.operation_defaults
        return replace(
            started,
            operation_id=self._local_id(started),
            operation=action,
            timeout=longest_timeout(defaults, primitive, action),
            start_delay=0.0,
            expected=0,
            meta=started.resource_meta,
        )

    def _local_id(self, operation: Operation) -> str:
        self._serial += 1
        return f"{operation.operation_id}~{self._stamp}.{self._serial}"


def restartable_primitive(
    view: Replicated, node: NodeName, name: ResourceName
) -> Primitive | None:
    """Return the primitive if the cluster would restart it."""
    configuration = view.configuration
    top, primitive = configuration.top_of(name), configuration.primitive(name)
    if top is None or primitive is None:
        return None
    is_kept_away = any(
        each.kind is HoldKind.STANDBY
        or (each.kind is HoldKind.BAN and each.resource in (name, top.name))
        for each in view.status.holds
        if each.node == node
    )
    is_wanted = (
        not is_kept_away
        and (
            not view.is_remote(node)
            or may_run_on(configuration, view.status, node, name)
        )
        and not why_stopped(top, view)
        and is_managed(top, name, view)
        and not in_maintenance(node, view)
        and all(e.on_fail in (None, OnFail.RESTART) for e in primitive.recurring())
    )
    return primitive if is_wanted else None


def _is_replaced(resource: _Resource) -> bool:
    """Tell whether the monitor that failed is none of the recurring ones."""
    return all(e.operation_id != resource.failed_monitor for e in resource.monitors)


def _is_from_monitor(result: OperationResult) -> bool:
    return result.operation == "monitor" and not result.is_probe


def _note(level: Level, text: str) -> Note:
    return Note(name="local-restart", level=level, text=text)
