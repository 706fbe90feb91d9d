"""Track how each running resource will be stopped if its node's lease expires.

A start or probe opens it, the result brings the evidence, and a stop removes it. When
its class, its stop timeouts or its maintenance changes, the coordinator orders a probe
(`verifications`), so every change is confirmed by the node. Logs of format 1 have no
such records: there the class is the one in the operation.

Maintenance, and a failure that blocks the resource, take it out of the lease: the guard
leaves it alone, and time does not release it. A probe puts it under the lease again.
"""

from collections.abc import Iterator
from dataclasses import replace

from clusterd.model.activity import has_only_failed, may_be_active, shows_activity
from clusterd.model.exclusive import activating_operation, release_setting
from clusterd.model.format_changes import (
    BLOCKED_RESOURCE_FORMAT,
    MONITOR_EVIDENCE_FORMAT,
    PROMOTE_EVIDENCE_FORMAT,
)
from clusterd.model.guard_rule import StopStep
from clusterd.model.membership import MemberState
from clusterd.model.names import InstanceName, NodeName, ResourceName, history_name
from clusterd.model.protection import Protection, Suspension
from clusterd.model.release_class import most_cautious
from clusterd.model.reset_rule import ignores_failed_stop, reset_rule
from clusterd.model.resource import Release
from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import NodeHistory, Operation, history_key
from clusterd.model.stop_plan import stop_plan
from clusterd.state.activity import is_active
from clusterd.state.formats import FORMAT_2
from clusterd.state.hosts import hosts_of
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import in_maintenance, is_managed

_VIP = "ocf:clusterd:VIP"
_START_ONLY_META = (
    "name",
    "on_fail",
    "start_delay",
    "migrate_source",
    "migrate_target",
)
"""Meta attributes of a start that a probe does not get."""


def after_dispatch(
    state: Replicated, history: NodeHistory, operation: Operation
) -> Protection | None:
    """Return the record of `history` after `operation` has been dispatched."""
    old = history.protection
    if state.format < FORMAT_2 or not operation.finds_evidence:
        return old
    if not operation.exclusive:
        return None
    name = history_name(operation.instance)
    configured, is_explicit = release_setting(state.configuration, name)
    within = _stop_within(state, name)
    release = configured or Release.STOP
    suspension = Suspension.NONE
    if is_in_maintenance(state, name):
        suspension = Suspension.ACTIVE
    elif old is not None and old.suspension is not Suspension.NONE:
        suspension = Suspension.ENDING
    is_first = history.started is None and state.format >= BLOCKED_RESOURCE_FORMAT
    old = old or Protection(release=release, has_never_run=is_first)
    if old.has_never_run and operation.operation != "monitor":
        old = replace(old, attempted_agent=operation.agent)
    return replace(
        old,
        release=most_cautious(old.release, release),
        configured=configured,
        is_explicit=is_explicit,
        evidence=None,
        detail="",
        awaits=operation.operation_id,
        stop_within=within,
        stop_wait=max(old.stop_wait, within),
        suspension=suspension,
    )


def after_result(history: NodeHistory, result: OperationResult) -> Protection | None:
    """Return the record of `history`, to which `result` has just been applied."""
    old = history.protection
    if old is None or not may_be_active(history):
        return None
    if old.has_never_run and shows_activity(result):
        old = replace(old, has_never_run=False, attempted_agent="")
    if old.awaits != result.operation_id:
        return old
    has_failed = result.outcome is not Outcome.DONE or history.failure is not None
    if has_failed or not is_active(history):
        return replace(old, awaits="")  # Nothing is confirmed.
    release = old.configured or result.evidence or Release.STOP
    if result.evidence is not None and not old.is_explicit:
        release = most_cautious(release, result.evidence)
    is_ending = old.suspension is Suspension.ENDING
    return replace(
        old,
        release=release,
        evidence=result.evidence,
        detail=result.evidence_detail,
        awaits="",
        stop_wait=old.stop_within,
        suspension=Suspension.NONE if is_ending else old.suspension,
    )


def suspend_if_blocked(state: Replicated, history: NodeHistory) -> NodeHistory:
    """Take a resource out of the lease if the result just applied has blocked it.

    Its successor waits for proof in any case, so a reset would gain nothing.
    """
    record, member = history.protection, state.member(history.node)
    if (
        state.format < BLOCKED_RESOURCE_FORMAT
        or record is None
        or is_in_maintenance(state, history_name(history.instance))
        or member is None
        or member.state is not MemberState.ONLINE
        or not _is_blocked(state, history, record)
    ):
        return history
    return replace(history, protection=replace(record, suspension=Suspension.BLOCKED))


