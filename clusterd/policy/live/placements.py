"""Report the scheduler's chosen node for each resource, with node scores and reasons.

The result is one `Placement` for each primitive or clone instance.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from clusterd.model.cluster import ClusterState
from clusterd.model.names import NodeName, history_name
from clusterd.model.reason import NodeScore, Placement, Reason, ScorePart
from clusterd.model.resource import primitives_of
from clusterd.model.rollout import primitive_places
from clusterd.model.score import INFINITY
from clusterd.policy.assign.nodes import current_of
from clusterd.policy.live.action_order import ActionOrder
from clusterd.policy.live.action_reasons import ActionReasons
from clusterd.policy.live.context import DecisionContext, base_name, leaves
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource


def place_instances(
    context: DecisionContext, action_order: ActionOrder, causes: ActionReasons
) -> tuple[Placement, ...]:
    """Return the placement of every configured or still active instance."""
    placer = _Placer(context=context, action_order=action_order, causes=causes)
    found = (
        placer.placement(leaf)
        for leaf in leaves(context.world)
        if leaf.active or not leaf.removed
    )
    return as_configured(context.state, found)


def as_configured(
    state: ClusterState, placements: Iterable[Placement]
) -> tuple[Placement, ...]:
    """Sort placements in configuration order, with removed resources last."""
    tops = state.configuration.resources
    ranks = {p.name: rank for rank, top in enumerate(tops) for p in primitives_of(top)}

    def rank_of(placement: Placement) -> int:
        return ranks.get(history_name(placement.instance), len(tops))

    return tuple(sorted(placements, key=rank_of))


@dataclass(frozen=True, slots=True, kw_only=True)
class _Placer:
    context: DecisionContext
    action_order: ActionOrder
    causes: ActionReasons

    def placement(self, leaf: Resource) -> Placement:
        reasons, node = self._decision(leaf)
        return Placement(
            instance=self.context.name(leaf),
            current=tuple(NodeName(each.name) for each in leaf.active),
            node=NodeName(node.name) if node is not None else None,
            scores=tuple(self._score(leaf, each) for each in self.context.world.nodes),
            reasons=tuple(dict.fromkeys(reasons)),
        )

    def _score(self, leaf: Resource, node: Node) -> NodeScore:
        """Return a node's score; if the node is unavailable, that comes first."""
        name = NodeName(node.name)
        why = self.causes.placement.unavailable(node)
        score = leaf.table.scores.get(node)
        parts = tuple(self.causes.placement.parts(leaf, node))
        if why is not None:
            part = ScorePart(what=why.text, score=-INFINITY, source=why.source)
            return NodeScore(node=name, total=-INFINITY, parts=(part, *parts))
        if score is None:
            part = ScorePart(what="no location constraint allows it", score=-INFINITY)
            return NodeScore(node=name, total=-INFINITY, parts=(part,))
        return NodeScore(node=name, total=score, parts=parts)

    def _decision(self, leaf: Resource) -> tuple[list[Reason], Node | None]:
        """Return the reasons, the first blocking check first, and the node."""
        notes, node = self.causes.placement.notes(leaf), leaf.assigned_node
        if not leaf.managed:
            text = "not moved: blocked after a failure" if leaf.blocked else ""
            unmanaged = Reason(text=text or "not moved: unmanaged", rule="PLC-161")
            return [unmanaged, *notes], node
        if node is None or leaf.next_role is Role.STOPPED:
            return self.causes.placement.why_nowhere(leaf), None
        start = _start_on(leaf, node)
        if start is not None and not start.runnable:
            unknown = Reason(text="it cannot start", rule="ACT-5")
            return [*(self.causes.of_action(start) or [unknown]), *notes], None
        if start is not None and start in self.action_order.left_out:
            return [self.action_order.left_out[start], *notes], None
        waits = [
            w for each in leaf.actions if (w := self.action_order.waiting.get(each))
        ]
        outdated = self._rollout(leaf, node)
        return [self._chosen(leaf, node), *waits, *outdated, *notes], node

    def _rollout(self, leaf: Resource, node: Node) -> list[Reason]:
        """Return why an instance keeps its old parameters, if it does."""
        rollout = self.context.rollout(leaf, node)
        place = (NodeName(node.name), base_name(leaf))
        if rollout is None or place not in primitive_places(rollout.waiting):
            return []
        return [Reason(text=f"it keeps its old parameters: {rollout.wait_reason}")]

    def _chosen(self, leaf: Resource, node: Node) -> Reason:
        """Return why this node was chosen (PLC-33, PLC-37)."""
        scores = {
            each: score
            for each, score in leaf.table.scores.items()
            if each.avail and score >= 0
        }
        if len(scores) <= 1:
            return Reason(text="chosen: the only eligible node", rule="PLC-33")
        best = scores.get(node, 0)
        if sum(1 for score in scores.values() if score == best) == 1:
            return Reason(text="chosen: the node with the highest score", rule="PLC-33")
        if node is current_of(leaf):
            text = "chosen: scores are tied, and it already runs there"
            return Reason(text=text, rule="PLC-37")
        text = "chosen: scores are tied, and this node has the fewest resources"
        return Reason(text=text, rule="PLC-33")


def _start_on(leaf: Resource, node: Node) -> Action | None:
    for action in reversed(leaf.actions):
        if action.task == "start" and action.node in (None, node):
            return action
    return None
