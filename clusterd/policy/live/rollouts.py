"""Plan rolling updates: apply changed parameters to one clone instance at a time.

The scheduler would restart all outdated instances at once. `cib` therefore hides the
change of the instances that `Status.rollouts` lists as waiting, and this module
computes that list. It uses two trial runs: one that hides every change shows whether a
clone is still busy, and one that hides none shows which resources restart with it.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

from clusterd.model.backoff import is_missing_software
from clusterd.model.cluster import ClusterState
from clusterd.model.digest import digest
from clusterd.model.inheritance import ancestry
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.resource import Clone, primitives_of
from clusterd.model.result import FailCount, Outcome
from clusterd.model.rollout import EarlierFailure, Rollout, RolloutPhase
from clusterd.model.status import NodeHistory
from clusterd.policy.decide import Decision, decide
from clusterd.policy.digest import digest_of
from clusterd.policy.live.action_order import describe, order_actions
from clusterd.policy.live.cib import to_cib
from clusterd.policy.live.context import DecisionContext
from clusterd.policy.live.failure_expiry import expired_fail_counts
from clusterd.policy.live.outdated import Candidate, outdated_clones
from clusterd.policy.live.retries import due_retries
from clusterd.policy.world.action import Action

_Place = tuple[NodeName, ResourceName]


def decide_with_rollouts(state: ClusterState) -> DecisionContext:
    """Run the scheduler; the context's state has the rollouts that are due now."""
    context = _run_scheduler(state)
    advanced = advance_rollouts(state, context.decision)
    return context if advanced is state else _run_scheduler(advanced)


def advance_rollouts(state: ClusterState, decision: Decision) -> ClusterState:
    """Return the state with its rollouts brought up to date; itself if they are.

    `decision` is any decision about this configuration; it resolves the parameters.
    """
    context = DecisionContext(state=state, decision=decision)
    clones = outdated_clones(context)
    if not clones and not state.status.rollouts:
        return state
    known = {each.clone: each for each in state.status.rollouts}
    rollouts = [_continued(context, e, clones[e], known.get(e)) for e in clones]
    if state.scope is not None and state.scope.is_batch:
        rollouts = [_as_committed(each, known.get(each.clone)) for each in rollouts]
    elif any(each.phase is not RolloutPhase.PAUSED for each in rollouts):
        rollouts = _take_turns(state, rollouts, clones)
    advanced = _with_rollouts(state, rollouts)
    return state if advanced.status.rollouts == state.status.rollouts else advanced


def _as_committed(rollout: Rollout, committed: Rollout | None) -> Rollout:
    """Let only the committed `current` instance proceed: a batch gives no turns."""
    place = committed.current.place if committed and committed.current else None
    return replace(
        rollout,
        current=next((each for each in rollout.waiting if each.place == place), None),
        waiting=tuple(each for each in rollout.waiting if each.place != place),
    )


def _run_scheduler(state: ClusterState) -> DecisionContext:
    return DecisionContext(state=state, decision=decide(to_cib(state), state.now_wall))


def _with_rollouts(state: ClusterState, rollouts: Iterable[Rollout]) -> ClusterState:
    ordered = tuple(sorted(rollouts, key=lambda each: each.clone))
    return replace(state, status=replace(state.status, rollouts=ordered))


def _continued(
    context: DecisionContext,
    clone: ResourceName,
    candidates: list[Candidate],
    before: Rollout | None,
) -> Rollout:
    """Return the clone's rollout with every outdated instance waiting."""
    target = _target(context, clone)
    is_paused = all(each.obstacle for each in candidates)
    rollout = Rollout(
        clone=clone,
        target=target,
        phase=RolloutPhase.PAUSED if is_paused else RolloutPhase.WAITING,
        cause=candidates[0].obstacle if is_paused else "",
        waiting=tuple(each.outdated for each in candidates),
        earlier_failures=_earlier_failures(context, candidates, before, target),
        base_version=before.base_version if before else context.state.version - 1,
    )
    return _with_omitted_members(context, rollout, before)


def _with_omitted_members(
    context: DecisionContext, rollout: Rollout, before: Rollout | None
) -> Rollout:
    """Add what a plan needs to know about remote members outside of its input."""
    state = context.state
    if state.scope is None:
        return rollout
    previous = before.previous if before else None
    current = before.current if before else None
    is_updated = current and current.place not in {e.place for e in rollout.waiting}
    if current and is_updated and current.node in context.remotes.selected:
        previous = current.node
    alike = sum(state.scope.represented.get(each.node, 0) for each in rollout.waiting)
    is_same = before is not None and before.target == rollout.target
    return replace(
        rollout,
        unlisted=state.scope.omitted_outdated.get(rollout.clone, 0) + alike,
        previous=previous,
        since_wall=before.since_wall if before and is_same else state.now_wall,
    )


