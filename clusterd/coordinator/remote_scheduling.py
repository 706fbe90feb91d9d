"""Decide when to plan which remote members, apart from the main plan.

A remote member is planned again when something about it changes, when a change concerns
all of them, or when it was waiting for the main plan. Converged members cost nothing.
"""

from collections.abc import Collection, Hashable, Iterable
from dataclasses import dataclass, replace
from itertools import chain
from math import inf

from clusterd.coordinator.outdated_plans import unconcerned_part
from clusterd.coordinator.remote_partition import RemotePartition
from clusterd.coordinator.remote_transitions import RemoteTransitions
from clusterd.model.attribute import AttributeKind
from clusterd.model.cluster import ClusterState
from clusterd.model.cluster import Scope as PlanScope
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.result import ExitCode
from clusterd.model.rollout import Rollout
from clusterd.model.status import HoldKind
from clusterd.model.transition import Transition, Verb
from clusterd.policy.remotes.independence import dependencies_of
from clusterd.policy.remotes.slices import with_remotes
from clusterd.state import command as commands
from clusterd.state.command import Command
from clusterd.state.command_table import Scope, properties_of
from clusterd.state.replicated import Replicated

BATCH_SIZE = 12
"""Remote members in one plan. The next main plan may have to wait for its end."""
RETRY_AFTER = 1.0
"""Seconds before a member is planned again after a rejected operation."""


@dataclass(slots=True, kw_only=True)
class _Request:
    """The batch that is being planned."""

    correlation_id: int
    batch: frozenset[NodeName]
    view: ClusterState
    """The whole state at the time of the request."""
    nodes: set[NodeName]
    """Its members, without those that have changed since."""
    has_old_context: bool = False


