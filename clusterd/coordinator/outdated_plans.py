"""Select the part of an outdated plan that the later commands do not concern.

Discarding every outdated plan would let a stream of commands prevent all recovery. The
comparison is between two states, so it covers every kind of command. For the actions
that remain, the result is as if those commands had arrived a little later.
"""

from collections.abc import Hashable, Iterable, Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple, TypeVar

from clusterd.coordinator.attribute_readers import Reader, Use, attribute_readers
from clusterd.model.activity import may_be_active
from clusterd.model.attribute import AttributeKind, NodeAttribute
from clusterd.model.cib import Expression
from clusterd.model.cluster import ClusterState
from clusterd.model.configuration import Configuration
from clusterd.model.locations import read_score
from clusterd.model.membership import MemberState
from clusterd.model.names import InstanceName, NodeName, ResourceName, history_name
from clusterd.model.resource import names_within
from clusterd.model.resource_relations import relations_of, tops_named_by
from clusterd.model.rule_matching import attribute_passes
from clusterd.model.score import INFINITY
from clusterd.model.status import HoldKind, NodeHistory, Status
from clusterd.model.transition import Action, ActionKind, Transition
from clusterd.policy.live.holds import active_holds

K = TypeVar("K")

_ARRIVING = (ActionKind.START, ActionKind.PROBE, ActionKind.MONITOR, ActionKind.FORGET)
"""The actions that neither interrupt a service nor choose a primary."""
_COMPLETING = (*_ARRIVING, ActionKind.PROMOTE)
"""The actions that do not prepare another one."""
_COLOURS = {"red": -INFINITY, "yellow": -1, "green": 0}


class Change(NamedTuple):
    """A difference that concerns a top-level resource on a node; None means all."""

    top: ResourceName | None
    node: NodeName | None
    is_preference: bool = False
    """It changes which node is best, but not which nodes are allowed."""


def unconcerned_part(
    transition: Transition, before: ClusterState, after: ClusterState
) -> Transition:
    """Return what may still be done of the plan for `before`, in the state `after`.

    Only its first actions may be dispatched: nothing tracks later changes.
    """
    concerns = _Concerns(transition, before, after)
    held = concerns.held_actions()
    kept = [e for e in transition.rollouts if not concerns.is_changed(e.clone)]
    kept += [e for e in after.status.rollouts if concerns.is_changed(e.clone)]
    return replace(
        transition,
        actions=tuple(e for e in transition.actions if e.number not in held),
        retries=tuple(
            e for e in transition.retries if not concerns.forbids(e.instance, e.node)
        ),
        probes=tuple(
            e for e in transition.probes if not concerns.forbids(e.instance, e.node)
        ),
        rollouts=tuple(sorted(kept, key=lambda each: each.clone)),
    )


class _Concerns:
    """Relates the actions of a plan to the changes since its input."""

    def __init__(
        self, transition: Transition, before: ClusterState, after: ClusterState
    ) -> None:
        self._actions = transition.actions
        self._before, self._after = before, after
        self._relations = relations_of(before.configuration)
        rollouts = (*transition.rollouts, *after.status.rollouts)
        self._changes = {
            *_configuration_changes(before.configuration, after.configuration),
            *_request_changes(before, after),
            *_member_changes(before, after),
            *_status_changes(before, after, {each.clone for each in rollouts}),
            *_attribute_changes(before, after),
        }
        self._failed = {
            (_top(before, each.instance), each.node)
            for each in before.status.history.values()
            if each.failure is not None
        }

    def held_actions(self) -> set[int]:
        """Return the numbers of the actions that must wait for a newer plan."""
        held = self._with_successors(filter(self._is_concerned, self._actions))
        # A stop is pointless if the start that follows it may no longer be wanted.
        tops = {
            _top(self._before, each.instance)
            for each in self._actions
            if each.number in held and each.instance
        }
        # A lost node is fenced without a plan; each one would only announce it again.
        lost = {e.name for e in self._after.members if e.state is MemberState.LOST}
        return self._with_successors(
            each
            for each in self._actions
            if each.number in held
            or self._may_prepare(each, tops)
            or (each.kind is ActionKind.FENCE and each.node in lost)
        )

    def is_changed(self, top: ResourceName) -> bool:
        """Tell whether a change concerns a resource or one that is related to it."""
        tops = {None, *self._relations.related(top)}
        return any(each.top in tops for each in self._changes)

    def forbids(self, instance: InstanceName, node: NodeName) -> bool:
        """Tell whether a change concerns a start, probe or retry of an instance."""
        tops = self._relations.required(_top(self._before, instance))
        return self._has_change(tops, node)

    def _is_concerned(self, action: Action) -> bool:
        node = action.node
        if action.instance is None:
            causes = {top for top, where in self._failed if where == node}
            is_same_quorum = self._before.can_lose_one == self._after.can_lose_one
            return self._has_change(causes, node) or not is_same_quorum
        if action.kind in _ARRIVING:
            return self.forbids(action.instance, node)
        top = _top(self._before, action.instance)
        if action.kind is ActionKind.PROMOTE:
            is_outranked = Change(top, None, is_preference=True) in self._changes
            return is_outranked or self.forbids(action.instance, node)
        tops = self._relations.related(top)
        is_recovery = any(each in tops for each, _ in self._failed)
        return self._has_change(tops, node) or (
            not is_recovery and self._has_change(tops, node, is_preference=True)
        )

    def _may_prepare(self, action: Action, tops: set[ResourceName]) -> bool:
        """Tell whether a healthy instance may be interrupted for one of `tops`."""
        if action.instance is None or action.kind in _COMPLETING:
            return False
        top = _top(self._before, action.instance)
        is_failed = (top, action.node) in self._failed
        return not is_failed and not tops.isdisjoint(self._relations.related(top))

    def _has_change(
        self,
        tops: Iterable[ResourceName],
        node: NodeName,
        *,
        is_preference: bool = False,
    ) -> bool:
        return any(
            Change(top, where, is_preference) in self._changes
            for top in (None, *tops)
            for where in (None, node)
        )

    def _with_successors(self, actions: Iterable[Action]) -> set[int]:
        numbers = {each.number for each in actions}
        for each in self._actions:  # They are in topological order.
            if not numbers.isdisjoint(each.after):
                numbers.add(each.number)
        return numbers


