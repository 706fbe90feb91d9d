"""Read the CIB's nodes and keep them sorted by name.

Scheduler rules: INP-20..30.
"""

import re
from bisect import bisect_left

from clusterd.model.cib import CibNode
from clusterd.policy.unpack.attribute_sets import flatten
from clusterd.policy.unpack.utilization import set_capacity
from clusterd.policy.unpack.values import parse_score
from clusterd.policy.world.enums import NodeKind
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_RUN = re.compile(r"(\d+)", re.ASCII)
_KINDS = {"member": NodeKind.CLUSTER, "remote": NodeKind.REMOTE}


def unpack_nodes(w: World) -> None:
    """Read the nodes section, stopping at a node of unknown type (INP-21)."""
    for cib_node in w.cib.nodes:
        if not cib_node.id:
            continue
        kind = _KINDS.get(cib_node.type)
        if kind is None:
            w.notices.append(
                f"node {cib_node.name}: type `{cib_node.type}` is unknown;"
                " it and the nodes after it are ignored"
            )
            return
        _unpack_node(w, cib_node, kind)


def _unpack_node(w: World, cib_node: CibNode, kind: NodeKind) -> None:
    score = parse_score(w, cib_node.score)
    node = add_node(w, cib_node.id, cib_node.name, kind, score)
    node.attributes.update(flatten(w, cib_node.attributes))
    set_builtin_attributes(w, node)
    set_capacity(w, node, cib_node.utilization)


def add_node(w: World, node_id: str, name: str, kind: NodeKind, score: int = 0) -> Node:
    """Insert a node in name order, before any node of the same name (INP-20).

    With startup fencing, a cluster node starts unclean (INP-30).
    """
    node = Node(id=node_id, name=name, kind=kind, score=score)
    node.is_dc = kind is NodeKind.CLUSTER and node_id == w.cib.get("dc-uuid")
    node.unclean = kind is NodeKind.CLUSTER and w.options.startup_fencing
    if name.lower() in w.nodes_by_name:
        w.notices.append(f"node name {name} is used twice")
    w.nodes.insert(
        bisect_left(w.nodes, node_rank(name), key=lambda each: node_rank(each.name)),
        node,
    )
    w.nodes_by_id.setdefault(node_id.lower(), node)
    w.nodes_by_name.setdefault(name.lower(), node)
    w.has_remote_nodes = w.has_remote_nodes or node.is_remote
    set_builtin_attributes(w, node)
    return node


def node_rank(name: str) -> tuple[tuple[int, int, int, str], ...]:
    """Return a sort key: case-insensitive, digit runs compared as numbers.

    Equal numbers: fewer digits first. A proper prefix first.
    """
    ranks: list[tuple[int, int, int, str]] = []
    for part in _RUN.split(name.lower()):
        if part.isdecimal():
            ranks.append((ord("0"), int(part), len(part), ""))
        else:
            ranks.extend((ord(letter), 0, 0, letter) for letter in part)
    return tuple(ranks)


def remote_node(w: World, name: str) -> Node:
    """Return the node with this name, creating it as a remote node if missing."""
    return w.node(name) or add_node(w, name, name, NodeKind.REMOTE)


def link_connection(w: World, connection: Resource) -> None:
    """Link a connection resource to its node (INP-30, HIS-111).

    A remote node starts unclean like a cluster node. A guest node does not, because its
    state follows from its launcher.
    """
    node = w.node(connection.node_name)
    if node is None:
        return
    node.connection = connection
    if "container" in connection.meta:
        node.attributes["#kind"] = "container"
    elif w.options.startup_fencing and not node.seen:
        node.unclean = True


def set_builtin_attributes(w: World, node: Node) -> None:
    """Set built-in attributes such as `#uname` and `#kind` (INP-23)."""
    builtin = node.attributes
    builtin["#uname"] = node.name
    builtin["#id"] = node.id
    builtin["#is_dc"] = "true" if node.is_dc else "false"
    builtin.setdefault("#kind", node.kind.value)
    site = builtin.get("site-name") or w.options.cluster_name
    if w.options.cluster_name:
        builtin["#cluster-name"] = w.options.cluster_name
    if site:
        builtin["#site-name"] = site
