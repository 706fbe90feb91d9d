"""Read node capacities from utilization attributes.

Scheduler rules: INP-24, PLC-140.
"""

from collections.abc import Sequence

from clusterd.model.cib import Block
from clusterd.policy.unpack.attribute_sets import flatten
from clusterd.policy.unpack.values import parse_int
from clusterd.policy.world.node import Node
from clusterd.policy.world.world import World


def set_capacity(w: World, node: Node, blocks: Sequence[Block]) -> None:
    """Set the node's capacities, overriding earlier values; invalid ones are 0."""
    for name, text in flatten(w, blocks).items():
        node.utilization[name] = parse_int(text) or 0
    node.free = dict(node.utilization)


def unpack_transient_capacity(w: World) -> None:
    """Override configured capacities with those in the status section."""
    for state in w.cib.node_states:
        if state.transient_utilization:
            node = w.nodes_by_id.get((state.get("id") or "").lower())
            node = node or w.node(state.get("uname") or "")
            if node is not None:
                set_capacity(w, node, state.transient_utilization)
