"""Ban a resource from one or all nodes after one of its operations has failed."""

from clusterd.model.score import INFINITY
from clusterd.policy.world.enums import ProbeMode
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.score_table import ScoreTable
from clusterd.policy.world.scores import add_node_score, add_score_everywhere
from clusterd.policy.world.world import World


def ban_target(resource: Resource) -> Resource:
    """Return the resource to ban for a failure: an anonymous clone as a whole."""
    return resource if resource.unique else resource.top_below_bundle


def ban(w: World, resource: Resource, node: Node, why: Label) -> None:
    """Ban the resource from the node."""
    add_node_score(w, resource, node, -INFINITY, why, resource.id)


def ban_all(w: World, resource: Resource, why: Label) -> None:
    """Add a ban on every node to the scores of the resource and its descendants."""
    add_score_everywhere(w, resource, -INFINITY, why, resource.id)


def reset_to_banned(w: World, resource: Resource, why: Label) -> None:
    """Replace the resource's own score table with one that bans every node."""
    table = ScoreTable()
    for node in w.nodes:
        table.scores[node] = -INFINITY
        if node.probe_mode is not ProbeMode.ALWAYS:
            table.modes[node] = node.probe_mode
    resource.table = table
    if w.trail:
        resource.score_parts.append((None, why, -INFINITY, resource.id))