class RemoteScheduler:
    """The queue of remote members to plan, and their running transitions."""

    def __init__(self) -> None:
        self.partition = RemotePartition()
        self.transitions = RemoteTransitions()
        self._changed: dict[NodeName, None] = {}
        self._unchecked: dict[NodeName, None] = {}
        """The members to plan after a change that may concern any of them."""
        self._waiting: set[NodeName] = set()
        self._alone: set[NodeName] = set()
        """The members of a batch on which the scheduler failed."""
        self._discarded: set[NodeName] = set()
        """The members whose latest plan was outdated when it arrived."""
        self._recheck_wall: dict[NodeName, float] = {}
        self._poll_at = 0.0
        self._request: _Request | None = None
        self._main = Transition(index=0)
        self._context: Hashable = None
        self._restarters: Hashable = (None, ())
        self._keeps_rollout = False
        self._needs_main_plan = False

    @property
    def is_idle(self) -> bool:
        """Whether every separately planned member has converged."""
        return not self._has_unplanned and self.transitions.is_idle

    @property
    def _has_unplanned(self) -> bool:
        return bool(self._changed or self._unchecked or self._request)

    def pop_main_plan_request(self) -> bool:
        """Tell whether something here makes a new main plan necessary."""
        if self._keeps_rollout and not self._has_unplanned:
            self._keeps_rollout, self._needs_main_plan = False, True
        needs, self._needs_main_plan = self._needs_main_plan, False
        return needs

    def applied(
        self, command: Command, state: Replicated, wall: float
    ) -> Command | None:
        """Handle a committed command; return the part that concerns the main plan."""
        partition = self.partition
        if not state.remotes and not partition.remotes:
            return command
        properties = properties_of(command)
        if properties.scope is Scope.CONFIGURATION:
            first = partition.reconfigure(state)
            self._replan_all()
            self.replan(first)
            return command
        nodes = set(properties.nodes(command))
        were_separate = {each for each in nodes if partition.is_separate(each)}
        partition.update(state, nodes)
        separate = {each for each in nodes if partition.is_separate(each)}
        for node in were_separate - separate:
            self._forget(node)
        is_shared = self._concerns_all(command, state)
        if is_shared:
            partition.update(state, list(partition.remotes))
            self._replan_all()
        self._handle(command, state, sorted(separate))
        self._needs_main_plan |= any(state.member(e) for e in were_separate - separate)
        if state.status.rollouts and any(map(state.status.fail_counts_on, separate)):
            self._check_main_plan(state, wall)
        if isinstance(command, commands.SetRollouts):
            self._check_main_plan(state, wall)
        own = separate | {each for each in were_separate if not state.member(each)}
        if nodes and own == nodes and not is_shared:
            return None
        if isinstance(command, commands.Record):
            self._check_context(state)
            results = tuple(each for each in command.results if each.node not in own)
            return replace(command, results=results)
        return command

    def _handle(
        self, command: Command, state: Replicated, nodes: list[NodeName]
    ) -> None:
        """Record a command's effect on separately planned members."""
        match command:
            case commands.Record(results=results):
                own = (each for each in results if each.node in nodes)
                nodes = [e.node for e in own if self.transitions.needs_plan_after(e)]
                self._wake_main_plan(e.node for e in results if not e.interval)
            case commands.SetAttributes():
                nodes = [
                    e for e in nodes if self.partition.has_new_attributes(state, e)
                ]
            case commands.Forget() | commands.ReportProxy():
                return  # A Forget is part of a plan, and another plan follows that.
            case _:
                pass
        self.replan(nodes)

    def _concerns_all(self, command: Command, state: Replicated) -> bool:
        """Tell whether a command can change the plans of members it does not name."""
        scope = properties_of(command).scope
        if scope is not Scope.CONDITIONAL:
            return scope is not Scope.NAMED
        node: NodeName | None = None
        resource: ResourceName | None = None
        match command:
            case commands.SetHold(hold=hold):
                node = None if hold.kind is HoldKind.WAIT else hold.node
                resource = hold.resource
            case commands.ClearHold() | commands.Restart() | commands.CleanUp():
                node, resource = command.node, command.resource
            case commands.SetConstraint(hold=hold):
                resource = hold.resource if hold else None
            case commands.StartMove(move=move):
                resource = move.resource
            case commands.EndMove():
                resource = command.resource
            case commands.SetAttributes(changes=changes):
                return any(each.kind is AttributeKind.TICKET for each in changes)
            case commands.SetRollouts():
                # A batch that was planned before this commit did not see the restart.
                return bool(self.partition.samples and self._main.waiting)
            case _:
                raise AssertionError(f"no condition for {type(command).__name__}")
        top = resource and state.configuration.top_of(resource)
        return not node and (not top or top.name in self.partition.hosted)

    def replan(self, nodes: Iterable[NodeName]) -> None:
        """Plan these members again, before those that are only to be checked."""
        for node in nodes:
            if self.partition.is_separate(node):
                self._forget(node)
                self._changed[node] = None
                self._wake_main_plan([node])

    def retry_later(self, nodes: Iterable[NodeName], wall: float) -> None:
        """Plan these members again after a pause, which prevents a busy loop."""
        for node in nodes:
            self.transitions.abandon(node)
            self._recheck_wall[node] = wall + RETRY_AFTER

    def _replan_all(self) -> None:
        self.transitions.abandon_all()
        self._unchecked = dict.fromkeys(self.partition.remotes)
        if self._request is not None:
            self._request.nodes.clear()

    def _forget(self, node: NodeName) -> None:
        self.transitions.abandon(node)
        self._waiting.discard(node)
        self._recheck_wall.pop(node, None)
        if self._request is not None:
            self._request.nodes.discard(node)

    def _wake_main_plan(self, nodes: Iterable[NodeName]) -> None:
        """Request a main plan if the latest one may be waiting for one of `nodes`."""
        main = self._main
        if self.partition.samples.isdisjoint(nodes):
            return
        is_blocked = any(each.verb is Verb.BLOCKED for each in main.summary)
        self._needs_main_plan |= bool(main.waiting or is_blocked or not main.index)

    def _check_main_plan(self, state: Replicated, wall: float) -> None:
        """Request a main plan if it has become responsible for another member."""
        view = state.view(has_quorum=True, now_wall=wall)
        wanted = self.partition.belong_in_main_plan(view)
        self._needs_main_plan |= not wanted <= self.partition.in_main_plan

    def main_input(self, state: Replicated, view: ClusterState) -> ClusterState:
        """Return the main plan's input, and hand members over between the plans."""
        before = self.partition.in_main_plan
        found = self.partition.main_input(state, view)
        for node in self.partition.in_main_plan - before:
            self._forget(node)
        self.replan(sorted(before - self.partition.in_main_plan))
        # Until the plan arrives, any change of a sample may be one that it missed.
        self._main, self._needs_main_plan = replace(self._main, index=0), False
        return found

    def main_planned(self, transition: Transition, state: Replicated) -> Transition:
        """Record the main plan; return it with the rollouts to commit."""
        if not self.partition.remotes:
            return transition
        self._main = transition
        partition = self.partition
        # The next window may join the plan that follows this transition.
        is_moved = partition.record_outdated(
            partition.in_main_plan, transition.outdated
        )
        self._needs_main_plan |= is_moved and not transition.actions
        self._check_context(state)
        kept = list(self._unfinished_rollouts(transition, state))
        self._keeps_rollout = bool(kept) and self._has_unplanned
        rollouts = sorted((*transition.rollouts, *kept), key=lambda each: each.clone)
        return replace(transition, rollouts=tuple(rollouts))

    def _unfinished_rollouts(
        self, transition: Transition, state: Replicated
    ) -> Iterable[Rollout]:
        """Yield the rollouts that the plan ends, although members may be outdated.

        A new record would not know which failures came after the change.
        """
        planned = {each.clone for each in transition.rollouts}
        for each in state.status.rollouts:
            if each.clone in planned or each.clone not in self.partition.hosted:
                continue
            if self._has_unplanned or self.partition.has_outdated(each.clone):
                yield each

    def _check_context(self, state: Replicated) -> None:
        """Plan the members again that depend on a change in the main plan."""
        partition, main = self.partition, self._main
        dependencies = dependencies_of(state.configuration)
        clones = dependencies.independent.intersection(partition.hosted)
        tops = {e for name in clones for e in dependencies.restarted_by.get(name, ())}
        restarters = (partition.context_facts(state, main, tops), _fatal(state, clones))
        if restarters != self._restarters:
            self._replan_all()
        context = partition.context_facts(state, main, dependencies.context_of(clones))
        if context != self._context:
            self._unchecked.update(dict.fromkeys(sorted(self._waiting)))
            self._waiting = set()
            if self._request is not None:
                self._request.has_old_context = True
        self._restarters, self._context = restarters, context

    def recheck_all(self) -> None:
        """Make the pending rechecks of all members due."""
        self._recheck_wall = dict.fromkeys(self._recheck_wall, -inf)

    def poll(self, state: Replicated, now: float, wall: float) -> None:
        """Plan the members again for which something has expired."""
        if now < self._poll_at or not self.partition.remotes:
            return
        self._poll_at = now + RETRY_AFTER
        self.replan(self.transitions.pop_overdue(now))
        self.replan([node for node, due in self._recheck_wall.items() if due <= wall])
        view = state.view(has_quorum=True, now_wall=wall)
        nodes = self.partition.pop_undeferred(view)
        self.replan(sorted(nodes))
        self._needs_main_plan |= not all(map(self.partition.is_separate, nodes))

    def request_batch(
        self, correlation_id: int, state: Replicated, wall: float
    ) -> ClusterState | None:
        """Return the input for the next batch, or None if there is none to plan."""
        if self._request is not None or not self._has_unplanned:
            return None
        batch = self._take_batch(state)
        if not batch:
            return None
        view = state.view(has_quorum=True, now_wall=wall)
        self._request = _Request(
            correlation_id=correlation_id,
            batch=frozenset(batch),
            view=view,
            nodes=set(batch),
        )
        return self.partition.batch_input(state, view, batch)

    def _take_batch(self, state: Replicated) -> list[NodeName]:
        """Remove and return the next members of the queue.

        A member with a failure or a pending operation is planned alone, because these
        can hold back the actions of a whole clone.
        """
        batch: list[NodeName] = []
        taken: list[NodeName] = []
        for node in chain(self._changed, self._unchecked):
            if node in self.transitions.uncommitted or node in batch:
                continue
            if not self._may_need_actions(state, node):
                taken.append(node)
                continue
            is_alone = node in self._alone or _has_failures_or_work(state, node)
            if is_alone and batch:
                break
            batch.append(node)
            if is_alone or len(batch) == BATCH_SIZE:
                break
        self._needs_main_plan |= self.partition.record_outdated(
            [each for each in taken if self.partition.is_separate(each)], ()
        )
        for node in (*taken, *batch):
            self._changed.pop(node, None)
            self._unchecked.pop(node, None)
        for node in batch:
            self._forget(node)
            self._alone.discard(node)
        return batch

    def _may_need_actions(self, state: Replicated, node: NodeName) -> bool:
        member = state.member(node)
        if member is None or not self.partition.is_separate(node):
            return False
        is_down = member.state in (MemberState.OFFLINE, MemberState.PENDING)
        return not is_down or bool(state.status.fail_counts_on(node))

    def is_requested(self, correlation_id: int) -> bool:
        """Tell whether this is the id of the batch that is being planned."""
        request = self._request
        return request is not None and request.correlation_id == correlation_id

    def batch_planned(
        self, name: str, transition: Transition, state: Replicated, wall: float
    ) -> Transition:
        """Start a batch's plan; return the part that is still valid."""
        request, self._request = self._request, None
        assert request is not None, "checked with `is_requested`"
        nodes = request.nodes
        self.transitions.start(name, transition, sorted(nodes))
        self._needs_main_plan |= self.partition.record_outdated(
            nodes, transition.outdated
        )
        for node in sorted(nodes):
            if transition.recheck_wall is not None:
                self._recheck_wall[node] = transition.recheck_wall
            # Whether a failure may lead to fencing depends on the full members.
            if node in transition.waiting or state.status.fail_counts_on(node):
                self._waiting.add(node)
                if request.has_old_context:
                    self._unchecked[node] = None
        current = _restricted(transition, nodes)
        if not (changed := self._discard_or_keep(request, transition)):
            return current
        view = state.view(has_quorum=True, now_wall=wall)
        first = self._first_actions(_restricted(transition, changed), request, view)
        self.transitions.start(name, first, changed)
        return replace(
            current,
            actions=(*current.actions, *first.actions),
            retries=(*current.retries, *first.retries),
            probes=(*current.probes, *first.probes),
        )

    def _discard_or_keep(
        self, request: _Request, transition: Transition
    ) -> list[NodeName]:
        """Queue the changed members with work; return those outdated once before."""
        busy = {each.node for each in transition.actions}
        busy.update(each.node for each in transition.retries)
        busy.update(each.node for each in transition.probes)
        outdated = (request.batch - request.nodes) & busy
        changed = sorted(filter(self.partition.is_separate, outdated))
        self._changed.update(dict.fromkeys(changed))
        again = [each for each in changed if each in self._discarded]
        self._discarded = (self._discarded - request.batch).union(changed)
        return again

    def _first_actions(
        self, transition: Transition, request: _Request, view: ClusterState
    ) -> Transition:
        """Return what may be done for changed members before they are planned again."""
        included = request.batch | self.partition.in_main_plan
        scope = PlanScope(is_batch=True)
        before, after = (with_remotes(e, included, scope) for e in (request.view, view))
        valid = unconcerned_part(transition, before, after)
        return replace(valid, actions=tuple(e for e in valid.actions if not e.after))

    def batch_failed(self) -> None:
        """Queue the members of a failed plan last, and singly to isolate the cause."""
        request, self._request = self._request, None
        assert request is not None, "checked with `is_requested`"
        self._alone |= request.nodes
        self._unchecked.update(dict.fromkeys(sorted(request.nodes)))


def next_hold_expiry(state: Replicated, wall: float) -> float:
    """Return when the next hold ends, including those that the main plan omits."""
    ends = (each.until_wall for each in state.status.holds)
    return min((each for each in ends if each is not None and each > wall), default=inf)


def _restricted(transition: Transition, nodes: Collection[NodeName]) -> Transition:
    return replace(
        transition,
        actions=tuple(each for each in transition.actions if each.node in nodes),
        retries=tuple(each for each in transition.retries if each.node in nodes),
        probes=tuple(each for each in transition.probes if each.node in nodes),
    )


def _has_failures_or_work(state: Replicated, node: NodeName) -> bool:
    status = state.status
    return bool(status.fail_counts_on(node)) or any(
        each.pending or each.failure for each in status.histories_on(node)
    )


def _fatal(state: Replicated, clones: Collection[ResourceName]) -> Hashable:
    """Return the failures on full members that stop a clone everywhere (HIS-56)."""
    return tuple(
        (each.node, each.instance, member.state)
        for member in state.full_members
        for each in state.status.histories_on(member.name)
        if each.last_failure and each.last_failure.code is ExitCode.NOT_CONFIGURED
        if (top := state.configuration.top_of(history_name(each.instance)))
        if top.name in clones
    )
