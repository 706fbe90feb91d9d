"""Classify an exit code as success or a soft, hard or fatal error.

Scheduler rules: HIS-48..52.
"""

from dataclasses import dataclass

from clusterd.policy.act.fence import can_fence
from clusterd.policy.history.on_fail import OnFail
from clusterd.policy.history.record import Rc, Record, Status
from clusterd.policy.history.replay import Replay
from clusterd.policy.world.enums import Role


@dataclass(slots=True, eq=False)
class Outcome:
    """A history entry with its effective execution status and exit code."""

    record: Record
    status: int
    rc: int
    expired: bool


_DEGRADED: dict[int, int] = {
    Rc.DEGRADED: Rc.OK,
    Rc.DEGRADED_PROMOTED: Rc.PROMOTED,
}
"""Degraded exit codes and the healthy codes they count as (HIS-48)."""
_BY_RESULT = frozenset({Status.DONE, Status.ERROR})
_NODE_FATAL = frozenset({Status.NO_FENCE_DEVICE, Status.NO_SECRETS})


def remap(replay: Replay, record: Record, *, expired: bool) -> Outcome:
    """Return the effective status and exit code; some codes also set the role."""
    assert record.status is not None
    outcome = Outcome(record, record.status, _effective(record), expired)
    if record.is_masked and not replay.in_bundle:
        outcome.status, outcome.rc = Status.DONE, Rc.NOT_RUNNING
    if outcome.status in _NODE_FATAL:
        outcome.status = Status.HARD_ERROR
    elif outcome.status in _BY_RESULT:
        _by_result(replay, outcome)
    return outcome


def _effective(record: Record) -> int:
    """Return the exit code, with degraded mapped to healthy (HIS-48)."""
    assert record.rc is not None
    return _DEGRADED.get(record.rc, record.rc)


def _by_result(replay: Replay, outcome: Outcome) -> None:
    """Derive the status from the actual and expected exit codes (HIS-51)."""
    as_expected = outcome.rc == outcome.record.expected
    found_by_probe = outcome.record.is_probe and not as_expected
    outcome.status = Status.DONE if as_expected else Status.ERROR
    match outcome.rc:
        case Rc.OK:
            if found_by_probe and outcome.record.expected == Rc.NOT_RUNNING:
                outcome.status = Status.DONE
        case Rc.NOT_RUNNING:
            _not_running(replay, outcome)
        case Rc.PROMOTED:
            if found_by_probe:
                outcome.status = Status.DONE
            if not outcome.expired or as_expected:
                replay.resource.role = Role.PROMOTED
        case Rc.FAILED_PROMOTED:
            if not outcome.expired:
                replay.resource.role = Role.PROMOTED
            outcome.status = Status.ERROR
        case _:
            _by_error(replay, outcome)


def _not_running(replay: Replay, outcome: Outcome) -> None:
    """Accept "not running" if probed, expected, or the resource is unmanaged."""
    resource, record = replay.resource, outcome.record
    if record.is_probe or outcome.rc == record.expected or not resource.managed:
        outcome.status = Status.DONE
        resource.role = Role.STOPPED
        replay.on_fail = OnFail.IGNORE
        resource.next_role = Role.UNKNOWN


def _by_error(replay: Replay, outcome: Outcome) -> None:
    """Classify an error as soft, hard or fatal."""
    match outcome.rc:
        case Rc.NOT_CONFIGURED:
            outcome.status = Status.FATAL_ERROR
        case Rc.UNIMPLEMENTED if outcome.record.interval > 0:
            outcome.status = Status.UNSUPPORTED
        case (
            Rc.UNIMPLEMENTED | Rc.NOT_INSTALLED | Rc.INVALID_PARAMETER | Rc.NO_PRIVILEGE
        ):
            if not outcome.expired:
                _block_if_unrecoverable(replay, outcome.record)
            outcome.status = Status.HARD_ERROR
        case _:
            outcome.status = Status.ERROR


def _block_if_unrecoverable(replay: Replay, record: Record) -> None:
    """Block the resource if its stop failed and fencing is impossible (HIS-57)."""
    if record.task == "stop" and not can_fence(replay.w, replay.node):
        replay.resource.managed = False
        replay.resource.blocked = True
        replay.note("stop cannot succeed and the node cannot be fenced", "HIS-57")


def is_ignored_as_expired(replay: Replay, outcome: Outcome) -> bool:
    """Return whether an expired entry is skipped (HIS-52)."""
    record, node = outcome.record, replay.node
    if not outcome.expired:
        return False
    if record.is_masked and record.rc != record.expected:
        if replay.resource.role <= Role.STOPPED:
            replay.resource.role = Role.UNKNOWN
        return True
    if outcome.rc == record.expected:
        return False
    if record.interval == 0:
        return True
    if node.online and not node.unclean:
        replay.w.expired_monitors.add(id(record.entry))
        return True
    return False
