"""Restrict a transition to the nodes that its plan is responsible for.

The other nodes of a `Scope` are only observed. An action that has to wait for one of
their actions is withheld; the coordinator plans again when that has happened.
"""

from collections.abc import Iterator, Set
from dataclasses import replace

from clusterd.model.cluster import Scope
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.transition import Action, ActionKind, Summary, Transition
from clusterd.policy.live.action_order import ActionOrder
from clusterd.policy.live.context import DecisionContext
from clusterd.policy.live.outdated import outdated_clones
from clusterd.policy.remotes.independence import dependencies_of

_ACTIVATING = (ActionKind.START, ActionKind.PROMOTE)


def within_scope(
    transition: Transition,
    context: DecisionContext,
    action_order: ActionOrder,
    scope: Scope,
) -> Transition:
    """Return the part of the transition that concerns the nodes not observed."""
    observed = scope.observed
    withheld = _withheld(transition, context, scope)
    actions = [e for e in transition.actions if e.node not in observed]
    waiting = {each.node for each in actions if each.number in withheld}
    actions = [each for each in actions if each.number not in withheld]
    blocked = (
        *action_order.waiting,
        *(action_order.left_out if scope.is_batch else ()),
    )
    waiting |= {NodeName(e.node.name) for e in blocked if e.node and not e.pseudo}
    summary = [e for e in transition.summary if not _nodes_of(e) <= observed]
    if scope.is_batch:
        actions = list(_ordered_per_node(transition, actions))
        waiting |= {node for each in summary for node in _nodes_of(each)}
    changed = {node for each in summary for node in _nodes_of(each)}
    return replace(
        transition,
        actions=tuple(actions),
        summary=tuple(summary),
        retries=tuple(e for e in transition.retries if e.node not in observed),
        probes=tuple(e for e in transition.probes if e.node not in observed),
        rollouts=() if scope.is_batch else transition.rollouts,
        waiting=tuple(sorted(waiting - observed)),
        outdated=tuple(_outdated(context, observed)),
        represented=sum(scope.represented.get(each, 0) for each in changed),
    )


def _nodes_of(line: Summary) -> set[NodeName]:
    """Return the nodes of a line; one that names none counts for no observed node."""
    return {each for each in (line.source, line.target) if each} or {NodeName("")}


def _withheld(
    transition: Transition, context: DecisionContext, scope: Scope
) -> set[int]:
    """Return the actions of observed nodes, and all that wait for them."""
    gated = set() if scope.is_batch else _restarting(transition, context, scope)
    found: set[int] = set()
    for action in transition.actions:  # Predecessors come first.
        if (
            action.node in scope.observed
            or not found.isdisjoint(action.after)
            or (action.kind in _ACTIVATING and _top(context, action) in gated)
        ):
            found.add(action.number)
    return found


def _restarting(
    transition: Transition, context: DecisionContext, scope: Scope
) -> set[ResourceName]:
    """Return the resources whose start or promotion restarts an observed instance.

    It has to wait until the instances on all remote members have stopped. Afterwards
    their plans would no longer see a reason to restart them.
    """
    restarted_by = dependencies_of(context.state.configuration).restarted_by
    own: set[int] = set()  # A stop that waits for these would never happen.
    found: set[ResourceName] = set()
    for action in transition.actions:
        if action.node not in scope.observed or not own.isdisjoint(action.after):
            own.add(action.number)
        elif action.kind is ActionKind.STOP and (top := _top(context, action)):
            found.update(restarted_by.get(top, ()))
    return found


def _top(context: DecisionContext, action: Action) -> ResourceName | None:
    name = action.instance and history_name(action.instance)
    top = context.state.configuration.top_of(name) if name else None
    return top.name if top else None


def _ordered_per_node(transition: Transition, kept: list[Action]) -> Iterator[Action]:
    """Yield the actions with only their predecessors on the same node.

    The scheduler orders whole clones even if they are interleaved. A slow remote member
    would then delay those that happen to be in its batch.
    """
    nodes = {each.number: each.node for each in transition.actions}
    earlier: dict[int, set[int]] = {}
    for each in transition.actions:
        earlier[each.number] = set(each.after).union(*(earlier[e] for e in each.after))
    for each in kept:
        after = sorted(e for e in earlier[each.number] if nodes[e] == each.node)
        yield replace(each, after=tuple(after))


def _outdated(
    context: DecisionContext, observed: Set[NodeName]
) -> Iterator[tuple[ResourceName, NodeName]]:
    """Yield the clones and remote members with an instance that can be updated."""
    if not context.state.status.rollouts:
        return
    for clone, candidates in outdated_clones(context).items():
        for each in candidates:
            node = each.outdated.node
            is_own = node in context.remotes.selected and node not in observed
            if is_own and not each.obstacle:
                yield clone, node
