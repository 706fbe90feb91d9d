"""Tell from the replicated state whether a resource is running and should be.

Also tell whether a resource is managed, and whether a node is in standby or
maintenance.
"""

from collections.abc import Iterator
from enum import Enum

from clusterd.model.activity import may_be_active
from clusterd.model.attribute import AttributeKind, NodeAttribute
from clusterd.model.configuration import Configuration
from clusterd.model.constraint import Ticket
from clusterd.model.held_settings import covering_hold
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import (
    Clone,
    Meta,
    Resource,
    Role,
    names_within,
    primitives_of,
)
from clusterd.model.result import ExitCode
from clusterd.model.status import Hold, HoldKind, NodeHistory
from clusterd.state.replicated import Replicated

_ACTIVE_CODES = frozenset(
    {ExitCode.SUCCESS, ExitCode.PROMOTED, ExitCode.DEGRADED, ExitCode.PROMOTED_DEGRADED}
)
_UNMANAGED = "unmanaged (set in config)"
_ACTIVATING = frozenset({"start", "migrate_from"})
_DEACTIVATING = frozenset({"stop", "migrate_to"})


class Presence(Enum):
    """The state of a primitive on one node."""

    ACTIVE = "active"
    INACTIVE = "inactive"
    STARTING = "starting"
    STOPPING = "stopping"
    FAILED = "failed"
    BLOCKED = "blocked"
    """Its stop failed: it may be active, so it is not started elsewhere."""
    UNKNOWN = "unknown"
    """It was active when the node was lost, and its release is not yet proven."""


def presence(history: NodeHistory | None, member: Member) -> Presence:
    """Return the state of the primitive of `history` on `member`."""
    if history is None or member.state in (MemberState.OFFLINE, MemberState.PENDING):
        return Presence.INACTIVE
    settled = _settled(history)
    if member.state is MemberState.LOST:
        gone = settled is Presence.INACTIVE and not history.pending
        return Presence.INACTIVE if gone else Presence.UNKNOWN
    for operation in reversed(history.pending):
        if operation.operation in _ACTIVATING:
            return Presence.STARTING
        if operation.operation in _DEACTIVATING:
            return Presence.STOPPING
    return settled


def _settled(history: NodeHistory) -> Presence:
    failure = history.failure
    if failure is not None:
        return Presence.BLOCKED if failure.operation == "stop" else Presence.FAILED
    last = history.last
    if last is None or last.operation == "stop":
        return Presence.INACTIVE
    if last.operation == "migrate_to":
        return Presence.STOPPING  # The source is stopped next.
    return Presence.ACTIVE if last.code in _ACTIVE_CODES else Presence.INACTIVE


def why_unmanaged(top: Resource, replicated: Replicated) -> str:
    """Return why the cluster leaves a top-level resource alone; empty if managed."""
    chain = [top.meta, replicated.configuration.resource_defaults]
    why = _why_unmanaged(names_within(top), chain, replicated)
    if why != _UNMANAGED:
        return why
    holds = replicated.status.holds
    hold = covering_hold(replicated.configuration, holds, HoldKind.UNMANAGE, top.name)
    return why if hold is None else f"unmanaged{attribution(hold)}"


def is_managed(top: Resource, name: ResourceName, replicated: Replicated) -> bool:
    """Tell whether the cluster may start and stop primitive `name` of `top`."""
    own = [each.meta for each in primitives_of(top) if each.name == name]
    chain = [*own, top.meta, replicated.configuration.resource_defaults]
    siblings = {each.name for each in primitives_of(top)} - {name}
    return not _why_unmanaged(names_within(top) - siblings, chain, replicated)


def is_standing_by(node: NodeName, name: ResourceName, replicated: Replicated) -> bool:
    """Tell whether a managed primitive is stopped on `node` and runs on another."""
    top, status = replicated.configuration.top_of(name), replicated.status
    own = status.of(node, name)
    if top is None or own is None or own.pending or may_be_active(own):
        return False
    others = (status.of(each, name) for each in status.nodes_with(name))
    return (
        any(each and _settled(each) is Presence.ACTIVE for each in others)
        and is_managed(top, name, replicated)
        and not in_maintenance(node, replicated)
    )


def why_stopped(top: Resource, replicated: Replicated) -> str:
    """Return why a top-level resource should be stopped; empty if it should run."""
    configuration = replicated.configuration
    if configuration.properties.stop_all:
        return "the cluster is stopped; to start it: clusterctl cluster start"
    role = top.meta.target_role or configuration.resource_defaults.target_role
    if role is Role.STOPPED:
        holds = replicated.status.holds
        if hold := covering_hold(configuration, holds, HoldKind.STOP, top.name):
            return f"stopped{attribution(hold)}"
        return "disabled (target role stopped)"
    ticket = _missing_ticket(names_within(top), replicated)
    return f"ticket {ticket} is not granted" if ticket else ""


