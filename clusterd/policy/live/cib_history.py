"""Convert operation histories to the status section of a CIB.

Entries record what happened; the scheduler interprets them. Three cases need
translation. A lost result produces no entry, so the resource is probed again. An active
recurring operation counts as successful until its first result. An operation in
progress becomes a pending entry.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from clusterd.model.activity import may_be_active
from clusterd.model.agent import RELOAD, AgentName
from clusterd.model.cib import HistoryOp, HistoryResource, RecordedDigest
from clusterd.model.names import ResourceName, history_name
from clusterd.model.resource import Primitive, Role
from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import NodeHistory, Operation, monitor_key
from clusterd.policy.history.record import AFTER_KILL, OPERATION_ID
from clusterd.policy.live.notation import milliseconds

CHANGED = "changed"
"""A digest that matches no configuration."""
_STATUS = {
    Outcome.PENDING: "-1",
    Outcome.DONE: "0",
    Outcome.TIMEOUT: "2",
    Outcome.ERROR: "4",
}
_HARD_ERRORS = frozenset(
    {
        ExitCode.BAD_ARGUMENTS,
        ExitCode.UNIMPLEMENTED,
        ExitCode.NO_PERMISSION,
        ExitCode.NOT_INSTALLED,
        ExitCode.NOT_CONFIGURED,
    }
)
"""Exit codes that are kept even if the agent could not be executed."""
_READ_ONLY = ("monitor", "notify")
_UUID = "clusterd"
_CHANGES = ("start", "promote", "migrate_from")
"""The only pending operations that the scheduler treats as active (HIS-54)."""


def history_resource(
    history: NodeHistory, primitive: Primitive | None
) -> HistoryResource:
    """Return the CIB history of a primitive; `primitive` is None if it was removed.

    Raises ValueError if it was removed and no operation was recorded.
    """
    name = history_name(history.instance)
    agent = primitive.agent if primitive is not None else recorded_agent(history)
    return HistoryResource(
        # Each removed clone instance has a role and failures of its own.
        id=name if primitive is not None else history.instance,
        attributes={
            "class": agent.pacemaker_class,
            "provider": agent.provider,
            "type": agent.type,
        },
        operations=tuple(
            _HistoryWriter(name=name, primitive=primitive).entries(history)
        ),
    )


def recorded_agent(history: NodeHistory) -> AgentName:
    """Return the agent that started a removed resource. Raises ValueError."""
    dispatched = recorded_operation(history)
    if dispatched is None:
        raise ValueError(
            "the operation history does not record the agent of removed resource"
            f" {history.instance}"
        )
    return AgentName.parse(dispatched.agent)


def recorded_operation(history: NodeHistory) -> Operation | None:
    """Return an operation that has the agent and parameters in use, or None."""
    known = [history.recurring[key] for key in sorted(history.recurring)]
    started = () if history.started is None else (history.started,)
    operations = (*started, *known, *history.pending)
    return next((each for each in operations if each.agent), None)


def results_in_order(history: NodeHistory) -> Iterator[tuple[str, OperationResult]]:
    """Yield each relevant result once, oldest first, with its entry name.

    The order is: an older failure, the last start, the last change, the monitors, and
    the current failure. A failure comes before the demote that began its recovery.
    """
    monitors = [history.monitors[key] for key in sorted(history.monitors)]
    recent = [history.last, *monitors]
    older, start = history.last_failure, history.last_start
    if older is not None and older not in recent and older != history.failure:
        yield "last_failure_0", older
    if start in recent or start == history.failure:
        start = None
    # Without a start, only entries after a demotion are checked for changes (HIS-102).
    is_late = start is not None and start.is_probe and _is_demoted(history)
    recovering = _failure_before_demote(history)
    is_late = is_late and recovering is None
    if start is not None and not is_late:
        yield "last_start_0", start
    if recovering is not None:
        yield "last_failure_0", recovering
    if history.last is not None:
        yield "last_failure_0" if history.last == older else "last_0", history.last
    if start is not None and is_late:
        yield "last_start_0", replace(start, code=ExitCode.SUCCESS)
    for each in monitors:
        yield f"{each.operation}_{milliseconds(each.interval)}", each
    if history.failure is not None and history.failure not in recent and not recovering:
        yield "last_failure_0", history.failure


def _failure_before_demote(history: NodeHistory) -> OperationResult | None:
    """Return the failure whose recovery still needs a stop, in a form that gets one."""
    failure = history.failure
    if failure is None or failure.operation_id != history.demoted_for:
        return None
    if not history.demoted_for or not _is_demoted(history):
        return None
    # The scheduler would take the result of an event for a state that a probe found.
    code = failure.code if failure.code in _HARD_ERRORS else ExitCode.GENERIC_ERROR
    # Without a time, it does not expire (HIS-44).
    return replace(failure, code=code, finished_wall=-1.0)


def _is_demoted(history: NodeHistory) -> bool:
    last = history.last
    return last is not None and last.operation == "demote" and not last.is_failure


@dataclass(slots=True, kw_only=True)
class _HistoryWriter:
    """Writes the entries of one node's history of one primitive."""

    name: ResourceName
    primitive: Primitive | None
    calls: int = 0

    def entries(self, history: NodeHistory) -> Iterator[HistoryOp]:
        if self.primitive is None and history.needs_probe:
            # A removed resource cannot be probed, so assume it runs and stop it.
            dispatched = recorded_operation(history)
            assert dispatched is not None, "checked by `history_resource`"
            yield self._assumed_start(history, dispatched)
            return
        if _is_state_known(history):
            for identity, result in results_in_order(history):
                yield from self._result(identity, history, result)
        yield from self._pending(history)

    def _result(
        self, identity: str, history: NodeHistory, result: OperationResult
    ) -> Iterator[HistoryOp]:
        if result.interval:
            result = self._in_force(history, result)
        if result.operation == RELOAD:  # Only a failed reload has an entry.
            result = replace(result, operation="monitor")
        if result.outcome in (Outcome.PENDING, Outcome.CANCELLED, Outcome.LOST):
            return
        details = {
            "rc-code": str(_code(result)),
            "op-status": _STATUS[result.outcome],
            "last-rc-change": str(int(result.finished_wall)),
        }
        if result.operation != "monitor":
            details[OPERATION_ID] = result.operation_id
        elif result.after_kill:
            details[AFTER_KILL] = "true"
        yield self._entry(identity, result, details)
        if identity.startswith("last_failure") or result != history.last_failure:
            return
        # Record the failure separately as well: it outlives the operation (HIS-45).
        yield from self._result("last_failure_0", history, result)

    def _in_force(
        self, history: NodeHistory, result: OperationResult
    ) -> OperationResult:
        """Replace a recurring operation's pending result with the expected one."""
        if result.outcome is not Outcome.PENDING:
            return result
        key = monitor_key(result.operation, result.interval)
        dispatched = history.recurring.get(key)
        expected = (
            ExitCode.SUCCESS if dispatched is None else ExitCode(dispatched.expected)
        )
        if self._monitors_stopped_role(result):
            expected = ExitCode.NOT_RUNNING
        return OperationResult(
            operation_id=result.operation_id,
            node=history.node,
            instance=history.instance,
            operation=result.operation,
            interval=result.interval,
            code=expected,
            expected=expected,
            digest=result.digest,
        )

    def _monitors_stopped_role(self, result: OperationResult) -> bool:
        if self.primitive is None:
            return False
        spec = self.primitive.spec_of(result.operation, result.interval)
        return spec is not None and spec.role is Role.STOPPED

    def _pending(self, history: NodeHistory) -> Iterator[HistoryOp]:
        """Yield the entries of the pending changes."""
        changes = [each for each in history.pending if each.operation not in _READ_ONLY]
        if changes and not _may_have_started(history, changes):
            yield self._assumed_start(history, changes[0])
        has_left = history.last is not None and history.last.operation == "migrate_to"
        for number, dispatched in enumerate(changes):
            if has_left and dispatched.operation == "stop":
                continue  # The resource would count as active twice (HIS-117).
            result = _synthetic_result(
                history, dispatched, ExitCode(dispatched.expected)
            )
            details = {"rc-code": "193", "op-status": _STATUS[Outcome.PENDING]}
            yield self._entry(f"pending_{number}", result, details)

    def _assumed_start(self, history: NodeHistory, dispatched: Operation) -> HistoryOp:
        """Return a synthetic start entry for a resource that may be active."""
        result = _synthetic_result(
            history, dispatched, ExitCode.SUCCESS, operation="start"
        )
        details = {"rc-code": "0", "op-status": "0"}
        return self._entry("assumed_start_0", result, details)

    def _entry(
        self, identity: str, result: OperationResult, details: dict[str, str]
    ) -> HistoryOp:
        interval = milliseconds(result.interval)
        key = f"{self.name}_{result.operation}_{interval}"
        self.calls += 1
        recorded = None
        if (primitive := self.primitive) is None:
            details = {**details, "op-digest": CHANGED}
        else:
            recorded = RecordedDigest(
                value=result.digest,
                agent=primitive.agent,
                reloadable=primitive.reloadable,
            )
        return HistoryOp(
            recorded=recorded,
            attributes={
                "id": f"{self.name}_{identity}",
                "operation": result.operation,
                "operation_key": key,
                "interval": str(interval),
                "call-id": str(self.calls),
                "transition-key": f"0:0:{result.expected.value}:{_UUID}",
                "on_node": result.node,
                **_migration_nodes(result),
                **details,
            },
        )