def _target(context: DecisionContext, clone: ResourceName) -> str:
    """Return a digest that changes with the parameters of any instance."""
    digests = {
        digest_of(resolved): ""
        for leaf in context.world.by_id[clone].leaves()
        for node in context.world.nodes
        if node.name not in context.remotes.selected
        if (resolved := context.resolved(leaf, node)) is not None
    }
    # The remote members in the input vary, so their rules count instead of the results.
    configuration = context.state.configuration
    top = configuration.top_of(clone)
    if top is not None and (context.remotes.selected or context.state.scope):
        for part in primitives_of(top):
            rules = (e for each in ancestry(configuration, part) for e in each.rules)
            digests |= {repr((e.when, sorted(e.params.items()))): "" for e in rules}
    return digest(clone, digests)


def _earlier_failures(
    context: DecisionContext,
    candidates: list[Candidate],
    before: Rollout | None,
    target: str,
) -> tuple[EarlierFailure, ...]:
    """Return the failures of clone instances that these parameters did not cause.

    They happened before the parameters were set, or beside a waiting instance.
    """
    status = context.state.status
    known = {(e.node, e.name): e for e in (before.earlier_failures if before else ())}
    current = before.current.place if before and before.current else None
    untouched = [each for each in candidates if each.outdated.place != current]
    own = {(each.outdated.node, name) for each in untouched for name in each.parts}
    nodes = {each.outdated.node for each in untouched}
    clone = context.clones[candidates[0].parts[0]]
    is_new_target = before is None or before.target != target
    for count in status.fail_counts:
        name = history_name(count.instance)
        top, place = context.clones.get(name), (count.node, name)
        is_untouched = place in own if top is clone else count.node in nodes
        if top is None or not (is_new_target or is_untouched):
            continue
        was_down = place in known and known[place].was_down
        if before is None:
            was_down = not _is_running(status.of(count.node, name))
        known[place] = EarlierFailure(
            node=count.node,
            name=name,
            last_wall=count.last_wall,
            streak=count.streak,
            was_down=was_down,
        )
    return tuple(known[place] for place in sorted(known))


def _is_running(history: NodeHistory | None) -> bool:
    return history is not None and history.started is not None and not history.failure


def _take_turns(
    state: ClusterState,
    rollouts: list[Rollout],
    clones: dict[ResourceName, list[Candidate]],
) -> list[Rollout]:
    """Let each rollout proceed, unless it restarts the same resources as another.

    An update in progress comes first, then the rollout with the most dependents: it
    updates their instances too.
    """
    unrestricted = _run_scheduler(_with_rollouts(state, ()))
    activity = _activity(_run_scheduler(_with_rollouts(state, rollouts)))
    current = {e.clone: e.current.place for e in state.status.rollouts if e.current}
    gates = [
        _Gate(
            state=state,
            rollout=each,
            candidates=clones[each.clone],
            affected=_affected(unrestricted, each.clone),
            current=current.get(each.clone),
        )
        for each in rollouts
        if each.phase is not RolloutPhase.PAUSED
    ]
    gates.sort(key=lambda each: (each.in_progress() is None, -len(each.affected)))
    found = [each for each in rollouts if each.phase is RolloutPhase.PAUSED]
    claims: dict[ResourceName, Rollout] = {}
    for gate in gates:
        ahead = next((claims[e] for e in gate.affected if e in claims), None)
        found.append(gate.advance(activity, ahead))
        for name in gate.affected:
            claims.setdefault(name, found[-1])
    return found


def _affected(context: DecisionContext, clone: ResourceName) -> list[ResourceName]:
    """Return the clone, then the top-level resources that start again after it."""
    leaves = context.world.by_id[clone].leaves()
    queue = [e for leaf in leaves for e in leaf.actions if e.task == "start"]
    queue = [each for each in queue if each.in_graph]
    seen: set[Action] = set(queue)
    found: set[ResourceName] = set()
    while queue:
        action = queue.pop()
        if action.resource is not None and action.task in ("start", "promote"):
            found.add(ResourceName(action.resource.top.id))
        for edge in action.after:
            if edge.flags and edge.then.in_graph and edge.then not in seen:
                seen.add(edge.then)
                queue.append(edge.then)
    return [clone, *sorted(found - {clone})]


def _activity(context: DecisionContext) -> dict[ResourceName, str]:
    """Return an unfinished operation of each busy top-level resource.

    A monitor is unfinished until its first result.
    """
    state = context.state
    found: dict[ResourceName, str] = {}
    online = {each.name for each in state.members if each.state is MemberState.ONLINE}
    for _, history in sorted(state.status.history.items()):
        top = state.configuration.top_of(history_name(history.instance))
        tasks = [each.operation for each in history.pending]
        tasks += [
            f"first {each.operation}"
            for each in history.monitors.values()
            if each.outcome is Outcome.PENDING and each.operation == "monitor"
        ]
        if top is not None and tasks and history.node in online:
            text = f"{tasks[0]} of {history.instance} on {history.node}"
            found.setdefault(top.name, text)
    order = order_actions(context)
    for action in (*order.actions, *order.waiting):
        if action.resource is not None:
            name = ResourceName(action.resource.top.id)
            found.setdefault(name, describe(context, action))
    lifted = [(each.node, each.name) for each in expired_fail_counts(context)]
    lifted += [(e.node, history_name(e.instance)) for e in due_retries(context)]
    for node, primitive in lifted:  # A start may follow.
        if (top := state.configuration.top_of(primitive)) is not None:
            found.setdefault(top.name, f"retry of {primitive} on {node}")
    return found


