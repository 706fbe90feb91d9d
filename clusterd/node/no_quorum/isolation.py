"""Run the resources with `on-doubt: start` while this node hears no other node.

A second coordinator plans on a private state, in which this node is alone. Nothing is
committed. Once the node has quorum again, it asks for these resources to be probed, and
the real coordinator stops one of two holders. A node that stays evicted although it has
contact stops them in the same way.
See docs/decisions/node-isolated-start.md.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace

from clusterd.coordinator import effects as coordinator_effects
from clusterd.coordinator.machine import CoordinatorMachine
from clusterd.coordinator.membership import Context, is_reachable
from clusterd.executor.inputs import Cancel, Recorded
from clusterd.model.activity import may_be_active
from clusterd.model.attribute import AttributeChange, only_transient_of
from clusterd.model.exclusive import activating_operation
from clusterd.model.format_changes import MISSED_RESTART_FORMAT
from clusterd.model.isolation import isolation_scope, started_without_quorum
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, history_name
from clusterd.model.note import Level, Note
from clusterd.model.result import OperationResult
from clusterd.model.status import Operation
from clusterd.node.effects import AnnounceAddresses, Effect, LogNote, RequestPlan
from clusterd.node.inputs import PlanFailed, Planned
from clusterd.node.no_quorum.silence import Silence
from clusterd.node.operations import OperationInbox
from clusterd.node.proposer import PROPOSAL_TIMEOUT, history_note
from clusterd.node.resource_host import ResourceHost
from clusterd.state import command as commands
from clusterd.state.apply import apply
from clusterd.state.command import Command, Proposal, ReportIsolation
from clusterd.state.isolation import (
    exit_bans,
    has_exit_bans,
    isolated_state,
    scope_names,
    with_isolated,
)
from clusterd.state.protection import is_in_maintenance
from clusterd.state.replicated import Replicated

ISOLATED_ID_PREFIX = "isolated@"
"""Starts the private operation IDs. A later daemon kills the runs that have an `@`."""
_BAN_RETRY = 2.0
_READMISSION_LEASES = 2
"""How many leases an evicted node waits for its readmission before it gives them up."""
_PRIVATE_COMMANDS = (
    *(commands.TakeOver, commands.Intend, commands.Forget),
    *(commands.Backoff, commands.SetRollouts, commands.ClearHold),
)
"""What the private coordinator may do; it has no say in membership and fencing."""
_CUT_OFF_NOTE: Effect = LogNote(
    note=Note(
        name="isolated",
        level=Level.WARNING,
        text="no other node is heard; managing the resources with `on-doubt: start`"
        " without quorum, although they may also run elsewhere",
    )
)


def is_private_plan(event: Planned | PlanFailed) -> bool:
    """Tell whether the private coordinator has requested this plan."""
    return event.correlation_id < 0


class Isolation:
    """Manages resources on a private state, and reports that afterwards."""

    def __init__(
        self,
        host: ResourceHost,
        silence: Silence,
        real: Callable[[], Context],
        submit: Callable[[Command, float], None],
        instance: str,
    ) -> None:
        """`real` returns the real state's context; `submit` proposes to its log."""
        self._host, self._silence = host, silence
        self._real, self._submit, self._instance = real, submit, instance
        self.state: Replicated | None = None
        """The private state; None unless this node is isolated."""
        self._since = 0.0
        self._copied_at = 0
        """The log index of the first private state that is not reported yet."""
        self._is_probing = self._is_removed = self._is_stopping = False
        self._ban_due = float("-inf")
        self._evicted_since: float | None = None
        """Since when the coordinator's heartbeats name this node as evicted."""
        self._has_given_up = False
        self._starts_at: float | None = None
        """While set, nothing with `on-doubt: start` is started."""
        self._has_ready_starts = False
        self._coordinator: CoordinatorMachine | None = None
        self._inbox: OperationInbox | None = None
        self._queue: deque[Command] = deque()
        self._serial = 0
        self._plans: dict[int, int] = {}
        """The coordinator's plan numbers, by the negative ones that the planner has."""
        self._attributes: dict[tuple[str, str], commands.SetAttributes] = {}
        self._stale: list[OperationResult] = []
        self._report: ReportIsolation | None = None
        self._report_due = 0.0
        self._is_reported = False
        """An earlier daemon may have been isolated too, so this begins as false."""
        self._merged: tuple[Replicated, Replicated, Replicated] | None = None

    def deadline(self) -> float | None:
        """Return when `update` must be called next, or None."""
        return self._coordinator.deadline() if self._coordinator else None

    def observed(self, state: Replicated) -> Replicated:
        """Return `state`, corrected for what this node has done while isolated."""
        if (private := self.state) is None:
            return state
        known = self._merged
        if known is None or known[0] is not state or known[1] is not private:
            merged = with_isolated(state, private, self._real().node)
            known = self._merged = (state, private, merged)
        return known[2]

    def holds_back(self, operation: Operation) -> bool:
        """Tell whether an operation of the log was planned without knowing all that."""
        if self.state is None and not (self._report and self._report.seconds):
            return False
        names = scope_names(self._real().state.configuration)
        return history_name(operation.instance) in names

    def is_idle(self, state: Replicated) -> bool:
        """Tell whether `update` has nothing to do, as in most clusters."""
        is_settled = self._is_reported and self.state is None and not state.status.holds
        return is_settled and not isolation_scope(state.configuration)

    def update(self, *, has_quorum: bool, is_unanswered: bool) -> list[Effect]:
        """Begin or end the isolation.

        `has_quorum`: a leader's log has been applied. `is_unanswered`: this node is the
        only voter, but may not lead.
        """
        context = self._real()
        state, now = context.state, context.now
        own = state.member(context.node)
        if self.state is None and not isolation_scope(state.configuration):
            self._is_reported |= has_quorum and self._report is None
        if self._starts_at is not None and now >= self._starts_at:
            self._starts_at, self._has_ready_starts = None, True
        if self._is_stopping:
            self._ban_from_this_node(context)
        elif self._is_reported and has_exit_bans(state, context.node):
            self._is_reported, self._report_due = False, now
            self._report = ReportIsolation(node=context.node, wall=context.wall)
        if own is None or own.is_witness or not context.membership.boot:
            return [] if self.state is None else self._end(context)
        others = [each for each in state.full_members if each is not own]
        needs_others = is_unanswered or context.voters != (frozenset({own.raft_id}),)
        is_cut_off = needs_others and all(
            self._silence.of(each.name, now) > context.timing.evicts_after
            for each in others
        )
        is_cut_off &= (
            bool(others) or not has_quorum
        )  # A removed node votes for a while.
        is_admitted = (own.state, own.boot) == (
            MemberState.ONLINE,
            context.membership.boot,
        )
        stays_evicted = self._stays_evicted(context)
        is_alone = is_cut_off or stays_evicted
        is_back = has_quorum and is_admitted and not is_alone
        effects: list[Effect] = []
        if self.state is not None:
            effects = self._end(context) if is_back else []
        elif is_alone and not self._is_removed and isolation_scope(state.configuration):
            effects = self._begin(context, is_cut_off=is_cut_off)
        if self.state is not None and is_alone and stays_evicted != self._has_given_up:
            effects += (
                self._give_up(context) if stays_evicted else self._resume(context)
            )
        context.membership.has_stopped_unleased = self._has_given_up and self.may_stop()
        if self._coordinator is not None:
            effects += self._route(self._coordinator.tick(self._context()))
        elif is_back and not self._is_reported and now >= self._report_due:
            self._report_due = now + PROPOSAL_TIMEOUT
            self._report = self._report or ReportIsolation(
                node=context.node, wall=context.wall
            )
            self._submit(self._report, now)
        return effects

    def _stays_evicted(self, context: Context) -> bool:
        """Tell whether a coordinator is heard, but does not readmit this node."""
        membership = context.membership
        is_named = context.node in membership.evicted or any(
            context.node in membership.peers.get(each.name).evicted
            and is_reachable(context, each)
            for each in context.state.full_members
        )
        if not is_named:
            self._evicted_since = None
            return False
        self._evicted_since = since = self._evicted_since or context.now
        return context.now - since > _READMISSION_LEASES * context.timing.lease

    def _give_up(self, context: Context) -> list[Effect]:
        self._has_given_up = True
        self._ban_from_this_node(context)
        text = (
            "this node is still evicted; stopping the resources with `on-doubt: start`,"
            " so that another node can start them"
        )
        return [LogNote(note=Note(name="isolated", level=Level.WARNING, text=text))]

    def _resume(self, context: Context) -> list[Effect]:
        """End the bans, because the node that took the resources may have failed."""
        self._has_given_up = False
        self._queue.append(ReportIsolation(node=context.node, wall=context.wall))
        return [_CUT_OFF_NOTE]

    def begin_stop(self) -> None:
        """Give up the resources, because the daemon is about to exit."""
        self._is_stopping = True

    def may_stop(self) -> bool:
        """Tell whether none of them may still be running here."""
        context = self._real()
        state = self.observed(context.state)
        return not any(
            history is not None and may_be_active(history)
            for name in started_without_quorum(state.configuration)
            if not is_in_maintenance(state, name)
            for history in [state.status.of(context.node, name)]
        ) and not (self.state is not None and self._is_probing)

    def _ban_from_this_node(self, context: Context) -> None:
        if self.state is not None:
            self._queue += exit_bans(self.state, context.node, context.wall)
        elif context.now >= self._ban_due:
            self._ban_due = context.now + _BAN_RETRY
            for each in exit_bans(context.state, context.node, context.wall):
                self._submit(each, context.now)

    def on_removed(self) -> list[Effect]:
        """Stop everything for good: the peers ignore a node that they have removed."""
        was_removed, self._is_removed = self._is_removed, True
        if self.state is None or was_removed:
            return []
        old = self.state.configuration
        stopped = replace(old, properties=replace(old.properties, stop_all=True))
        self.state = replace(self.state, configuration=stopped)
        self._queue = deque(e for e in self._queue if isinstance(e, commands.Record))
        return self._lead(is_probing=False)

    def _begin(self, context: Context, *, is_cut_off: bool) -> list[Effect]:
        node, boot = context.node, context.membership.boot
        self.state = isolated_state(context.state, node, boot, context.wall)
        self._inbox = OperationInbox(node, is_isolated=True)
        self._since = context.now
        self._copied_at = self._copied_at or context.state.index
        self._inbox.take_ready(self.state, lease_valid=False)  # Nothing to adopt.
        self._is_reported, self._report = False, None
        return [_CUT_OFF_NOTE] * is_cut_off + self._lead(is_probing=True)

    def _lead(self, *, is_probing: bool) -> list[Effect]:
        """Start a coordinator. The first only probes, which also renews attributes."""
        context = self._real()
        self._serial += 1
        prefix = f"{ISOLATED_ID_PREFIX}{self._instance}.{self._serial}."
        self._coordinator = CoordinatorMachine(context.node, id_prefix=prefix)
        self._is_probing, self._plans = is_probing, {}
        return self._route(self._coordinator.lead(0, context.wall))

    def _end(self, context: Context) -> list[Effect]:
        assert self.state is not None, "the node is isolated"
        histories = list(self.state.status.histories_on(context.node))
        self.state = self._coordinator = self._inbox = self._merged = None
        self._has_given_up = context.membership.has_stopped_unleased = False
        self._queue.clear()
        for each in self._attributes.values():
            self._submit(each, context.now)
        self._attributes, self._report_due, self._starts_at = {}, context.now, None
        has_index = context.state.format >= MISSED_RESTART_FORMAT
        self._report = ReportIsolation(
            node=context.node,
            seconds=context.now - self._since,
            started=tuple(filter(None, map(activating_operation, histories))),
            wall=context.wall,
            copied_at=self._copied_at if has_index else 0,
        )
        return [
            effect
            for history in histories
            for monitor in history.recurring.values()
            for effect in self._host.feed_executor(Cancel(operation=monitor))
        ]

    def on_applied(self, command: Command) -> list[Effect]:
        """React to a command of the real log."""
        if command == self._report:
            self._is_reported, self._report, self._copied_at = True, None, 0
        context = self._real()
        if not started_without_quorum(context.state.configuration):
            return []
        starts = tuple(_to_announce(command, context.state, context.node))
        return [AnnounceAddresses(starts=starts)] if starts else []

    def take_result(self, result: OperationResult) -> bool:
        """Queue the result if it is of a private operation, and tell whether it is."""
        if not result.operation_id.startswith(ISOLATED_ID_PREFIX):
            return False
        if self.state is None:
            self._stale.append(result)
        else:
            self._queue.append(commands.Record(results=(result,)))
        return True

    def take_attributes(self, command: commands.SetAttributes) -> bool:
        """Queue a change of this node's transient attributes while it is isolated."""
        if self.state is None:
            return False
        is_own = only_transient_of(self._real().node, command.changes)
        self._queue += [command] if is_own else []
        return is_own

    def on_plan(self, event: Planned | PlanFailed) -> list[Effect]:
        """Process the planner's response to a request of the private coordinator."""
        number = self._plans.pop(event.correlation_id, None)
        if number is None or self._coordinator is None:
            return []
        if isinstance(event, PlanFailed):
            return self._route(self._coordinator.plan_failed(number, event.error))
        context = self._context()
        effects = self._route(
            self._coordinator.planned(number, event.transition, context)
        )
        return effects if self._queue else [*effects, *self._end_probing()]

    @property
    def has_work(self) -> bool:
        """Whether `flush` must be called."""
        return bool(self._queue or self._stale or self._has_ready_starts)

    def flush(self) -> list[Effect]:
        """Apply the queued commands to the private state; dispatch afterwards."""
        effects: list[Effect] = []
        self._has_ready_starts = False
        while self._stale:
            done = Recorded(operation_id=self._stale.pop().operation_id)
            effects += self._host.feed_executor(done)
        while self._queue:
            effects += self._apply(self._queue.popleft())
        return effects

    def dispatch_operations(
        self, must_wait: Callable[[Operation], bool]
    ) -> list[Effect]:
        """Pass the private operations to the executor, except those to hold back."""
        if self.state is None or self._inbox is None:
            return []
        marked = started_without_quorum(self.state.configuration)

        def waits(operation: Operation) -> bool:
            is_marked = history_name(operation.instance) in marked
            is_start = is_marked and operation.operation == "start"
            return (is_start and self._starts_at is not None) or must_wait(operation)

        return self._host.dispatch_from(self._inbox, self.state, waits)

    def _apply(self, command: Command) -> list[Effect]:
        if self.state is None or self._inbox is None or self._coordinator is None:
            return []
        if self._is_probing and isinstance(command, commands.Intend):
            probes = (e for e in command.operations if e.operation == "monitor")
            command = commands.Intend(
                operations=tuple(each for each in probes if not each.interval),
                transition=command.transition,
                planned_at=command.planned_at,
                wall=command.wall,
            )
        proposal = Proposal(request="", command=command)
        self.state, _ = apply(self.state, self.state.index + 1, proposal)
        effects: list[Effect] = [
            LogNote(note=_marked(history_note(each)))
            for each in self.state.history
            if each.index == self.state.index and each.kind != "coordinator"
        ]
        if isinstance(command, commands.SetAttributes):
            self._remember_attributes(command, self.state)
            # A check may pass because the network is back, before a peer is heard.
            context = self._real()
            self._starts_at = context.now + context.timing.loss
        self._inbox.on_command(command)
        if not self._is_probing or isinstance(command, commands.TakeOver):
            effects += self._route(self._coordinator.applied(command, self._context()))
        elif isinstance(command, commands.Record | commands.Intend):
            effects += self._end_probing()
        return effects

    def _end_probing(self) -> list[Effect]:
        assert self.state is not None, "the node is isolated"
        is_pending = any(each.pending for each in self.state.status.history.values())
        if not self._is_probing or is_pending:
            return []
        return self._lead(is_probing=False)

    def _remember_attributes(
        self, command: commands.SetAttributes, state: Replicated
    ) -> None:
        """Keep the resulting values for the real log."""
        for change in command.changes:
            values = (
                each.value
                for each in state.status.attributes_on(change.node)
                if (each.name, each.kind) == (change.name, change.kind)
            )
            final: AttributeChange = replace(change, value=next(values, None))
            key = (change.name, change.kind.value)
            self._attributes[key] = replace(command, changes=(final,), dampen=None)

    def _context(self) -> Context:
        assert self.state is not None, "the node is isolated"
        return replace(self._real(), state=self.state)

    def _route(self, wanted: Iterable[coordinator_effects.Effect]) -> list[Effect]:
        effects: list[Effect] = []
        for each in wanted:
            match each:
                case coordinator_effects.Propose(command=command):
                    if isinstance(command, _PRIVATE_COMMANDS):
                        self._queue.append(command)
                case coordinator_effects.Plan():
                    self._serial += 1
                    self._plans[-self._serial] = each.correlation_id
                    request = RequestPlan(
                        correlation_id=-self._serial, state=each.state
                    )
                    effects.append(request)
                case coordinator_effects.LogNote(note=note):
                    if note.name not in ("settled", "transition"):
                        effects.append(LogNote(note=_marked(note)))
        return effects


def _marked(note: Note) -> Note:
    return replace(note, text=f"without quorum: {note.text}")


def _to_announce(
    command: Command, state: Replicated, node: NodeName
) -> Iterator[Operation]:
    """Yield the starts of what runs here, if another node may have announced it."""
    marked = started_without_quorum(state.configuration)
    match command:
        case commands.Record(results=results):
            stops = (e for e in results if e.operation == "stop" and e.node != node)
            names = marked & {history_name(each.instance) for each in stops}
        case ReportIsolation() | commands.Admit() if not state.is_remote(command.node):
            names = marked
        case _:
            return
    for name in sorted(names):
        history = state.status.of(node, name)
        if history is not None and history.started is not None:
            yield history.started
