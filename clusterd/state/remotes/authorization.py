"""Authorize the commands of a remote member, which may report only about itself.

The voter that receives a command runs this check, and proposes the returned copy: with
the author set, the text bounded, and no field that the sender could choose freely.
"""

import math

from clusterd.model.attribute import NAME_MAX, AttributeChange, AttributeKind
from clusterd.model.format_changes import (
    OBSERVED_STOPS_FORMAT,
    ORDERED_RELEASE_FORMAT,
    RECORDED_KILLS_FORMAT,
    REPAIR_REPORT_FORMAT,
    RESET_LIMIT_FORMAT,
    SELF_RESET_FORMAT,
)
from clusterd.model.membership import Member
from clusterd.model.names import InstanceName, history_name
from clusterd.model.remote_placement import attribute_refusal
from clusterd.model.result import (
    LEFTOVERS_MAX,
    NOTICED,
    ExitCode,
    OperationResult,
    Outcome,
    exit_code,
)
from clusterd.model.status import Hold, HoldKind, Operation
from clusterd.state.command import (
    ClearHold,
    Command,
    ConfirmDeferrals,
    Record,
    RemoveMember,
    ReportRepair,
    ReportReset,
    ReportResetAbility,
    ReportStops,
    SetAttributes,
    SetHold,
)
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Refusal, Refused, Reply, not_safe

RESULTS_MAX = 32
"""Results in one command."""
ATTRIBUTES_MAX = 32
"""Transient and private attributes of one remote member, deleted ones included."""
TEXT_MAX = 1024
"""Characters of an attribute value, a message, or an agent's output."""
_LEFTOVER_TEXT_MAX = 200
_WALL_MAX = float(2**33)
"""A later Unix time is not a clock error, and could not be displayed."""
_ATTRIBUTE_KINDS = (AttributeKind.TRANSIENT, AttributeKind.PRIVATE)


def authorize(
    state: Replicated, member: Member, command: Command, wall: float
) -> Command | Reply:
    """Return the command to propose for remote `member`, or else the reply to send.

    The reply is `Accepted` if there is nothing to commit. `wall` is the receiver's
    Unix time.
    """
    knows_resets = state.format >= SELF_RESET_FORMAT
    match command:
        case Record(results=results):
            return _authorize_results(state, member, results)
        case SetAttributes():
            return _authorize_attributes(state, member, command, wall)
        case SetHold(hold=Hold(kind=HoldKind.STANDBY, node=member.name) as hold):
            return _enter_standby(state, member, hold, wall)
        case ClearHold(kind=HoldKind.STANDBY, node=member.name):
            return _leave_standby(state, member, wall)
        case RemoveMember(node=member.name):
            if state.fencing_of(member.name) is not None:
                return not_safe(f"{member.name} cannot leave while it is being fenced")
            return RemoveMember(node=member.name, author=_author(member), wall=wall)
        case ReportResetAbility(node=member.name) | ReportStops(node=member.name) if (
            knows_resets
        ):
            return command
        case ConfirmDeferrals(node=member.name) if (
            state.format >= ORDERED_RELEASE_FORMAT
        ):
            return command
        case ReportReset(node=member.name) if knows_resets:
            return _authorize_reset(state, command)
        case ReportRepair(node=member.name) if state.format >= REPAIR_REPORT_FORMAT:
            return _authorize_repair(state, command, wall)
        case _:
            return _forbidden(member, "change the cluster or another node")


def _authorize_reset(state: Replicated, report: ReportReset) -> ReportReset:
    names = tuple(_printable(e, NAME_MAX) for e in report.resources[:RESULTS_MAX])
    errors = {e: _printable(report.errors[e]) for e in names if e in report.errors}
    is_new = state.format >= RESET_LIMIT_FORMAT
    return ReportReset(
        node=report.node,
        resources=names,
        wall=_bounded_time(report.wall),
        errors=errors if is_new else {},
        is_class_fence=report.is_class_fence and is_new,
    )


def _authorize_repair(
    state: Replicated, claimed: ReportRepair, wall: float
) -> ReportRepair | Accepted:
    history = state.status.of(claimed.node, history_name(claimed.instance))
    if history is None or not history.recurring:
        return Accepted(index=state.index)
    return ReportRepair(
        node=history.node,
        instance=history.instance,
        cause=_printable(claimed.cause),
        wall=wall,
    )


def _author(member: Member) -> str:
    return f"remote:{member.name}"


def _forbidden(member: Member, action: str) -> Refused:
    return Refused(
        why=Refusal.FORBIDDEN,
        text=f"permission denied: remote member {member.name} may not {action}",
        hint="run the command on a full member",
    )


def _printable(text: str, limit: int = TEXT_MAX) -> str:
    """Shorten text, and replace characters that could control a terminal."""
    return "".join(
        each if each.isprintable() or each == "\n" else " " for each in text[:limit]
    )


def _authorize_results(
    state: Replicated, member: Member, results: tuple[OperationResult, ...]
) -> Record | Reply:
    """Keep the results that are awaited. Others are repeats, or from an old session."""
    if len(results) > RESULTS_MAX:
        return _forbidden(member, f"report more than {RESULTS_MAX} results at once")
    if any(each.node != member.name for each in results):
        return _forbidden(member, "report results of another node")
    kept = tuple(
        _rebuild_result(operation, each, state.format)
        for each in results
        if (operation := _dispatched_operation(state, member, each)) is not None
    )
    return Record(results=kept) if kept else Accepted(index=state.index)