def upgrade_records(before: Replicated, state: Replicated) -> Replicated:
    """Complete the records of what has failed before `BLOCKED_RESOURCE_FORMAT`."""
    if not before.format < BLOCKED_RESOURCE_FORMAT <= state.format:
        return state
    status = state.status
    for each in state.status.history.values():
        if (record := each.protection) is None or each.failure is None:
            continue
        primitive = state.configuration.primitive(history_name(each.instance))
        agent = "" if primitive is None else str(primitive.agent)
        new = replace(record, has_never_run=True, attempted_agent=agent)
        candidate = replace(each, protection=new)
        history = candidate if has_only_failed(candidate) else each
        status = status.with_history(suspend_if_blocked(state, history))
    return replace(state, status=status)


def _is_blocked(state: Replicated, history: NodeHistory, record: Protection) -> bool:
    """Tell whether neither a stop nor a kill can be relied on to end the resource."""
    failure, name = history.failure, history_name(history.instance)
    if failure is None or failure.was_interrupted or _is_changing(history):
        return False
    primitive = state.configuration.primitive(name)
    if primitive is not None and ignores_failed_stop(state.configuration, primitive):
        return False
    is_stop = failure.operation == "stop"
    if has_only_failed(history):
        return is_stop or failure.is_probe
    return (
        is_stop
        and record.release in (Release.STOP, Release.FENCE)
        and bool(reset_rule(state.configuration, name, history))
    )


def _is_changing(history: NodeHistory) -> bool:
    """Tell whether a pending operation may yet bring the resource up, or find it."""
    return any(e.operation not in ("stop", "notify") for e in history.pending)


def after_promote(
    state: Replicated, history: NodeHistory, result: OperationResult
) -> NodeHistory:
    """Apply the evidence of a promotion. The class is explicit, and so stays."""
    old = history.protection
    if (
        state.format < PROMOTE_EVIDENCE_FORMAT
        or result.operation != "promote"
        or result.evidence is None
        or old is None
        or not old.lacks_process_evidence
    ):
        return history
    new = replace(old, evidence=result.evidence, detail=result.evidence_detail)
    return replace(history, protection=new)


def after_monitor(
    state: Replicated, history: NodeHistory, result: OperationResult
) -> NodeHistory:
    """Apply the evidence of a monitor that succeeded without a known process.

    Once a wait for a lost node has ended, a successor may run; the class then stays.
    """
    old, member = history.protection, state.member(history.node)
    if (
        state.format < MONITOR_EVIDENCE_FORMAT
        or result.evidence in (None, Release.KERNEL, Release.PROCESS)
        or old is None
        or not old.relies_on_known_processes
        or (member is not None and member.cleared)
    ):
        return history
    release = (
        old.release if old.is_explicit else most_cautious(old.release, Release.STOP)
    )
    new = replace(
        old, release=release, evidence=Release.STOP, detail=result.evidence_detail
    )
    return replace(history, protection=new)


def fail_unleased_address(
    state: Replicated, result: OperationResult
) -> OperationResult:
    """Turn a probe that ends a maintenance into a failure if its address is unleased.

    `clusterd:VIP` succeeds even if the guard was down or refused the address, which
    would then stay without a lifetime. The failure keeps the resource suspended until
    it has been restarted.
    """
    if result.evidence in (None, Release.KERNEL):
        return result
    history = state.status.of(result.node, history_name(result.instance))
    record = None if history is None else history.protection
    if history is None or record is None or record.suspension is not Suspension.ENDING:
        return result
    if not any(
        each.operation_id == result.operation_id and each.agent == _VIP
        for each in history.pending
    ):
        return result
    reason = (
        "maintenance ended, but automatic removal of the IP address on quorum loss"
        " could not be re-enabled"
    )
    return replace(result, code=ExitCode.GENERIC_ERROR, reason=reason)


def suspend_for_maintenance(state: Replicated) -> Replicated:
    """Take the resources that are now in maintenance out of the lease.

    They cannot start elsewhere, so stopping them would turn a short network fault into
    an outage that lasts until the maintenance is over.
    """
    online = {m.name for m in state.members if m.state is MemberState.ONLINE}
    suspended = {
        key: replace(each, protection=replace(old, suspension=Suspension.ACTIVE))
        for key, each in state.status.history.items()
        if (old := each.protection) is not None
        and not old.is_left_alone
        and each.node in online
        # A runner that reports no evidence cannot put it under the lease again.
        and (old.evidence is not None or old.awaits)
        and is_in_maintenance(state, history_name(each.instance))
    }
    if not suspended:
        return state
    history = {**state.status.history, **suspended}
    return replace(state, status=replace(state.status, history=history))


