"""Parse clone meta-attributes: instance limits, uniqueness, promotion.

Scheduler rules: INP-43.
"""

from clusterd.model.cib import CibClone, CibGroup, CibPrimitive
from clusterd.model.replicas import INSTANCES_MAX
from clusterd.policy.unpack.errors import InvalidResourceError
from clusterd.policy.unpack.values import is_true, parse_bool, parse_int
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_UNIQUE_STANDARDS = frozenset({"ocf", "stonith"})


def set_clone_options(w: World, clone: Resource, cib: CibClone) -> None:
    """Set a clone's options and make `globally-unique` explicit (INP-40).

    Raises InvalidResourceError if the clone is empty, or is promotable with an agent
    that is not OCF.
    """
    if cib.child is None:
        raise InvalidResourceError("the clone contains no resource")
    members = _primitives(cib.child)
    clone.clone_max = _count(w, clone, "clone-max", max(len(w.nodes), 1))
    if clone.clone_max > INSTANCES_MAX:
        w.notices.append(f"{clone.id}: clone-max reduced to the limit, {INSTANCES_MAX}")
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
    """Decide `globally-unique`, which needs an OCF or fence agent (INP-43)."""
    configured = clone.meta.get("globally-unique")
    clone.unique = (
        clone.clone_node_max > 1 if configured is None else is_true(configured)
    )
    if clone.unique and any(
        member.standard not in _UNIQUE_STANDARDS for member in members
    ):
        w.notices.append(
            f"{clone.id}: globally-unique is ignored because the agent is not an OCF"
            " agent"
        )
        clone.unique = False
        clone.clone_node_max = 1
        clone.clone_max = min(clone.clone_max, max(len(w.nodes), 1))
    if not clone.unique and clone.clone_node_max > 1:
        w.notices.append(f"{clone.id}: anonymous clone; using clone-node-max=1")
        clone.clone_node_max = 1
    clone.meta["globally-unique"] = "true" if clone.unique else "false"


def _check_promotable(members: tuple[CibPrimitive, ...]) -> None:
    for member in members:
        if member.standard != "ocf":
            raise InvalidResourceError(
                f"{member.id} cannot be promoted: its agent is not an OCF agent"
            )


def _promoted(w: World, clone: Resource, name: str, legacy: str) -> int:
    """Read a promotion limit by its current or legacy name (PLC-128)."""
    return _count(w, clone, name if name in clone.meta else legacy, 1)


def _count(w: World, clone: Resource, name: str, default: int) -> int:
    """INP-52: an integer >= 0."""
    text = clone.meta.get(name)
    if text is None:
        return default
    number = parse_int(text)
    if number is None or number < 0:
        w.notices.append(f"{clone.id}: {name}: `{text}` is invalid; using {default}")
        return default
    return number


def _primitives(child: CibPrimitive | CibGroup) -> tuple[CibPrimitive, ...]:
    return child.members if isinstance(child, CibGroup) else (child,)


def group_flag(group: Resource, name: str) -> bool:
    """Read a group option that is true unless set to false (PLC-70)."""
    return parse_bool(group.meta.get(name)) is not False