def _top(state: ClusterState, name: str) -> ResourceName:
    """Return the top-level resource of an instance; a removed one stands for itself."""
    primitive = history_name(InstanceName(name))
    top = state.configuration.top_of(primitive)
    return primitive if top is None else top.name


def _differing(old: Mapping[K, object], new: Mapping[K, object]) -> Iterator[K]:
    """Yield the keys that were added or removed, or have another value."""
    for key in () if old is new else old.keys() | new.keys():
        one, other = old.get(key), new.get(key)
        if one is not other and one != other:
            yield key


def _configuration_changes(old: Configuration, new: Configuration) -> Iterator[Change]:
    if old is new:
        return
    both = (old, new)
    for top in _differing(*({e.name: e for e in c.resources} for c in both)):
        yield Change(top, None)
        # An action may be for a part that has moved to this resource, or was removed.
        if (resource := new.top_of(top)) is not None:
            for part in names_within(resource):
                owner = old.top_of(part)
                yield Change(owner.name if owner else part, None)
    for node in _differing(*({e.name: e for e in c.nodes} for c in both)):
        yield Change(None, node)
    names = set(_differing(*({e.name: e for e in c.constraints} for c in both)))
    for each in both:
        for constraint in each.constraints:
            if constraint.name in names:
                yield from (Change(e, None) for e in tops_named_by(each, constraint))
    # A load balancer acts through its resources and constraints.
    rest = replace(
        new,
        resources=old.resources,
        nodes=old.nodes,
        constraints=old.constraints,
        load_balancers=old.load_balancers,
        balancer_api=old.balancer_api,
    )
    if rest != old:
        yield Change(None, None)


def _request_changes(before: ClusterState, after: ClusterState) -> Iterator[Change]:
    """Yield the changes of holds and moves."""
    both = (before, after)
    old, new = (
        {(e.kind, e.resource, e.node, e.is_promotion, e.index) for e in active_holds(s)}
        for s in both
    )
    for kind, resource, node, *_ in old ^ new:
        is_local = kind not in (HoldKind.PIN, HoldKind.WAIT)
        top = _top(before, resource) if resource else None
        yield Change(top, (node or None) if is_local else None)
    for name in _differing(*({e.resource: e for e in s.status.moves} for s in both)):
        yield Change(_top(before, name), None)


def _member_changes(before: ClusterState, after: ClusterState) -> Iterator[Change]:
    old, new = ({e.name: e for e in s.members} for s in (before, after))
    for node in _differing(old, new):
        yield Change(None, node)
        if node in old and old[node].state is MemberState.ONLINE:
            for each in filter(may_be_active, before.status.histories_on(node)):
                yield Change(_top(before, each.instance), None)


