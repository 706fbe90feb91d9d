"""Confirm a switchover that promotion scores cause, before it is carried out.

An agent sets the scores one at a time, so a plan can see half of an update. Only its
node knows whether the agent is still running. But a node runs one operation of a
resource at a time: once an extra monitor has ended there, so has every earlier call.

A plan that demotes a healthy, outranked primary is therefore discarded. The following
plans see that primary with the highest score, until the extra monitors have ended. If
they demote it nevertheless, the scores are not the cause, and nothing waits.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace

from clusterd.coordinator.progress import COMMIT_TIMEOUT
from clusterd.model.activity import may_be_active
from clusterd.model.attribute import AttributeKind, NodeAttribute
from clusterd.model.cluster import ClusterState
from clusterd.model.format_changes import CONFIRMED_SWITCHOVER_FORMAT
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.promotion import promotion_score
from clusterd.model.resource import Clone, primitives_of
from clusterd.model.status import NodeHistory, Operation
from clusterd.model.transition import ActionKind, Transition
from clusterd.state.activity import is_promoted
from clusterd.state.command import Command, Intend
from clusterd.state.operations import CHANGES
from clusterd.state.replicated import Replicated


class SwitchoverChecks:
    """Keeps outranked primaries promoted until their agents have finished scoring.

    Each `ClusterState` is that of the main plan, with the real scores.
    """

    def __init__(self) -> None:
        self._held: dict[ResourceName, list[Operation]] = {}
        """By clone, the operations to wait for; empty until they are dispatched."""
        self._uncommitted: dict[str, float] = {}
        """By operation id, when an extra monitor was proposed."""
        self._confirmed: set[ResourceName] = set()
        """The clones whose scores count, until they are demoted or no plan wants it."""
        self._raised: set[ResourceName] = set()
        """The clones whose scores were altered in the input of the latest plan."""

    def state_for_planning(self, state: ClusterState) -> ClusterState:
        """Return the state in which the held primaries have the highest score."""
        found = {name: _ranking(state, name) for name in self._held}
        rankings = {name: each for name, each in found.items() if each is not None}
        self._held = {name: self._held[name] for name in rankings}
        self._raised = set(rankings)
        for each in rankings.values():
            state = _with_raised_scores(state, each)
        return state

    def accepts(self, transition: Transition, state: ClusterState) -> bool:
        """Tell whether the plan for `state` may be executed; otherwise plan again."""
        if state.log_format < CONFIRMED_SWITCHOVER_FORMAT:
            return True
        demoted = _demoted(transition, state)
        self._confirmed &= {*demoted, *self._raised}
        is_accepted = True
        for name, nodes in demoted.items():
            if name in self._raised:
                # The successor must be chosen by the real scores.
                self._confirm(name)
                is_accepted = False
            elif name not in self._confirmed and _is_in_doubt(state, name, nodes):
                self._held[name] = []
                is_accepted = False
        return is_accepted

    def begin(
        self,
        state: ClusterState,
        assign_id: Callable[[Operation], Operation],
        now: float,
    ) -> list[Operation]:
        """Return the extra monitors to dispatch, once a plan has been accepted."""
        monitors: list[Operation] = []
        for name in [name for name, awaited in self._held.items() if not awaited]:
            ranking = _ranking(state, name)
            histories = ranking.scorers if ranking else ()
            new = [assign_id(e) for each in histories for e in _extra_monitor(each)]
            self._held[name] = [*new, *(e for each in histories for e in each.pending)]
            if not self._held[name]:
                self._confirm(name)
            monitors += new
        self._uncommitted.update((each.operation_id, now) for each in monitors)
        return monitors

    def applied(self, command: Command, state: Replicated) -> None:
        """Confirm the scores of the clones whose awaited operations have all ended."""
        if isinstance(command, Intend):
            for each in command.operations:
                self._uncommitted.pop(each.operation_id, None)
            self._confirmed -= {
                each.clone for each in command.operations if each.operation == "demote"
            }
        for name, awaited in list(self._held.items()):
            if awaited and not any(self._is_pending(each, state) for each in awaited):
                self._confirm(name)

    def drop_lost_proposals(self, now: float) -> None:
        """End the holds whose monitors were never committed; a plan renews them."""
        lost = {k for k, at in self._uncommitted.items() if now - at >= COMMIT_TIMEOUT}
        for name, awaited in list(self._held.items()):
            if any(each.operation_id in lost for each in awaited):
                del self._held[name]
        for operation_id in lost:
            del self._uncommitted[operation_id]

    @property
    def needs_plan(self) -> bool:
        """Whether the latest plan has kept a primary that is no longer held."""
        return not self._raised <= self._held.keys()

    def _confirm(self, name: ResourceName) -> None:
        self._held.pop(name, None)
        self._confirmed.add(name)

    def _is_pending(self, operation: Operation, state: Replicated) -> bool:
        member = state.member(operation.node)
        is_online = member is not None and member.state is MemberState.ONLINE
        return operation.operation_id in self._uncommitted or (
            is_online and state.status.is_scheduled(operation)
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class _Ranking:
    """The healthy primaries of a clone whose scores do not keep them promoted."""

    outranked: list[NodeHistory]
    best: int
    """The highest score, and at least the lowest one that allows a promotion."""
    scorers: list[NodeHistory]
    """The instances whose agents may be in the middle of the update."""


def _ranking(state: ClusterState, name: ResourceName) -> _Ranking | None:
    clone, status = state.configuration.top_of(name), state.status
    if not isinstance(clone, Clone):
        return None
    online = {e.name for e in state.members if e.state is MemberState.ONLINE}
    instances = [
        history
        for each in primitives_of(clone)
        for node in status.nodes_with(each.name)
        if node in online and (history := status.of(node, each.name)) is not None
    ]
    found = {e: promotion_score(clone, status.attributes_on(e)) for e in online}
    scores = {node: -1 if score is None else score for node, score in found.items()}
    best = max([0, *scores.values()])
    active = list(filter(may_be_active, instances))
    others = {each.node for each in active if not _is_steady_primary(each)}
    outranked = [e for e in active if e.node not in others and scores[e.node] < best]
    if not outranked:
        return None
    nodes = {each.node for each in outranked}
    # A primary that its agent rules out must not wait for a slow replica.
    if all(scores[each] >= 0 for each in nodes):
        nodes |= {node for node, score in scores.items() if score == best}
    scorers = [each for each in instances if each.node in nodes]
    return _Ranking(outranked=outranked, best=best, scorers=scorers)


def _is_steady_primary(history: NodeHistory) -> bool:
    is_changing = any(each.operation in CHANGES for each in history.pending)
    return is_promoted(history) and history.failure is None and not is_changing


def _is_in_doubt(state: ClusterState, name: ResourceName, nodes: set[NodeName]) -> bool:
    """Tell whether an unfinished update of the scores may demote one of `nodes`."""
    ranking = _ranking(state, name)
    return (
        ranking is not None
        and any(each.node in nodes for each in ranking.outranked)
        and any(each.recurring or each.pending for each in ranking.scorers)
    )


def _demoted(
    transition: Transition, state: ClusterState
) -> dict[ResourceName, set[NodeName]]:
    """Return, by clone, the nodes on which a plan demotes an instance."""
    found: dict[ResourceName, set[NodeName]] = {}
    for each in transition.actions:
        if each.kind is ActionKind.DEMOTE and each.instance is not None:
            top = state.configuration.top_of(history_name(each.instance))
            if top is not None:
                found.setdefault(top.name, set()).add(each.node)
    return found


def _with_raised_scores(state: ClusterState, ranking: _Ranking) -> ClusterState:
    """Give each primary the best score; the scheduler prefers it among equals."""
    raised = (
        NodeAttribute(
            node=each.node,
            name=f"master-{history_name(each.instance)}",
            kind=AttributeKind.TRANSIENT,
            value=str(ranking.best),
        )
        for each in ranking.outranked
    )
    both = (*state.status.attributes, *raised)
    known = {(each.node, each.name, each.kind.value): each for each in both}
    attributes = tuple(known[key] for key in sorted(known))
    return replace(state, status=replace(state.status, attributes=attributes))


def _extra_monitor(history: NodeHistory) -> Iterator[Operation]:
    """Yield one run of the instance's monitor, unless an operation is pending."""
    monitors = [e for e in history.recurring.values() if e.operation == "monitor"]
    if monitors and not history.pending:
        usual = min(monitors, key=lambda each: each.interval)
        yield replace(
            usual,
            interval=0.0,
            start_delay=0.0,
            transition="",
            only_scores=True,
        )
