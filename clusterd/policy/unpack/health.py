"""Turn node health attributes into location constraints.

Scheduler rules: INP-60.
"""

from clusterd.model.score import add_scores
from clusterd.policy.unpack.locations import add_location
from clusterd.policy.unpack.values import parse_score
from clusterd.policy.world.enums import ProbeMode, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.world import World


def unpack_health(w: World) -> None:
    """Add each node's health score to every top-level resource."""
    if w.options.health_strategy == "none":
        return
    for node in w.nodes:
        health = _health(w, node)
        if health == 0:
            continue
        for resource in w.resources:
            if health < 0 and resource.allow_unhealthy:
                continue
            add_location(
                w,
                f"#health-{node.name}",
                resource,
                Role.UNKNOWN,
                ProbeMode.ALWAYS,
                [(node, health)],
            )


def _health(w: World, node: Node) -> int:
    """Return the sum of the node's health attributes."""
    options = w.options
    health = options.health_base if options.health_strategy == "progressive" else 0
    for name, value in node.attributes.items():
        if name.startswith("#health"):
            health = add_scores(health, parse_score(w, value))
    return health
