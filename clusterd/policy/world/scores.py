"""Update a resource's placement score on each node, and record why it changed.

Each contribution, such as a constraint or stickiness, is a component of the score.

The components recorded for a node, added in order with `add_scores`, give its score.

Scheduler rules: PLC-2, PLC-8.
"""

from clusterd.model.score import INFINITY, add_scores
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.world import World

NODE_SCORE = Label("score of the node", "PLC-5")
UNAVAILABLE = Label("the node is not available", "PLC-92")
PROMOTED_ROLE = Label("location of the promoted role", "PLC-119")
"""Labels components that affect promotion but not placement."""


def set_score(
    w: World, resource: Resource, node: Node, score: int, what: Label, source: str = ""
) -> None:
    """Replace the score on `node`, discarding its recorded components."""
    resource.table.scores[node] = score
    if w.trail:
        parts = resource.score_parts
        parts[:] = [each for each in parts if each[0] is not node]
        parts.append((node, what, score, source))


def record_node_score(w: World, resource: Resource, node: Node) -> None:
    """Record the node's own score as the first component (PLC-5)."""
    if w.trail and node.score:
        resource.score_parts.append((node, NODE_SCORE, node.score, node.name))


def add_node_score(
    world: World,
    resource: Resource,
    node: Node,
    score: int,
    what: Label,
    source: str = "",
) -> None:
    """Add `score` on `node` to the resource and its descendants (PLC-8).

    `what` and `source` describe the component for `explain`.
    """
    for child in resource.children:
        add_node_score(world, child, node, score, what, source)
    scores = resource.table.scores
    old = scores.get(node)
    if old is None:
        record_node_score(world, resource, node)
        resource.table.add_node(node)
        old = node.score
    scores[node] = add_scores(old, score)
    if world.trail:
        resource.score_parts.append((node, what, score, source))


def add_score_everywhere(
    world: World, resource: Resource, score: int, what: Label, source: str = ""
) -> None:
    """Add `score` on every node (PLC-8).

    A ban also clears the assigned node, but the resource stays marked as assigned.
    """
    for node in world.nodes:
        add_node_score(world, resource, node, score, what, source)
    if score <= -INFINITY:
        resource.assigned_node = None
