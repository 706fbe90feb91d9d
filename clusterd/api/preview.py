"""Predict the cluster state after Raft log commands or a resource move, for dry runs.

Works on a copy of the replicated state. No I/O.
"""

from collections.abc import Iterable
from dataclasses import replace

from clusterd.api.errors import request_error, require_accepted
from clusterd.api.plan_view import format_score
from clusterd.api.switchover import (
    promotion_target,
    require_stable_switchover,
    state_after_switchover,
)
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.reason import Placement
from clusterd.model.result import OperationResult
from clusterd.model.status import Move, NodeHistory, history_key
from clusterd.model.transition import Transition
from clusterd.state.apply import apply
from clusterd.state.command import Command, Proposal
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
        node = promotion_target(move.resource, transition, state)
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
    for reason in placement.reasons:
        if placement.node is None or reason.rule not in _NODE_CHOICE_RULES:
            return reason.text
    if move.is_promotion:
        return ""  # The placement scores do not decide which instance is promoted.
    shown = [s for s in placement.scores if move.node in (None, s.node)]
    return "; ".join(format_score(each) for each in shown)


def state_after_move(move: Move, node: NodeName, state: Replicated) -> Replicated:
    """Return the state after `move` has completed on `node`."""
    if move.is_promotion:
        return state_after_switchover(move, node, state)
    status = state.status
    history = dict(status.history)
    for name in parts_of(move.resource, state):
        known = status.of(move.source, name) if move.source else None
        if known is not None:
            history[history_key(known.node, name)] = _stopped(known)
            history[history_key(node, name)] = _relocated(known, node)
    moves = tuple(each for each in status.moves if each.resource != move.resource)
    return replace(state, status=replace(status, history=history, moves=moves))


def _relocated(history: NodeHistory, node: NodeName) -> NodeHistory:
    last, start = history.last, history.last_start
    return NodeHistory(
        node=node,
        instance=history.instance,
        last=replace(last, node=node) if last else None,
        last_start=replace(start, node=node) if start else None,
    )


def _stopped(history: NodeHistory) -> NodeHistory:
    stop = OperationResult(
        operation_id="", node=history.node, instance=history.instance, operation="stop"
    )
    return NodeHistory(node=history.node, instance=history.instance, last=stop)


def require_stable_move(
    move: Move, node: NodeName, later: Transition, state: Replicated
) -> None:
    """Raise RequestRefusedError if the plan after the move would undo it."""
    if move.is_promotion:
        require_stable_switchover(move, node, later, state)
        return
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
        if strongest.what == "location":
            commands.append(f"clusterctl constraint delete {strongest.source}")
    return ", or: ".join(commands)


def _placement(
    resource: ResourceName, transition: Transition, state: Replicated
) -> Placement | None:
    names = parts_of(resource, state)
    return next(
        (p for p in transition.placements if history_name(p.instance) in names), None
    )