def _status_changes(
    before: ClusterState, after: ClusterState, updating: set[ResourceName]
) -> Iterator[Change]:
    """Yield the changes that results cause; `updating` are the clones in a rollout."""
    old, new = before.status, after.status
    both = (old, new)
    observed = before.scope.observed if before.scope else frozenset()
    is_batch = before.scope is not None and before.scope.is_batch
    for key in _differing(old.history, new.history):
        one, other = old.history.get(key), new.history.get(key)
        history = one or other
        assert history is not None, "the key is from one of them"
        if history.node in observed and not is_batch:
            continue  # A sample must not hold up the main plan.
        top = _top(before, history.instance)
        if top in updating or _condition(one) != _condition(other):
            yield Change(top, None)
    counts = ({(e.instance, e.node): e for e in s.fail_counts} for s in both)
    for instance, node in _differing(*counts):
        yield Change(_top(before, instance), node)
    for name in (
        *_differing(*({e.clone: e for e in s.promotions} for s in both)),
        *_differing(*({e.clone: e for e in s.replications} for s in both)),
        *_differing(*({e.clone: e for e in s.rollouts} for s in both)),
        *_differing(*({e.name: e for e in s.removed} for s in both)),
    ):
        yield Change(_top(before, name), None)
    rejoins = ({(e.clone, e.node): e for e in s.rejoins} for s in both)
    for name, _ in _differing(*rejoins):
        yield Change(_top(before, name), None)
    owed = (
        {(e.clone, e.change, e.operation.node): e for e in s.notifications}
        for s in both
    )
    for clone, *_ in _differing(*owed):
        yield Change(_top(before, clone), None)
    if _other_fields(old) != _other_fields(new):
        yield Change(None, None)


def _other_fields(status: Status) -> Status:
    """Return the fields that have no finer comparison here."""
    return replace(
        status,
        history={},
        fail_counts=(),
        holds=(),
        moves=(),
        attributes=(),
        rollouts=(),
        removed=(),
        promotions=(),
        replications=(),
        rejoins=(),
        notifications=(),
        killed={},  # No plan reads it.
    )


def _condition(history: NodeHistory | None) -> object:
    """Return the part of a history that a flapping monitor does not keep changing."""
    if history is None:
        return None
    rest = replace(history, failure=None, last_failure=None, monitors={})
    return rest, history.failure and history.failure.code


_Values = dict[tuple[NodeName, AttributeKind], str]


def _attribute_changes(before: ClusterState, after: ClusterState) -> Iterator[Change]:
    if before.status.attributes is after.status.attributes:
        return
    readers = attribute_readers(after.configuration, after.status.holds)
    old, new = _values(before.status.attributes), _values(after.status.attributes)
    for name in _differing(old, new):
        one, other = old.get(name, {}), new.get(name, {})
        for node, kind in _differing(one, other):
            changed = NodeAttribute(node=node, name=name, kind=kind, value=None)
            for reader in readers.of(changed):
                if _is_decisive(reader, one.get((node, kind)), other.get((node, kind))):
                    yield Change(reader.top, node or None)
                if _may_reorder(reader, one, other):
                    yield Change(reader.top, None, is_preference=True)


def _values(attributes: Iterable[NodeAttribute]) -> dict[str, _Values]:
    found: dict[str, _Values] = {}
    for each in attributes:
        if each.value is not None:
            found.setdefault(each.name, {})[each.node, each.kind] = each.value
    return found


def _is_decisive(reader: Reader, old: str | None, new: str | None) -> bool:
    """Tell whether a new value can change what is allowed on its node."""
    if old is None or new is None:
        return True
    match reader.use:
        case Expression() as test:
            passed = attribute_passes(test, old)
            return passed is None or passed != attribute_passes(test, new)
        case Use.SCORE:
            return _score_class(old) != _score_class(new)
        case Use.CAPACITY:
            return _score(new) < _score(old)
        case Use.VALUE:
            return True


def _may_reorder(reader: Reader, old: _Values, new: _Values) -> bool:
    """Tell whether new scores or capacities rank the nodes differently."""
    return reader.use in (Use.SCORE, Use.CAPACITY) and _ranks(old) != _ranks(new)


def _ranks(values: _Values) -> Hashable:
    scores = {key: _score(text) for key, text in values.items()}
    ranks = {score: rank for rank, score in enumerate(sorted(set(scores.values())))}
    return frozenset((key, ranks[score]) for key, score in scores.items())


def _score(text: str) -> int:
    return _COLOURS.get(text.lower(), read_score(text) or 0)


def _score_class(text: str) -> Hashable:
    """Return the sign of a score and whether it is infinite; or its text."""
    score = read_score(text)
    return text if score is None else (score > 0, score < 0, abs(score) >= INFINITY)
