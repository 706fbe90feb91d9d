"""Build primitives, groups and clones from their CIB elements.

Scheduler rules: INP-39..53.
"""

from collections.abc import Iterable

from clusterd.model.cib import CibClone, CibGroup, CibPrimitive, CibResource
from clusterd.policy.unpack.attribute_sets import flatten
from clusterd.policy.unpack.clone_options import group_flag, set_clone_options
from clusterd.policy.unpack.errors import InvalidResourceError
from clusterd.policy.unpack.meta_attributes import apply_meta_attributes, final_meta
from clusterd.policy.unpack.nodes import link_connection
from clusterd.policy.unpack.values import parse_int
from clusterd.policy.world.enums import Kind, ProbeMode
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.scores import record_node_score
from clusterd.policy.world.world import World

_REMOTE_AGENT = ("ocf", "pacemaker", "remote")


def build_primitive(
    w: World, cib: CibPrimitive, parent: Resource | None, suffix: str = ""
) -> Resource:
    """Build a primitive; `suffix` is `:N` within a clone."""
    resource = _new_resource(cib, Kind.PRIMITIVE, parent, suffix)
    resource.standard = cib.standard
    resource.provider = cib.provider
    resource.type = cib.type
    resource.ops = cib.operations
    resource.fence_device = cib.standard == "stonith"
    w.fence_devices = w.fence_devices or resource.fence_device
    agent = (cib.standard, cib.provider, cib.type)
    resource.remote_connection = agent == _REMOTE_AGENT
    _apply_meta(w, resource)
    amounts = flatten(w, cib.utilization)
    resource.utilization = {
        name: parse_int(text) or 0 for name, text in amounts.items()
    }
    if resource.remote_connection:
        resource.node_name = resource.id
        link_connection(w, resource)
    init_score_table(w, resource)
    return resource


def _new_resource(
    cib: CibResource, kind: Kind, parent: Resource | None, suffix: str
) -> Resource:
    resource = Resource(
        id=cib.id + suffix,
        kind=kind,
        cib=cib,
        base_id=cib.id,
        parent=parent,
        param_blocks=cib.params,
    )
    # A bundled instance may run only on its own bundle node (INP-71).
    if parent is not None and parent.is_clone and parent.parent is not None:
        resource.exclusive_probes = True
    return resource


def _apply_meta(w: World, resource: Resource) -> None:
    """Compute the effective meta-attributes and the fields derived from them."""
    resource.meta = final_meta(w, resource)
    top = resource.top_below_bundle
    if top.is_clone:
        resource.unique = top.unique
        resource.promotable = top.promotable
    apply_meta_attributes(w, resource)


def init_score_table(w: World, resource: Resource) -> None:
    """Allow every node known so far, if the cluster is symmetric (PLC-5).

    In an asymmetric cluster only guest connections get default scores (PLC-7).
    """
    is_guest = resource.remote_connection and "container" in resource.meta
    if w.options.symmetric or is_guest:
        nodes = [node for node in w.nodes if node.probe_mode is not ProbeMode.NEVER]
        _allow(w, resource, nodes)


def _allow(w: World, resource: Resource, nodes: Iterable[Node]) -> None:
    """Add the missing nodes, keeping existing scores (PLC-5, PLC-6)."""
    if resource.exclusive_probes:
        return
    for child in resource.children:
        _allow(w, child, nodes)
    scores = resource.table.scores
    for node in nodes:
        if node not in scores:
            scores[node] = node.score
            record_node_score(w, resource, node)


def build_group(
    w: World, cib: CibGroup, parent: Resource | None, suffix: str = ""
) -> Resource:
    """Build a group and its members, in order.

    Raises Unusable if it is empty.
    """
    if not cib.members:
        raise InvalidResourceError("the group has no members")
    group = _new_resource(cib, Kind.GROUP, parent, suffix)
    _apply_meta(w, group)
    group.ordered = group_flag(group, "ordered")
    group.collocated = group_flag(group, "collocated")
    for member in cib.members:
        group.children.append(build_primitive(w, member, group, suffix))
    init_score_table(w, group)
    return group


def build_clone(w: World, cib: CibClone, parent: Resource | None) -> Resource:
    """Build a clone and its instances; clone-max 0 still has a removed one (PLC-81)."""
    clone = _new_resource(cib, Kind.CLONE, parent, "")
    clone.meta = final_meta(w, clone)
    set_clone_options(w, clone, cib)
    apply_meta_attributes(w, clone)
    for _ in range(max(clone.clone_max, 1)):
        add_instance(w, clone)
    init_score_table(w, clone)
    return clone


def add_instance(w: World, clone: Resource) -> Resource:
    """Append the clone's next instance; beyond clone-max it is removed (HIS-22)."""
    assert isinstance(clone.cib, CibClone)
    child = clone.cib.child
    assert child is not None
    number = len(clone.children)
    if number < len(clone.cib.copies):
        instance = build_primitive(w, clone.cib.copies[number], clone)
    elif isinstance(child, CibGroup):
        instance = build_group(w, child, clone, f":{number}")
    else:
        instance = build_primitive(w, child, clone, f":{number}")
    for each in instance.subtree():
        each.number = number
        each.removed = number >= clone.clone_max
    clone.children.append(instance)
    return instance


def new_instance(w: World, clone: Resource) -> Resource:
    """Add and index an instance that only the history needs (HIS-22)."""
    instance = add_instance(w, clone)
    register(w, instance)
    return instance


def register(w: World, resource: Resource) -> None:
    """Index a resource and its descendants by id."""
    for each in resource.subtree():
        w.by_id[each.id] = each
