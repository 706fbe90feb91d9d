"""Interpret the standby, maintenance, shutdown and terminate attributes.

Scheduler rules: INP-25.
"""

from clusterd.model.cib import NodeState
from clusterd.policy.unpack.attribute_sets import flatten
from clusterd.policy.unpack.values import is_true, parse_bool, parse_int
from clusterd.policy.world.node import Node
from clusterd.policy.world.world import World


def apply_transient_attributes(w: World, node: Node, state: NodeState) -> None:
    """Override the node's permanent attributes with its transient ones (HIS-1)."""
    node.attributes.update(flatten(w, state.transient))


def shutdown_requested(node: Node) -> bool:
    """Return whether the node asked to be shut down: anything but "0" counts."""
    return node.attributes.get("shutdown", "0") != "0"


def termination_requested(node: Node) -> bool:
    """Return whether `terminate` requests fencing: true, or a positive number."""
    text = node.attributes.get("terminate", "")
    truth = parse_bool(text)
    if truth is not None:
        return truth
    number = parse_int(text)
    return number is not None and number > 0


def apply_standby(node: Node) -> None:
    """Put the node in standby if its attribute says so."""
    if is_true(node.attributes.get("standby", "")):
        node.standby = True


def apply_maintenance(node: Node) -> None:
    """Put the node in maintenance if its attribute says so."""
    if is_true(node.attributes.get("maintenance", "")):
        node.maintenance = True