@dataclass(frozen=True, slots=True, kw_only=True)
class _Gate:
    """The health gate of one rollout."""

    state: ClusterState
    rollout: Rollout
    candidates: list[Candidate]
    affected: list[ResourceName]
    current: _Place | None
    """The instance whose update the committed rollout has begun."""

    def in_progress(self) -> Candidate | None:
        """Return the instance whose update has begun, if it is still outdated.

        It keeps its turn; otherwise a new plan would restart its stopped dependents.
        """
        ready = (each for each in self.candidates if not each.obstacle)
        return next((e for e in ready if e.outdated.place == self.current), None)

    def advance(
        self, activity: dict[ResourceName, str], ahead: Rollout | None
    ) -> Rollout:
        """Return the rollout's next phase; `ahead` is one that has precedence."""
        queue = self._queue()
        rollout = replace(self.rollout, waiting=tuple(each.outdated for each in queue))
        failure = next(self._failures(queue[0]), None)
        if failure is not None:
            clone, cause = failure
            return replace(
                rollout, phase=RolloutPhase.HALTED, cause=cause, failed=clone
            )
        if ahead is not None and ahead.is_halted:
            return replace(
                rollout, phase=ahead.phase, cause=ahead.cause, failed=ahead.failed
            )
        if ahead is not None:
            return replace(rollout, cause=f"waiting for the rollout of {ahead.clone}")
        busy = [activity[each] for each in self.affected if each in activity]
        if not queue[0].is_degraded:
            busy += self._degraded()
        if busy and self.in_progress() is None:
            return replace(rollout, cause=f"waiting for the {busy[0]}")
        return replace(
            rollout,
            phase=RolloutPhase.UPDATING,
            current=rollout.waiting[0],
            waiting=rollout.waiting[1:],
        )

    def _queue(self) -> list[Candidate]:
        """Sort the instances: failed ones first, degraded and promoted ones last."""
        begun = self.in_progress()
        return sorted(
            self.candidates,
            key=lambda each: (
                each is not begun,
                bool(each.obstacle),
                each.is_promoted,
                not each.has_failed,
                each.is_degraded,
            ),
        )

    def _degraded(self) -> Iterator[str]:
        """Describe the updated instances whose monitors report degraded."""
        clone = self.state.configuration.top_of(self.rollout.clone)
        assert clone is not None, "only configured clones have a rollout"
        outdated = {
            (e.outdated.node, name) for e in self.candidates for name in e.parts
        }
        for member in self.state.members:
            for part in primitives_of(clone):
                history = self.state.status.of(member.name, part.name)
                if history is None or (member.name, part.name) in outdated:
                    continue
                if any(each.is_degraded for each in history.monitors.values()):
                    yield f"degraded {history.instance} on {member.name} to recover"

    def _failures(self, following: Candidate) -> Iterator[tuple[ResourceName, str]]:
        """Yield the failures that halt the rollout, each with its clone."""
        counts = {
            (each.node, history_name(each.instance)): each
            for each in self.state.status.fail_counts
        }
        for name in self.affected:
            clone = self.state.configuration.top_of(name)
            if not isinstance(clone, Clone):
                continue
            parts = {each.name for each in primitives_of(clone)}
            for place in sorted(each for each in counts if each[1] in parts):
                if self._halts(clone, counts[place], following):
                    yield name, _describe(self.state.status.of(*place), place)

    def _halts(self, clone: Clone, count: FailCount, following: Candidate) -> bool:
        name, is_own = history_name(count.instance), clone.name == self.rollout.clone
        history = self.state.status.of(count.node, name)
        failure = history.failure if history is not None else None
        if failure is not None and failure.operation == "stop":
            return is_own
        if history is not None and is_missing_software(history.last):
            return False
        for earlier in self.rollout.earlier_failures:
            if (earlier.node, earlier.name) != (count.node, name):
                continue
            if earlier.last_wall == count.last_wall and earlier.streak >= count.streak:
                return False
            # Its failures say nothing about the change, but risk the last instance.
            if earlier.was_down and not (is_own and self._is_last(clone, following)):
                return False
        if not _is_running(history):
            return True
        # A restart loop passes a monitor after each start.
        return is_own and bool(count.count or count.restarts)

    def _is_last(self, clone: Clone, following: Candidate) -> bool:
        """Tell whether no instance would run while `following` restarts."""
        names = [each.name for each in primitives_of(clone)]
        return not any(
            all(_is_running(self.state.status.of(member.name, e)) for e in parts)
            for member in self.state.members
            for parts in ([[each] for each in names] if clone.copies else [names])
            if member.state is MemberState.ONLINE
            and (member.name, parts[0]) != (following.outdated.node, following.parts[0])
        )


def _describe(history: NodeHistory | None, place: _Place) -> str:
    node, name = place
    result = history.last_failure if history is not None else None
    if result is None:
        return f"{name} failed on {node}"
    why = result.reason or f"exit {result.code.value}"
    return f"{result.operation} of {name} failed on {node}: {why}"
