"""Read the CIB's resources section into a resource tree.

Scheduler rules: INP-39, PLC-28.
"""

from itertools import chain
from typing import assert_never

from clusterd.model.cib import (
    Block,
    CibBundle,
    CibClone,
    CibGroup,
    CibPrimitive,
    CibResource,
)
from clusterd.policy.unpack.builders import (
    build_clone,
    build_group,
    build_primitive,
    register,
)
from clusterd.policy.unpack.bundles import build_bundle
from clusterd.policy.unpack.errors import InvalidResourceError
from clusterd.policy.unpack.lookup import find_resource
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def unpack_resources(w: World, implied: tuple[CibPrimitive, ...]) -> None:
    """Build all resources and sort them by priority (PLC-28).

    `implied` holds the guest connections, which come after the others (INP-22).
    """
    w.unfencing = _unfencing_in_use(w)
    for cib in (*w.cib.resources, *implied):
        try:
            resource = _build(w, cib)
        except InvalidResourceError as error:
            w.notices.append(f"{cib.id} (line {cib.line}) ignored: {error}")
            continue
        w.resources.append(resource)
        register(w, resource)
    for resource in w.resources:
        for leaf in resource.leaves():
            link_launcher(w, leaf)
    w.resources.sort(key=lambda each: -each.priority)


def link_launcher(w: World, leaf: Resource) -> None:
    """Link a resource to the one its `container` meta-attribute names (OVR-15)."""
    name = leaf.meta.get("container")
    if name is None or leaf.launcher is not None:
        return
    launcher = find_resource(w, name)
    if launcher is leaf:
        return  # Inherited from a group that names this member.
    if launcher is None:
        w.notices.append(f"{leaf.id}: its container {name} does not exist")
        return
    leaf.launcher = launcher
    launcher.launched.append(leaf)


def _build(w: World, cib: CibResource) -> Resource:
    match cib:
        case CibPrimitive():
            return build_primitive(w, cib, None)
        case CibGroup():
            return build_group(w, cib, None)
        case CibClone():
            return build_clone(w, cib, None)
        case CibBundle():
            return build_bundle(w, cib)
        case _:
            assert_never(cib)


def _unfencing_in_use(w: World) -> bool:
    """Return whether any meta-attribute asks for unfencing, ignoring rules (ACT-95)."""
    written = chain.from_iterable(_meta_blocks(each) for each in w.cib.resources)
    return any(
        name in ("provides", "requires") and value == "unfencing"
        for block in chain(written, w.cib.rsc_defaults)
        for name, value in block.pairs
    )


def _meta_blocks(cib: CibResource) -> tuple[Block, ...]:
    """Return the meta-attribute blocks of an element and its descendants."""
    match cib:
        case CibPrimitive():
            return cib.meta
        case CibGroup(members=members):
            return cib.meta + tuple(b for each in members for b in each.meta)
        case CibClone(child=child) | CibBundle(child=child):
            return cib.meta + (() if child is None else _meta_blocks(child))
        case _:
            assert_never(cib)
