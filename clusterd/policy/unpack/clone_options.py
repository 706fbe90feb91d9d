"""Clones: how many instances, and what is alike in all of them (INP-43, INP-52)."""

from clusterd.model.cib import CibClone, CibGroup, CibPrimitive
from clusterd.policy.unpack.errors import InvalidResourceError
from clusterd.policy.unpack.values import is_true, parse_bool, parse_int
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

INSTANCES_MAX = 300
"""Instances of one clone: more than nodes can hold, and no typing error hangs us."""

_UNIQUE_STANDARDS = frozenset({"ocf", "stonith"})


def set_clone_options(w: World, clone: Resource, cib: CibClone) -> None:
    """Fill the fields of a clone and make globally-unique explicit (INP-40).

    Raises Unusable if nothing is cloned, or something that cannot be promoted shall be.
    """
    if cib.child is None:
        raise InvalidResourceError("the clone has nothing to clone")
    members = _primitives(cib.child)
    clone.clone_max = _count(w, clone, "clone-max", max(len(w.nodes), 1))
    if clone.clone_max > INSTANCES_MAX:
        w.notices.append(f"{clone.id}: clone-max is {INSTANCES_MAX}, not more")
        clone.clone_max = INSTANCES_MAX
    clone.clone_node_max = _count(w, clone, "clone-node-max", 1)
    _set_unique(w, clone, members)
    clone.promotable = is_true(clone.meta.get("promotable"))
    if clone.promotable:
        _check_promotable(members)
        clone.promoted_max = _promoted(w, clone, "promoted-max", "master-max")
        clone.promoted_node_max = _promoted(
            w, clone, "promoted-node-max", "master-node-max"
        )
    clone.ordered = is_true(clone.meta.get("ordered"))


def _set_unique(w: World, clone: Resource, members: tuple[CibPrimitive, ...]) -> None:
    """INP-43: unique instances need a standard that can tell them apart."""
    configured = clone.meta.get("globally-unique")
    clone.unique = (
        clone.clone_node_max > 1 if configured is None else is_true(configured)
    )
    if clone.unique and any(
        member.standard not in _UNIQUE_STANDARDS for member in members
    ):
        w.notices.append(f"{clone.id}: globally-unique ignored: not an OCF agent")
        clone.unique = False
        clone.clone_node_max = 1
        clone.clone_max = min(clone.clone_max, max(len(w.nodes), 1))
    if not clone.unique and clone.clone_node_max > 1:
        w.notices.append(f"{clone.id}: clone-node-max is 1: instances are anonymous")
        clone.clone_node_max = 1
    clone.meta["globally-unique"] = "true" if clone.unique else "false"


def _check_promotable(members: tuple[CibPrimitive, ...]) -> None:
    for member in members:
        if member.standard != "ocf":
            raise InvalidResourceError(
                f"{member.id} cannot be promoted: it is not an OCF agent"
            )


def _promoted(w: World, clone: Resource, name: str, legacy: str) -> int:
    """PLC-128."""
    return _count(w, clone, name if name in clone.meta else legacy, 1)


def _count(w: World, clone: Resource, name: str, default: int) -> int:
    """INP-52: an integer >= 0."""
    text = clone.meta.get(name)
    if text is None:
        return default
    number = parse_int(text)
    if number is None or number < 0:
        w.notices.append(f"{clone.id}: {name}: `{text}` is invalid")
        return default
    return number


def _primitives(child: CibPrimitive | CibGroup) -> tuple[CibPrimitive, ...]:
    return child.members if isinstance(child, CibGroup) else (child,)


def group_flag(group: Resource, name: str) -> bool:
    """PLC-70: true unless a valid false value."""
    return parse_bool(group.meta.get(name)) is not False