def _migration_nodes(result: OperationResult) -> dict[str, str]:
    """Return the source and target of a live migration (HIS-115)."""
    if not result.peer:
        return {}
    here, there = "source", "target"
    if result.operation == "migrate_from":
        here, there = there, here
    return {f"migrate_{here}": result.node, f"migrate_{there}": result.peer}


def _is_state_known(history: NodeHistory) -> bool:
    """Tell whether there is a last result that was not lost.

    A recurring monitor from a plan made before the history was reset does not replace
    the probe.
    """
    return history.last is not None and history.last.outcome is not Outcome.LOST


def _may_have_started(history: NodeHistory, changes: list[Operation]) -> bool:
    starting = any(each.operation in _CHANGES for each in changes)
    known = _is_state_known(history)
    return starting or (known and may_be_active(replace(history, pending=())))


def _synthetic_result(
    history: NodeHistory,
    dispatched: Operation,
    expected: ExitCode,
    *,
    operation: str = "",
) -> OperationResult:
    return OperationResult(
        operation_id=dispatched.operation_id,
        node=history.node,
        instance=history.instance,
        operation=operation or dispatched.operation,
        expected=expected,
        peer="" if operation else dispatched.peer,
    )


def _code(result: OperationResult) -> int:
    """Return the effective exit code; a generic error without an exit (HIS-51)."""
    if result.outcome is Outcome.DONE or (
        result.outcome is Outcome.ERROR and result.code in _HARD_ERRORS
    ):
        return result.code.value
    return ExitCode.GENERIC_ERROR.value