def wants_promotion(clone: Clone, replicated: Replicated) -> bool:
    """Tell whether target role, limits and tickets allow a promoted instance."""
    chain = (clone.child.meta, clone.meta, replicated.configuration.resource_defaults)
    role = next((each.target_role for each in chain if each.target_role), None)
    return (
        role not in (Role.UNPROMOTED, Role.STOPPED)
        and 0 not in (clone.promoted_maximum, clone.promoted_maximum_per_node)
        and not _missing_ticket(names_within(clone), replicated, Role.PROMOTED)
    )


def _why_unmanaged(
    names: frozenset[ResourceName], chain: list[Meta], replicated: Replicated
) -> str:
    for hold in replicated.status.holds:
        if hold.kind is HoldKind.MAINTENANCE and hold.node is None:
            if hold.resource is None:
                return f"cluster maintenance{attribution(hold)}"
            if hold.resource in names:
                return f"maintenance{attribution(hold)}"
    if replicated.configuration.properties.maintenance:
        return "cluster maintenance (set in config)"
    for meta in chain:
        if meta.maintenance:
            return "maintenance (set in config)"
    for meta in chain:
        if meta.is_managed is not None:
            return "" if meta.is_managed else _UNMANAGED
    return ""


def attribution(hold: Hold) -> str:
    """Return ` by alice "message"`, omitting the parts that are unknown."""
    author = f" by {hold.author}" if hold.author else ""
    message = f' "{hold.message}"' if hold.message else ""
    return f"{author}{message}"


def parts_of(resource: ResourceName, state: Replicated) -> frozenset[ResourceName]:
    """Return the primitives of a resource; empty if it does not exist."""
    top = state.configuration.top_of(resource)
    parts = frozenset(each.name for each in primitives_of(top)) if top else frozenset()
    return parts & {resource} or parts


def all_names(replicated: Replicated) -> Iterator[ResourceName]:
    """Yield the names of all resources, outer before inner, as configured."""
    for resource in replicated.configuration.resources:
        yield resource.name
        yield from sorted(names_within(resource) - {resource.name})


def in_standby(node: NodeName, replicated: Replicated) -> bool:
    """Tell whether `node` is in standby, by a hold or by configuration."""
    held = _held_nodes(replicated.status.holds, replicated.configuration)
    return (HoldKind.STANDBY, node) in held


def in_maintenance(node: NodeName, replicated: Replicated) -> bool:
    """Tell whether `node` is in maintenance, by a hold or by configuration."""
    held = _held_nodes(replicated.status.holds, replicated.configuration)
    return (HoldKind.MAINTENANCE, node) in held


def suspended_nodes(replicated: Replicated) -> set[NodeName]:
    """Return the nodes in standby or maintenance; all in cluster maintenance."""
    names = {each.name for each in replicated.members}
    if _why_unmanaged(frozenset(), [], replicated):
        return names
    return {
        e for e in names if in_standby(e, replicated) or in_maintenance(e, replicated)
    }


@IdentityCache
def _held_nodes(
    holds: tuple[Hold, ...], configuration: Configuration
) -> frozenset[tuple[HoldKind, NodeName | None]]:
    nodes = configuration.nodes
    return frozenset(
        (
            *((each.kind, each.node) for each in holds),
            *((HoldKind.STANDBY, each.name) for each in nodes if each.standby),
            *((HoldKind.MAINTENANCE, each.name) for each in nodes if each.maintenance),
        )
    )


def _missing_ticket(
    names: frozenset[ResourceName], state: Replicated, role: Role | None = None
) -> str:
    """Return a ticket that these resources need and that is not granted, or "".

    With `role`, only tickets for that role count. A ticket for the promoted role alone
    does not stop the instances.
    """
    granted = _granted_tickets(state.status.attributes)
    return next(
        (
            each.ticket
            for each in state.configuration.constraints
            if isinstance(each, Ticket)
            and each.role is role
            and each.ticket not in granted
            and names & _dependents(each, state)
        ),
        "",
    )


@IdentityCache
def _granted_tickets(attributes: tuple[NodeAttribute, ...]) -> frozenset[str]:
    tickets = [each for each in attributes if each.kind is AttributeKind.TICKET]
    return frozenset(each.name for each in tickets if each.value != "standby")


def _dependents(constraint: Ticket, state: Replicated) -> set[str]:
    named = (
        constraint.resource or "",
        *(e for s in constraint.sets for e in s.members),
    )
    return {each for name in named for each in state.configuration.members_of(name)}
