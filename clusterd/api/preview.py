"""Predict the cluster state after Raft log commands or a resource move, for dry runs.

Works on a copy of the replicated state. No I/O.
"""

from collections.abc import Iterable
from dataclasses import replace

from clusterd.api.errors import request_error, require_accepted
from clusterd.api.plan_view import format_score
from clusterd.model.attribute import NodeAttribute
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.promotion import promotion_score
from clusterd.model.reason import NodeScore, Placement
from clusterd.model.resource import Clone
from clusterd.model.score import INFINITY
from clusterd.model.status import Move
from clusterd.model.transition import Transition
from clusterd.state.activity import instance_primitives, promoted_nodes
from clusterd.state.apply import apply
from clusterd.state.command import Command, Proposal
from clusterd.state.prediction import state_after
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import parts_of

_NODE_CHOICE_RULES = ("PLC-33", "PLC-37")
"""Their reasons say why a node was chosen, not why another was refused."""


def simulate_commands(state: Replicated, commands: Iterable[Command]) -> Replicated:
    """Return the state after applying `commands`. Raises RequestRefusedError."""
    for command in commands:
        state, reply = apply(state, state.index, Proposal(request="", command=command))
        require_accepted(reply)
    return state


def move_destination(move: Move, transition: Transition, state: Replicated) -> NodeName:
    """Return the node that the plan moves a resource to, or refuse the move."""
    placement = _placement(move.resource, transition, state)
    if move.is_promotion:
        node = _promotion_target(move.resource, transition, state)
        clone = state.configuration.top_of(move.resource)
        if isinstance(clone, Clone) and move.node in promoted_nodes(clone, state):
            node = node or move.node  # A former primary that was promoted by hand.
    else:
        node = placement.node if placement else None
    if node is not None and node != move.source and move.node in (None, node):
        return node
    raise request_error(
        "E-NO-TARGET",
        f"{move.resource} cannot run on {move.node or 'any other node'} now."
        f" {_placement_obstacle(move, placement)}".rstrip(),
        f"clusterctl explain {move.resource}",
    )


def _placement_obstacle(move: Move, placement: Placement | None) -> str:
    if placement is None:
        return ""
    others = [each for each in placement.scores if each.node != move.source]
    is_anywhere = move.node is None and not move.is_promotion
    if is_anywhere and others and all(each.total <= -INFINITY for each in others):
        # The first reason could be the move's own ban of its source.
        return "; ".join(map(_score_obstacle, others))
    for reason in placement.reasons:
        if placement.node is None or reason.rule not in _NODE_CHOICE_RULES:
            return reason.text
    if move.is_promotion:
        return ""  # The placement scores do not decide which instance is promoted.
    shown = [s for s in placement.scores if move.node in (None, s.node)]
    return "; ".join(_score_obstacle(each) for each in shown)


def _score_obstacle(score: NodeScore) -> str:
    """Name what excludes a node; if nothing does, show why its score is too low."""
    ban = next((each for each in score.parts if each.score <= -INFINITY), None)
    if ban is None:
        return format_score(score)
    source = f" ({ban.source})" if ban.source else ""
    return f"{score.node}: {ban.what}{source}"


def state_after_move(
    move: Move, node: NodeName, transition: Transition, state: Replicated
) -> Replicated:
    """Return the state after `transition` has completed the move to `node`.

    Agents give the promoted instance a higher promotion score, so a switchover also
    exchanges the scores. `policy.live.promotions` covers the time until they do.
    """
    after = state_after(state, transition)
    if not move.is_promotion or move.source is None:
        return after
    clone = state.configuration.top_of(move.resource)
    assert isinstance(clone, Clone), "only clones have roles"
    own, theirs = (
        promotion_score(clone, after.status.attributes_on(each)) or 0
        for each in (move.source, node)
    )
    if own <= theirs:
        return after  # This agent does not favour the promoted instance.
    demoted = [clone.child.name, *instance_primitives(move.source, clone, state)]
    promoted = [clone.child.name, *instance_primitives(node, clone, after)]
    swaps: dict[tuple[NodeName, str], tuple[NodeName, str]] = {}
    for old, new in zip(demoted, promoted, strict=False):
        one, other = (move.source, f"master-{old}"), (node, f"master-{new}")
        swaps[one], swaps[other] = other, one

    def exchanged(each: NodeAttribute) -> NodeAttribute:
        host, name = swaps.get((each.node, each.name), (each.node, each.name))
        return replace(each, node=host, name=name)

    attributes = tuple(map(exchanged, after.status.attributes))
    return replace(after, status=replace(after.status, attributes=attributes))


def require_stable_move(
    move: Move, node: NodeName, later: Transition, state: Replicated
) -> None:
    """Raise RequestRefusedError if the plan after the move would undo it."""
    if move.is_promotion:
        other = _promotion_target(move.resource, later, state)
        if other in (None, node):
            return
        raise request_error(
            "E-NOT-STAY",
            f"the instance on {other} would immediately be promoted again, undoing the"
            " move.",
            f"to see why: clusterctl explain {move.resource}",
        )
    placement = _placement(move.resource, later, state)
    if placement is None or placement.node in (None, node):
        return
    scores = [
        format_score(each)
        for each in placement.scores
        if each.node in (placement.node, node)
    ]
    raise request_error(
        "E-NOT-STAY",
        f"{move.resource} would move back to {placement.node} immediately."
        + "".join(f"\n  {each}" for each in scores),
        _stay_hint(move, node, placement),
    )


def _stay_hint(move: Move, node: NodeName, placement: Placement) -> str:
    """Return the commands that would keep the resource on `node`."""
    commands = [f"clusterctl resource pin {move.resource} {node} --for 2h"]
    preferred = next((e for e in placement.scores if e.node == placement.node), None)
    if preferred is not None and preferred.parts:
        strongest = max(preferred.parts, key=lambda part: part.score)
        if strongest.rule == "PLC-16":
            commands.append(f"clusterctl constraint delete {strongest.source}")
    return ", or: ".join(commands)


def _promotion_target(
    resource: ResourceName, transition: Transition, state: Replicated
) -> NodeName | None:
    """Return the node on which the transition promotes an instance, or None."""
    names = parts_of(resource, state)
    operations = (each.operation for each in transition.actions if each.operation)
    return next(
        (
            each.node
            for each in operations
            if each.operation == "promote" and history_name(each.instance) in names
        ),
        None,
    )


def _placement(
    resource: ResourceName, transition: Transition, state: Replicated
) -> Placement | None:
    names = parts_of(resource, state)
    return next(
        (p for p in transition.placements if history_name(p.instance) in names), None
    )
