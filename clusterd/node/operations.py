"""Pass this node's resource operations from the Raft log to the local executor.

Operations travel through the log, so every future coordinator knows of an operation
before it starts. See `docs/decisions/node-operations-in-the-log.md`.
"""

from collections.abc import Callable
from dataclasses import replace

from clusterd.executor.inputs import Adopt, AgentExited, Begin, Cancel, Recorded
from clusterd.model.exclusive import release_of
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, history_name
from clusterd.model.protection import Suspension
from clusterd.model.result import Outcome
from clusterd.model.status import Operation
from clusterd.state.command import Command, Intend, Record
from clusterd.state.replicated import Replicated

LEASED_ACTIONS = frozenset({"start", "promote", "migrate_from"})

MAX_CLOCK_SKEW = 1.0
"""Tolerance in seconds for wall clock skew plus the delivery time of an operation."""

ExecutorCommand = Begin | Cancel | Recorded | Adopt


class OperationInbox:
    """Collects this node's operations from applied entries until they can run."""

    def __init__(self, node: NodeName, *, is_isolated: bool = False) -> None:
        """`is_isolated`: the operations come from a private state, without a lease."""
        self._node, self._is_isolated = node, is_isolated
        self._notifications: list[Operation] = []
        """The unfinished notifications passed to the executor."""
        self._admission = (0, "")
        """The session and boot ID in the state."""
        self._recurring: dict[str, dict[tuple[str, float], Operation]] = {}
        """The monitors passed to the executor, by resource, action and interval."""
        self._commands: list[Operation] = []
        """The rejoin commands passed to the executor."""
        self._adopted = False
        self._new: list[Operation | Cancel | Recorded] = []
        self._waiting: list[Operation] = []
        self._needs_lease = False
        self._needs_admission = False
        self._scheduled_wall = 0.0
        """When the latest operation was scheduled, by the coordinator's clock."""

    def is_unblocked(self, *, lease_valid: bool, is_admitted: bool) -> bool:
        """Tell whether an operation waits for a condition that now holds."""
        return (self._needs_lease and lease_valid) or (
            self._needs_admission and is_admitted
        )

    def resync(self) -> None:
        """Reload the operations from the state after a snapshot was installed.

        The executor recognizes operations it has already started by their IDs.
        """
        self._adopted = False

    def on_command(self, command: Command) -> None:
        """Collect the parts of a committed command that concern this node."""
        match command:
            case Intend(operations=operations, cancels=cancels):
                self._scheduled_wall = command.wall
                self._new.extend(
                    Cancel(operation=each)
                    for each in cancels
                    if each.node == self._node
                )
                self._new.extend(op for op in operations if op.node == self._node)
            case Record(results=results):
                self._new.extend(
                    Recorded(
                        operation_id=each.operation_id,
                        finished_wall=each.finished_wall,
                    )
                    for each in results
                    if each.node == self._node
                )
            case _:
                pass

    def on_view(self, before: Replicated, after: Replicated) -> None:
        """Collect the changes between two views of a remote member, which has no log.

        As on a full member, monitors outlast a history that is reset for a probe.
        """
        was, member = before.member(self._node), after.member(self._node)
        is_same_session = (
            was is not None
            and member is not None
            and (was.session, was.boot) == (member.session, member.boot)
            and member.state is MemberState.ONLINE
        )
        old, new = _scheduled(before, self._node), _scheduled(after, self._node)
        self._new.extend(
            Cancel(operation=each)
            for name, each in old.items()
            if is_same_session and each.interval and name not in new
        )
        self._new.extend(each for name, each in new.items() if name not in old)

    def correct_wall_time(self, wall: float) -> float:
        """Return the completion time for a result, given the local wall clock.

        The coordinator computes a failure's age with its own clock. If the local clock
        is behind, a new failure would look expired and never be recovered.
        """
        is_behind = self._scheduled_wall - wall > MAX_CLOCK_SKEW
        return self._scheduled_wall if is_behind else wall

    def with_corrected_time(self, exited: AgentExited) -> AgentExited:
        """Return the result with `correct_wall_time` applied."""
        return replace(exited, wall=self.correct_wall_time(exited.wall))

    def take_ready(
        self,
        state: Replicated,
        *,
        lease_valid: bool,
        is_admitted: bool = True,
        must_wait: Callable[[Operation], bool] | None = None,
    ) -> list[ExecutorCommand]:
        """Remove and return the commands that the executor can take now, in order.

        Operations that are no longer in the state (dropped, completed, or from an ended
        session) are discarded. Those that need a lease wait for it, and others while
        `must_wait` says so. The first call returns an `Adopt` with this node's
        operations in the state.

        Nothing begins unless the state has admitted the present runner. An operation
        for an earlier one may have run already, and its admission will drop it. After a
        reboot, the cluster would not even know what the operation has started.
        """
        found: list[ExecutorCommand] = self._cancel_old_monitors(state)
        found += self._cancel_dropped_commands(state)
        if not self._adopted:
            self._adopted = True
            self._new = []
            return [*found, self._adopt(state, must_wait)]
        candidates = [*self._waiting, *self._new]
        self._waiting, self._new = [], []
        self._needs_lease = self._needs_admission = False
        for each in candidates:
            if not isinstance(each, Operation):
                found.append(each)
            elif not _is_wanted(state, each):
                continue
            elif not is_admitted:
                self._waiting.append(each)
                self._needs_admission = True
            elif not lease_valid and self._waits_for_lease(state, each):
                self._waiting.append(each)
                self._needs_lease = True
            elif must_wait is not None and must_wait(each):
                self._waiting.append(each)
            else:
                found.append(Begin(operation=each))
                self._remember(each)
        return found

    def cancel_notifications(
        self, state: Replicated, *, is_lease_over: bool
    ) -> list[Cancel]:
        """Cancel the notifications that the cluster no longer waits for."""
        known = self._notifications
        self._notifications = [
            each for each in known if not is_lease_over and _is_wanted(state, each)
        ]
        return [Cancel(operation=e) for e in known if e not in self._notifications]

    def _waits_for_lease(self, state: Replicated, operation: Operation) -> bool:
        # Without a lease, this node may be replaying entries from before its eviction.
        if operation.notification:
            return not self._is_isolated
        return _needs_lease(state, operation)

    def _remember(self, operation: Operation) -> None:
        name = history_name(operation.instance)
        if operation.command:
            self._commands.append(operation)
        elif operation.notification and not self._is_isolated:
            self._notifications.append(operation)
        elif operation.interval:
            self._recurring.setdefault(name, {})[
                operation.operation, operation.interval
            ] = operation
        elif operation.operation == "stop":
            self._recurring.pop(name, None)

    def _cancel_old_monitors(self, state: Replicated) -> list[ExecutorCommand]:
        """End the monitors that the state has dropped at this node's admission.

        They would run for ever, and that of an address would put it under the lease
        even when it belongs to another resource.
        """
        member = state.member(self._node)
        if member is None or (member.session, member.boot) == self._admission:
            return []
        self._admission = member.session, member.boot
        return [
            Cancel(operation=monitors.pop(key))
            for monitors in self._recurring.values()
            for key, each in list(monitors.items())
            if not state.status.is_scheduled(each)
        ]

    def _cancel_dropped_commands(self, state: Replicated) -> list[ExecutorCommand]:
        """End the rejoin commands that the state no longer has."""
        ended = [e for e in self._commands if not state.status.is_scheduled(e)]
        self._commands = [each for each in self._commands if each not in ended]
        return [Cancel(operation=each) for each in ended]

    def _adopt(
        self, state: Replicated, must_wait: Callable[[Operation], bool] | None
    ) -> Adopt:
        own = state.status.histories_on(self._node)
        pending = [each for h in own for each in h.pending]
        recurring = [each for h in own for each in h.recurring.values()]
        commands = state.status.rejoin_operations(self._node)
        pending += commands
        for each in (*recurring, *commands):
            self._remember(each)
        self._waiting = [each for each in pending if self._waits_for_lease(state, each)]
        self._needs_lease = bool(self._waiting)
        if must_wait is not None:
            others = [each for each in pending if each not in self._waiting]
            self._waiting += [each for each in others if must_wait(each)]
        results = [each for h in own for each in h.monitors.values()]
        member = state.member(self._node)
        return Adopt(
            pending=tuple(p for p in pending if p not in self._waiting),
            recurring=tuple(recurring),
            results=tuple(r for r in results if r.outcome is not Outcome.PENDING),
            boot=member.boot if member is not None else "",
        )


def _scheduled(state: Replicated, node: NodeName) -> dict[str, Operation]:
    own = (
        each
        for history in state.status.histories_on(node)
        for each in (*history.pending, *history.recurring.values())
    )
    return {e.operation_id: e for e in (*own, *state.status.rejoin_operations(node))}


def _is_wanted(state: Replicated, operation: Operation) -> bool:
    """Tell whether it is scheduled; an eviction outdates a node's notifications."""
    if operation.notification:
        member = state.member(operation.node)
        if member is None or member.state is not MemberState.ONLINE:
            return False
    return state.status.is_scheduled(operation)


def _needs_lease(state: Replicated, operation: Operation) -> bool:
    name = history_name(operation.instance)
    if operation.operation in LEASED_ACTIONS:
        return release_of(state.configuration, name) is not None
    # The result of such a probe confirms that the guard enforces a new rule. After
    # the lease has ended, the guard would not apply it.
    history = state.status.of(operation.node, name)
    protection = None if history is None else history.protection
    is_resuming = protection is not None and protection.suspension is Suspension.ENDING
    return operation.verifies or (is_resuming and operation.finds_evidence)
