"""Apply one recorded operation result to a resource's state.

Scheduler rules: HIS-40..59.
"""

from clusterd.policy.act.actions import required_stop
from clusterd.policy.history.bans import ban, ban_all, ban_target, reset_to_banned
from clusterd.policy.history.expiry import is_expired
from clusterd.policy.history.migration import apply_failed_migration, apply_migrate_to
from clusterd.policy.history.on_fail import OnFail, resolve_on_fail, role_after_failure
from clusterd.policy.history.record import Rc, Record, Status
from clusterd.policy.history.remap import Outcome, is_ignored_as_expired, remap
from clusterd.policy.history.replay import Replay
from clusterd.policy.world.enums import Role
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label

_PERMANENT_POLICIES = frozenset({OnFail.STOP, OnFail.BAN, OnFail.STANDBY, OnFail.FENCE})
"""On-fail policies that a later success does not cancel."""


def apply_operation(replay: Replay, record: Record) -> None:
    """Update the resource's state from one operation. Call it oldest first."""
    if not record.usable:
        return
    outcome = remap(replay, record, expired=is_expired(replay, record))
    if is_ignored_as_expired(replay, outcome):
        return
    if record.is_masked and not replay.in_bundle:
        _apply_masked_probe(replay, record)
    else:
        _apply_outcome(replay, outcome)


def _apply_masked_probe(replay: Replay, record: Record) -> None:
    """Treat the resource as stopped and ban it from the node (HIS-53)."""
    _apply_success(replay, record, record.expected)
    replay.note(f"probe returned {record.rc}", "HIS-53")
    banned = ban_target(replay.resource)
    ban(
        replay.w,
        banned,
        replay.node,
        Label("probe reported missing software or an invalid parameter", "HIS-53"),
    )


def _apply_success(replay: Replay, record: Record, rc: int) -> None:
    """Set the role after a success, which may cancel earlier failures (HIS-58)."""
    if rc == Rc.NOT_INSTALLED or (record.is_masked and not replay.in_bundle):
        replay.resource.role = Role.STOPPED
    elif rc == Rc.NOT_RUNNING or _apply_successful_task(replay, record):
        _clear_failure(replay)


def _apply_successful_task(replay: Replay, record: Record) -> bool:
    """Set the role; return whether earlier failures are cancelled."""
    resource = replay.resource
    match record.task:
        case "monitor":
            _raise_to_active(replay)
            failure = replay.last_failure
            return failure is not None and failure.key == record.key
        case "start" | "migrate_from":
            resource.role = Role.STARTED
        case "stop":
            resource.role = Role.STOPPED
        case "promote":
            resource.role = Role.PROMOTED
        case "demote":
            resource.role = Role.UNPROMOTED
            return replay.on_fail is OnFail.DEMOTE
        case "migrate_to":
            apply_migrate_to(replay, record)
            return False
        case _:
            _raise_to_active(replay)
            return False
    return True


def _raise_to_active(replay: Replay) -> None:
    """Raise the role to at least Started."""
    if replay.resource.role < Role.STARTED:
        replay.set_active()


def _clear_failure(replay: Replay) -> None:
    """Cancel the recovery from an earlier failure, if its policy allows that."""
    if replay.on_fail in _PERMANENT_POLICIES:
        return
    reconnects = replay.resource.reconnect_interval > 0
    if replay.on_fail is OnFail.RESET_REMOTE and reconnects:
        return
    replay.on_fail = OnFail.IGNORE
    replay.resource.next_role = Role.UNKNOWN


def _apply_outcome(replay: Replay, outcome: Outcome) -> None:
    """Dispatch on the remapped execution status."""
    match outcome.status:
        case Status.PENDING:
            _apply_pending(replay, outcome.record)
        case Status.DONE:
            _apply_success(replay, outcome.record, outcome.rc)
        case Status.NOT_INSTALLED:
            _apply_not_installed(replay, outcome)
        case Status.NOT_CONNECTED:
            _fail_connection(replay)
            _apply_failure(replay, outcome)
        case _:
            _apply_failure(replay, outcome)


def _apply_pending(replay: Replay, record: Record) -> None:
    """Assume that a pending operation may have taken effect (HIS-54)."""
    if _failed_since(replay, record):
        return
    resource = replay.resource
    if record.task == "start":
        resource.start_pending = True
        replay.set_active()
    elif record.task == "promote":
        resource.role = Role.PROMOTED
    elif record.task == "migrate_to" and replay.node.unclean:
        target = replay.w.node(record.entry.get("migrate_target") or "")
        if target is not None:
            required_stop(replay.w, resource, target)
    if not resource.pending_task and not record.is_probe:
        resource.pending_task = record.task
        resource.pending_node = replay.node