def _dispatched_operation(
    state: Replicated, member: Member, result: OperationResult
) -> Operation | None:
    history = state.status.of(member.name, history_name(result.instance))
    if history is None or result.outcome is Outcome.PENDING:
        return None
    rejoins = state.status.rejoin_operations(member.name)
    for each in (*history.pending, *history.recurring.values(), *rejoins):
        if (each.operation_id, each.session) == (result.operation_id, member.session):
            return each
    # After the stop, a failure here could block the resource's failover elsewhere.
    start = None if history.started is None else history.last_start
    if start is None or result.operation_id != f"{start.operation_id}@{NOTICED}":
        return None
    # The monitor that the executor runs after an event was never dispatched.
    is_promoted = result.expected is ExitCode.PROMOTED
    return Operation(
        operation_id=result.operation_id,
        node=member.name,
        session=member.session,
        instance=start.instance,
        operation="monitor",
        expected=ExitCode.PROMOTED if is_promoted else ExitCode.SUCCESS,
        digest=start.digest,
    )


def _rebuild_result(
    operation: Operation, claimed: OperationResult, log_format: int
) -> OperationResult:
    """Take only the outcome from the sender, and the rest from the operation."""
    code, reason = claimed.code, claimed.reason
    if code is ExitCode.NOT_CONFIGURED:
        # This code would stop the resource on all nodes.
        code = ExitCode.GENERIC_ERROR
        reason = reason or "the agent reported a configuration error (exit 6)"
    leftovers = None
    is_stop = operation.operation == "stop"
    if (
        is_stop
        and log_format >= OBSERVED_STOPS_FORMAT
        and claimed.leftovers is not None
    ):
        named = claimed.leftovers[:LEFTOVERS_MAX]
        leftovers = tuple(_printable(each, _LEFTOVER_TEXT_MAX) for each in named)
    return OperationResult(
        operation_id=operation.operation_id,
        node=operation.node,
        instance=operation.instance,
        operation=operation.operation,
        interval=operation.interval,
        expected=exit_code(operation.expected),
        digest=operation.digest,
        peer=operation.peer,
        outcome=claimed.outcome,
        code=code,
        reason=_printable(reason),
        output=_printable(claimed.output),
        finished_wall=_bounded_time(claimed.finished_wall),
        duration=_bounded_time(claimed.duration),
        evidence=claimed.evidence,
        evidence_detail=_printable(claimed.evidence_detail),
        leftovers=leftovers,
        after_kill=is_stop
        and log_format >= RECORDED_KILLS_FORMAT
        and claimed.after_kill,
    )


def _bounded_time(seconds: float) -> float:
    return 0.0 if math.isnan(seconds) else min(max(seconds, 0.0), _WALL_MAX)


def _authorize_attributes(
    state: Replicated, member: Member, command: SetAttributes, wall: float
) -> SetAttributes | Refused:
    own = state.status.attributes_on(member.name)
    keys = {(each.name, each.kind) for each in own if each.kind in _ATTRIBUTE_KINDS}
    keys |= {(each.name, each.kind) for each in command.changes}
    if max(len(keys), len(command.changes)) > ATTRIBUTES_MAX:
        return _forbidden(member, f"have more than {ATTRIBUTES_MAX} attributes")
    for change in command.changes:
        if action := _forbidden_change(state, member, change):
            return _forbidden(member, action)
    # The name of a promoted resource would delay the planning of its scores.
    is_own = state.status.of(member.name, history_name(InstanceName(command.agent)))
    return SetAttributes(
        changes=command.changes,
        agent=_printable(command.agent, NAME_MAX) if is_own else "",
        author=_author(member),
        wall=wall,
    )


def _forbidden_change(
    state: Replicated, member: Member, change: AttributeChange
) -> str:
    """Describe the change if it is not allowed; otherwise return ""."""
    name, value = change.name, change.value or ""
    if change.kind not in _ATTRIBUTE_KINDS:
        return f"set {change.kind.value} attributes"
    if change.node != member.name:
        return "set attributes of another node"
    if not 0 < len(name) <= NAME_MAX or not name.isprintable():
        return f"use an attribute name that is not 1 to {NAME_MAX} printable characters"
    if len(value) > TEXT_MAX or not value.isprintable():
        return f"set {name} to anything but at most {TEXT_MAX} printable characters"
    if change.kind is AttributeKind.PRIVATE:
        return ""
    why = attribute_refusal(state.configuration, state.status, name, change.value)
    return f"set this attribute: {why}" if why else ""


def _is_held_by_operator(state: Replicated, member: Member) -> bool:
    return any(
        (each.kind, each.node) == (HoldKind.STANDBY, member.name)
        and each.author != _author(member)
        for each in state.status.holds
    )


def _enter_standby(
    state: Replicated, member: Member, wanted: Hold, wall: float
) -> SetHold | Accepted:
    if _is_held_by_operator(state, member):
        return Accepted(index=state.index)  # Replacing it would let the node clear it.
    hold = Hold(
        kind=HoldKind.STANDBY,
        node=member.name,
        author=_author(member),
        message=_printable(wanted.message),
        since_wall=wall,
        until_reboot=wanted.until_reboot,
    )
    return SetHold(hold=hold)


def _leave_standby(
    state: Replicated, member: Member, wall: float
) -> ClearHold | Refused:
    if _is_held_by_operator(state, member):
        return _forbidden(member, "end a standby that was set on a full member")
    return ClearHold(
        kind=HoldKind.STANDBY, node=member.name, author=_author(member), wall=wall
    )
