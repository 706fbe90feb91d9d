"""Promotable clones: their monitors, promotion scores and last promotion."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from clusterd.model.attribute import AttributeKind, NodeAttribute
from clusterd.model.locations import attribute_score
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import (
    Bundle,
    Clone,
    Primitive,
    Resource,
    Role,
    primitives_of,
)

_SCORE_KINDS = (AttributeKind.PERMANENT, AttributeKind.TRANSIENT)
"""The later kind overrides the earlier one."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Promotion:
    """The last promotion in a clone with one primary (log format 3)."""

    clone: ResourceName
    node: NodeName
    outdated: tuple[NodeName, ...] = ()
    """The former primaries that have not since run as a replica beside a successor."""
    scores: tuple[NodeAttribute, ...] = ()
    """The promotion scores at that time of `node` and of the nodes that exceeded it."""
    still_promoted: tuple[NodeName, ...] = ()
    """The outdated instances that a probe has found running as a primary."""
    ends_by_kill: bool = False
    """The primary was last found to be of release class `process`."""
    has_crashed: bool = False
    """The agent on `node` has reported a failed primary, and no running one since."""
    servers: tuple[NodeName, ...] = ()
    """The nodes that may hold commits: those on which an instance has been started.
    Like `followers`, only for a clone with `synchronous-replicas` (log format 4)."""
    followers: tuple[NodeName, ...] = ()
    """The replicas with a promotion score of at least 0 when they last ran beside the
    primary on `node`."""
    overridden: tuple[NodeName, ...] = ()
    """The nodes that may have the only copy of a commit, because an operator has forced
    a promotion elsewhere. Each stays until it rejoins or is promoted (log format 4)."""


def is_promotable(resource: Resource) -> bool:
    """Tell whether this is a clone or bundle whose instances can be promoted."""
    if isinstance(resource, Bundle):
        return bool(resource.promoted_maximum)
    return isinstance(resource, Clone) and resource.promotable


def unmonitored_roles(primitive: Primitive) -> list[Role]:
    """Return the roles for which a promotable primitive has no monitor.

    A monitor without a role is for unpromoted instances. A disabled one counts: the
    operator has chosen that.
    """
    covered = {
        each.role or Role.UNPROMOTED
        for each in primitive.operations
        if each.name == "monitor" and each.interval
    }
    return [each for each in (Role.PROMOTED, Role.UNPROMOTED) if each not in covered]


def has_one_primary(resource: Resource) -> bool:
    """Tell whether this is a promotable clone with one primary and any replicas."""
    return (
        isinstance(resource, Clone)
        and resource.promotable
        and resource.promoted_maximum in (None, 1)
        and resource.maximum != 1
    )


def score_attributes(
    clone: Clone, attributes: Iterable[NodeAttribute]
) -> tuple[NodeAttribute, ...]:
    """Return those attributes that are promotion scores of the clone."""
    names = score_names(clone)
    return tuple(
        each
        for each in attributes
        if each.name in names and each.kind in _SCORE_KINDS and each.value is not None
    )


def promotion_score(clone: Clone, attributes: Iterable[NodeAttribute]) -> int | None:
    """Return the clone's promotion score among one node's attributes, or None."""
    found = score_attributes(clone, attributes)
    values = {e.name: e.value or "" for k in _SCORE_KINDS for e in found if e.kind is k}
    return score_in(clone, values)


def score_in(clone: Clone, values: Mapping[str, str]) -> int | None:
    """Return the clone's promotion score among attribute values by name, or None.

    That of a group is the sum over its members, as in the scheduler (PLC-110).
    """
    names = score_names(clone) & values.keys()
    scores = [attribute_score(values, name) or 0 for name in names]
    if not scores:
        return None
    return max(scores) if clone.copies else sum(scores)


def score_names(clone: Clone) -> set[str]:
    """Return the names of the attributes that hold the clone's promotion scores."""
    return {f"master-{each.name}" for each in (clone.child, *primitives_of(clone))}