def inherit_from_removed(state: Replicated) -> Replicated:
    """Give new primitives the record of a removed one with the same agent.

    It may be the same resource under another name, which must keep waiting for a lost
    node. On a node that is online, the first probe replaces the record.
    """
    configuration = state.configuration
    removed: dict[tuple[NodeName, str], Protection] = {}
    for each in state.status.history.values():
        operation, record = activating_operation(each), each.protection
        if record is None or configuration.top_of(history_name(each.instance)):
            continue
        if used := operation.agent if operation else record.attempted_agent:
            known = removed.get((each.node, used), record)
            removed[each.node, used] = replace(
                record,
                release=most_cautious(known.release, record.release),
                stop_wait=max(known.stop_wait, record.stop_wait),
                deferral_wait=max(known.deferral_wait, record.deferral_wait),
                suspension=_inherited_suspension(known, record),
                evidence=None,
                awaits="",
            )
    inherited = {
        history_key(node, each.name): NodeHistory(
            node=node, instance=InstanceName(each.name), protection=record
        )
        for (node, agent), record in removed.items()
        for each in configuration.primitives()
        if str(each.agent) == agent
        and each.name in stop_plan(configuration)
        and state.status.of(node, each.name) is None
    }
    if not inherited:
        return state
    history = {**state.status.history, **inherited}
    return replace(state, status=replace(state.status, history=history))


def _inherited_suspension(known: Protection, record: Protection) -> Suspension:
    is_blocked = known.suspension is Suspension.BLOCKED
    return Suspension.BLOCKED if is_blocked else record.suspension


def is_in_maintenance(state: Replicated, name: ResourceName) -> bool:
    """Tell whether no node may start or stop this primitive."""
    top = state.configuration.top_of(name)
    if top is None:
        return False
    return not is_managed(top, name, state) or all(
        in_maintenance(each.name, state) for each in hosts_of(state, name)
    )


def verifications(state: Replicated) -> Iterator[Operation]:
    """Yield a probe, without an ID, for each record that is out of date."""
    if state.format < FORMAT_2:
        return
    online = {m.name for m in state.members if m.state is MemberState.ONLINE}
    for history in state.status.history.values():
        started = history.started
        if started is None or not started.exclusive or history.node not in online:
            continue
        if _is_outdated(state, history):
            yield replace(
                started,
                operation="monitor",
                start_delay=0.0,
                expected=ExitCode.NOT_RUNNING.value,
                meta={
                    k: v for k, v in started.meta.items() if k not in _START_ONLY_META
                },
                transition="",
                verifies=True,
            )


def with_settings_in_force(state: Replicated) -> Replicated:
    """Return the state to expect once the nodes have confirmed changed settings.

    What runs without a lease and now needs one is left out, because it is restarted.
    """
    leased = stop_plan(state.configuration)
    histories = {
        key: each
        for key, each in state.status.history.items()
        if each.started is None
        or each.started.exclusive
        or history_name(each.instance) not in leased
        or is_in_maintenance(state, history_name(each.instance))
    }
    for probe in verifications(state):
        key = history_key(probe.node, history_name(probe.instance))
        history, old = histories[key], histories[key].protection
        result = OperationResult(
            operation_id=probe.operation_id,
            node=probe.node,
            instance=probe.instance,
            operation=probe.operation,
            evidence=None if old is None else old.evidence,
            evidence_detail="" if old is None else old.detail,
        )
        history = replace(history, protection=after_dispatch(state, history, probe))
        histories[key] = replace(history, protection=after_result(history, result))
    return replace(state, status=replace(state.status, history=histories))


def _is_outdated(state: Replicated, history: NodeHistory) -> bool:
    name = history_name(history.instance)
    is_settled = is_active(history) and not history.pending and not history.failure
    if not is_settled or name not in stop_plan(state.configuration):
        return False
    old = history.protection
    if old is None:
        return True
    if old.suspension is not Suspension.NONE:
        return not is_in_maintenance(state, name)
    if (old.configured, old.is_explicit) != release_setting(state.configuration, name):
        return True
    return old.release is Release.STOP and old.stop_within != _stop_within(state, name)


def _stop_within(state: Replicated, name: ResourceName) -> float:
    return stop_plan(state.configuration).get(name, StopStep()).within