def _failed_since(replay: Replay, record: Record) -> bool:
    """Return whether a failure of the same operation is at least as recent."""
    failure = replay.last_failure
    return (
        failure is not None
        and (failure.task, failure.interval) == (record.task, record.interval)
        and 0 <= record.changed_at <= failure.changed_at
    )


def _apply_not_installed(replay: Replay, outcome: Outcome) -> None:
    """Apply a missing agent, which `on-fail=ignore` cannot hide (HIS-55)."""
    on_fail = resolve_on_fail(replay.w, replay.resource, outcome.record)
    if on_fail is OnFail.IGNORE:
        replay.on_fail = OnFail.BAN
    banned = ban_target(replay.resource)
    ban(replay.w, banned, replay.node, Label("agent not installed", "HIS-55"))
    _record_failure(replay, outcome, on_fail)


def _record_failure(replay: Replay, outcome: Outcome, on_fail: OnFail) -> None:
    """Record the failure and update the roles (HIS-56.1 to HIS-56.5)."""
    record = outcome.record
    replay.last_failure = record
    replay.on_fail = max(replay.on_fail, on_fail)
    failed = f"{record.key} failed with {outcome.rc}"
    replay.note(f"{failed}, on-fail {on_fail.name.lower()}", "HIS-56")
    _apply_failed_task(replay, outcome, on_fail)
    if record.is_probe and outcome.rc == Rc.NOT_INSTALLED:
        replay.resource.role = Role.STOPPED
    elif replay.resource.role < Role.STARTED:
        replay.set_active()
    _limit_next_role(replay, record, on_fail)


def _apply_failed_task(replay: Replay, outcome: Outcome, on_fail: OnFail) -> None:
    """Apply the effects that depend on the failed task (HIS-56.3)."""
    match outcome.record.task:
        case "stop":
            ban(replay.w, replay.resource, replay.node, Label("stop failed", "HIS-56"))
        case "migrate_to" | "migrate_from":
            apply_failed_migration(replay, outcome.record)
        case "promote":
            replay.resource.role = Role.PROMOTED
        case "demote":
            _after_failed_demote(replay.resource, outcome, on_fail)
        case _:
            pass


def _after_failed_demote(resource: Resource, outcome: Outcome, on_fail: OnFail) -> None:
    """Leave the promoted role, unless the policy is to block."""
    if on_fail is OnFail.BLOCK:
        resource.role = Role.PROMOTED
        resource.next_role = Role.STOPPED
    elif outcome.rc == Rc.NOT_RUNNING:
        resource.role = Role.STOPPED
    else:
        resource.role = Role.UNPROMOTED


def _limit_next_role(replay: Replay, record: Record, on_fail: OnFail) -> None:
    """HIS-56.5: the role after the failure."""
    resource = replay.resource
    role = role_after_failure(resource, record, on_fail)
    if role != Role.STARTED:
        resource.next_role = max(resource.next_role, role)
    if role == Role.STOPPED:
        top = resource.top_below_bundle
        stopped = top if top.is_clone and not top.unique else resource
        reset_to_banned(replay.w, stopped, Label("on-fail keeps it stopped", "HIS-56"))


def _fail_connection(replay: Replay) -> None:
    """Fail the managed connection of a node that was unreachable (HIS-55)."""
    connection = replay.node.connection
    if connection is not None and connection.managed:
        connection.failed = connection.must_stop = True


def _apply_failure(replay: Replay, outcome: Outcome) -> None:
    """Apply a failure, or treat it as a success if it is ignored (HIS-56)."""
    on_fail = resolve_on_fail(replay.w, replay.resource, outcome.record)
    stop_for_launcher = (
        on_fail is OnFail.RESTART_CONTAINER and outcome.record.task == "stop"
    )
    if on_fail is OnFail.IGNORE or stop_for_launcher:
        _ignore_failure(replay, outcome, on_fail)
        return
    _record_failure(replay, outcome, on_fail)
    if outcome.status == Status.HARD_ERROR:
        banned = ban_target(replay.resource)
        ban(replay.w, banned, replay.node, Label("hard error", "HIS-56"))
    elif outcome.status == Status.FATAL_ERROR:
        ban_all(replay.w, ban_target(replay.resource), Label("fatal error", "HIS-56"))


def _ignore_failure(replay: Replay, outcome: Outcome, on_fail: OnFail) -> None:
    """Treat the failure as the expected result."""
    _apply_success(replay, outcome.record, outcome.record.expected)
    replay.resource.failures_ignored = True
    replay.note(f"failure of {outcome.record.key} ignored", "HIS-56")
    if on_fail is OnFail.RESTART_CONTAINER and replay.on_fail <= OnFail.RESTART:
        replay.on_fail = on_fail
