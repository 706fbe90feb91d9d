"""Express standby, maintenance, bans, pins and moves as CIB settings.

Bans, pins and moves become location constraints. Standby and maintenance become node
attributes and resource meta-attributes.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

from clusterd.model.backoff import describe_pause, has_failed_stop, is_ignored_stop
from clusterd.model.cib import CibConstraint
from clusterd.model.cluster import ClusterState
from clusterd.model.configuration import NodeSettings
from clusterd.model.exclusive import activating_operation
from clusterd.model.held_settings import covering_hold, describe_hold
from clusterd.model.locations import AllowedNodes, targets_by_resource
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.reason import Reason
from clusterd.model.remote_placement import describe_exclusion, labels_of
from clusterd.model.reset_limit import RESETS_MAX, limited_resources
from clusterd.model.resource import Bundle, Clone, Group, Primitive, Resource
from clusterd.model.rule_matching import RuleFacts
from clusterd.model.score import INFINITY
from clusterd.model.status import READINESS_AUTHOR, Hold, HoldKind, Move
from clusterd.policy.live.address_failover import address_failovers
from clusterd.policy.live.cib_failures import is_blocked_before_start
from clusterd.policy.live.promotions import corrections, paused_instances
from clusterd.policy.live.remote_members import remote_members

SERVING_SCORE = 100_000
"""Outweighs stickiness and preferences, but not a pin or a ban."""


@dataclass(frozen=True, slots=True, kw_only=True)
class HoldLocation:
    """The location score that represents a ban, pin, shutdown lock or move.

    It also keeps a resource off a remote member that no constraint selects, keeps a
    clone off a node where its stop has failed, it has to rejoin or its start is paused,
    keeps a resource that resets hosts from starting, corrects a promotion score, or
    draws an address to a proxy that can serve or to a healthy clone instance.
    """

    id: str
    """The id of the generated location constraint."""
    what: str
    author: str
    resource: ResourceName
    node: NodeName
    score: int
    is_promotion: bool = False
    """It applies only to the promoted role."""
    is_hold: bool = True
    """An operator set it and can clear it, unlike the ban from a remote member."""


def active_holds(state: ClusterState) -> Iterator[Hold]:
    """Yield the holds that have not expired."""
    for hold in state.status.holds:
        if hold.until_wall is None or hold.until_wall > state.now_wall:
            yield hold


def hold_locations(state: ClusterState) -> Iterator[HoldLocation]:
    """Yield the location scores that are not configuration."""
    for number, hold in enumerate(active_holds(state)):
        for location in _of_hold(number, hold, state):
            yield replace(
                location, resource=_constraint_target(state, location.resource)
            )
    found = [_of_move(number, each) for number, each in enumerate(state.status.moves)]
    yield from (each for each in found if each is not None)
    yield from _remote_bans(state)
    yield from _failed_stop_bans(state)
    yield from _rejoin_bans(state)
    yield from _pause_bans(state)
    yield from _reset_bans(state)
    yield from _blocked_bans(state)
    yield from _serving_proxies(state)
    yield from _healthy_instances(state)
    for each in corrections(state):
        yield HoldLocation(
            id=f"promotion-{each.node}-{each.clone}",
            what=each.reason,
            author="",
            resource=each.clone,
            node=each.node,
            score=each.score,
            is_promotion=True,
            is_hold=False,
        )


def _remote_bans(state: ClusterState) -> Iterator[HoldLocation]:
    """Ban each resource from the remote members that it has not opted in to."""
    for node, selected in remote_members(state).selected.items():
        for top in state.configuration.resources:
            if top.name in selected or not _is_scheduled(top):
                continue
            what, hint = describe_exclusion(state.configuration, node, top.name)
            # A location of a colocated group reaches only its first member (PLC-18).
            for each in (top, *(top.members if isinstance(top, Group) else ())):
                yield HoldLocation(
                    id=f"remote-{node}-{each.name}",
                    what=what,
                    author=hint and f"to allow it: {hint}",
                    resource=each.name,
                    node=node,
                    score=-INFINITY,
                    is_hold=False,
                )


def _failed_stop_bans(state: ClusterState) -> Iterator[HoldLocation]:
    """Keep further anonymous instances off a node on which one could not be stopped.

    The agent would take both for the same. The fail count bans the clone too, but not
    with `migration-threshold: 0`, nor in the plan in which the count expires.
    """
    configuration = state.configuration
    for count in state.status.fail_counts:
        name = history_name(count.instance)
        top, history = configuration.top_of(name), state.status.of(count.node, name)
        if not isinstance(top, Clone) or top.copies:
            continue
        if history is None or history.failure is None or not has_failed_stop(history):
            continue
        if not is_ignored_stop(configuration, history.failure):
            yield HoldLocation(
                id=f"failed-stop-{count.node}-{name}",
                what=f"the stop of {name} failed there",
                author="",
                resource=top.name,
                node=count.node,
                score=-INFINITY,
                is_hold=False,
            )


def _rejoin_bans(state: ClusterState) -> Iterator[HoldLocation]:
    for each in state.status.rejoins:
        if each.reason and state.configuration.top_of(each.clone) is not None:
            yield HoldLocation(
                id=f"rejoin-{each.node}-{each.clone}",
                what="its `rejoin-command` has to succeed there first",
                author="",
                resource=each.clone,
                node=each.node,
                score=-INFINITY,
                is_hold=False,
            )


def _pause_bans(state: ClusterState) -> Iterator[HoldLocation]:
    for clone, count in paused_instances(state):
        name = history_name(count.instance)
        yield HoldLocation(
            id=f"pause-{count.node}-{name}",
            what=describe_pause(count),
            author="",
            resource=name if clone.copies else clone.name,
            node=count.node,
            score=-INFINITY,
            is_hold=False,
        )


def _reset_bans(state: ClusterState) -> Iterator[HoldLocation]:
    """Keep a resource that keeps resetting hosts off the nodes that do not run it."""
    what, hint = f"has caused {RESETS_MAX} resets within an hour", "to start it again"
    for name in limited_resources(state.status.resets):
        step = f"{hint}: clusterctl cleanup {name}"
        yield from _start_bans(state, name, f"resets-{name}", f"{name} {what}", step)


def _blocked_bans(state: ClusterState) -> Iterator[HoldLocation]:
    """Keep a resource that cannot start from drawing its group to another node."""
    blocked = {
        history_name(each.instance): each.node
        for each in state.status.history.values()
        if each.protection is not None and is_blocked_before_start(state, each)
    }
    for name, node in blocked.items():
        what = f"{name} has only failed on {node}, and is not known to be stopped there"
        step = f"correct the cause, then: clusterctl cleanup {name}"
        yield from _start_bans(state, name, f"blocked-{name}", what, step)


def _start_bans(
    state: ClusterState, name: ResourceName, identity: str, what: str, hint: str
) -> Iterator[HoldLocation]:
    """Ban a primitive from the nodes on which it has not been started."""
    if (top := state.configuration.top_of(name)) is not None:
        is_anonymous = isinstance(top, Clone) and not top.copies
        for member in state.members:
            if activating_operation(state.status.of(member.name, name)) is None:
                yield HoldLocation(
                    id=f"{identity}-{member.name}",
                    what=what,
                    author=hint,
                    resource=top.name if is_anonymous else name,
                    node=member.name,
                    score=-INFINITY,
                    is_hold=False,
                )


def _serving_proxies(state: ClusterState) -> Iterator[HoldLocation]:
    """Favour the nodes of `Status.preferred`."""
    what = "its proxy can serve more pools"
    for name, nodes in state.status.preferred.items():
        if state.configuration.top_of(name) is not None:  # The state may be a part.
            yield from _preferences(state, name, nodes, "serving", what, SERVING_SCORE)


def _healthy_instances(state: ClusterState) -> Iterator[HoldLocation]:
    """Draw addresses away from failed clone instances, at most as their colocation."""
    for each in address_failovers(state):
        yield from _preferences(
            state,
            each.address,
            each.preferred,
            f"healthy-{each.clone}",
            f"{each.clone} has not failed there",
            min(each.score, SERVING_SCORE),
        )


def _preferences(
    state: ClusterState,
    name: ResourceName,
    nodes: Iterable[NodeName],
    identity: str,
    what: str,
    score: int,
) -> Iterator[HoldLocation]:
    """Favour these nodes; a negative score for the others could stop the resource."""
    configuration = state.configuration

    def facts(node: NodeName) -> RuleFacts:
        labels = labels_of(configuration, state.status, node)
        return RuleFacts(attributes={**labels, "#uname": node})

    targets = targets_by_resource(configuration)[name]
    allowed = AllowedNodes(configuration, targets, facts)
    # In an opt-in cluster, a score would itself allow the node.
    for node in filter(allowed.allows, nodes):
        yield HoldLocation(
            id=f"{identity}-{node}-{name}",
            what=what,
            author="",
            resource=name,
            node=node,
            score=score,
            is_hold=False,
        )


def _is_scheduled(top: Resource) -> bool:
    """Tell whether the CIB has the resource; see `cib_configuration`."""
    if isinstance(top, Primitive):
        return not top.agent.is_remote_node
    return not isinstance(top, Bundle)


def runtime_constraints(state: ClusterState) -> Iterator[CibConstraint]:
    """Yield the constraints that tools have created."""
    for hold in state.status.holds:
        if hold.constraint is not None and hold.resource is not None:
            target = _constraint_target(state, hold.resource)
            values = {**hold.constraint.attributes, "rsc": target}
            yield replace(hold.constraint, attributes=values)


def _constraint_target(state: ClusterState, name: ResourceName) -> ResourceName:
    """Map the template of named instances, which never runs, to its clone."""
    top = state.configuration.top_of(name)
    is_common = isinstance(top, Clone) and top.copies and name == top.child.name
    return top.name if top and is_common else name


def _of_hold(number: int, hold: Hold, state: ClusterState) -> Iterator[HoldLocation]:
    if hold.resource is None or hold.node is None:
        return
    if hold.kind is HoldKind.WAIT:
        for member in state.members:
            if member.name != hold.node:
                yield HoldLocation(
                    id=f"hold-{number}-{member.name}",
                    what=f"waits for {hold.node}",
                    author=_attribution(hold),
                    resource=hold.resource,
                    node=member.name,
                    score=-INFINITY,
                )
    if hold.kind not in (HoldKind.BAN, HoldKind.PIN):
        return
    is_assumed = hold.author == READINESS_AUTHOR
    yield HoldLocation(
        id=f"hold-{number}",
        what=f"{hold.resource} cannot start there: {hold.message}"
        if is_assumed
        else hold.kind.value,
        author=hold.author if is_assumed else _attribution(hold),
        resource=hold.resource,
        node=hold.node,
        score=-INFINITY if hold.kind is HoldKind.BAN else INFINITY,
        is_promotion=hold.is_promotion,
        is_hold=not is_assumed,
    )


def _of_move(number: int, move: Move) -> HoldLocation | None:
    node, score = (move.node, INFINITY) if move.node else (move.source, -INFINITY)
    if node is None:
        return None
    return HoldLocation(
        id=f"move-{number}",
        what="move here" if move.node else "move away",
        author=_attribution(move),
        resource=move.resource,
        node=node,
        score=score,
        is_promotion=move.is_promotion,
    )


def standby(state: ClusterState, node: NodeName) -> Reason | None:
    """Return why a node is in standby, or None (INP-25)."""
    settings = settings_of(state, node)
    if settings is not None and settings.standby:
        return Reason(text="standby (set in config)", rule="INP-25")
    return _held(state, node, HoldKind.STANDBY)


def maintenance(state: ClusterState, node: NodeName) -> Reason | None:
    """Return why a node is in maintenance, or None (INP-25)."""
    settings = settings_of(state, node)
    if settings is not None and settings.maintenance:
        return Reason(text="maintenance (set in config)", rule="INP-25")
    return _held(state, node, HoldKind.MAINTENANCE)


def settings_of(state: ClusterState, node: NodeName) -> NodeSettings | None:
    """Return a node's configuration, or None."""
    named = (each for each in state.configuration.nodes if each.name == node)
    return next(named, None)


def cluster_maintenance(state: ClusterState) -> Reason | None:
    """Return the hold that puts the whole cluster into maintenance, or None."""
    return _held(state, None, HoldKind.MAINTENANCE)


def primitives_in_maintenance(state: ClusterState) -> dict[ResourceName, Reason]:
    """Return the primitives under a maintenance hold, their own or a parent's."""
    held = {
        hold.resource: _reason(hold)
        for hold in active_holds(state)
        if hold.kind is HoldKind.MAINTENANCE and hold.resource
    }
    found: dict[ResourceName, Reason] = {}
    for top in state.configuration.resources if held else ():
        _collect(top, None, held, found)
    return found


def held_setting(
    state: ClusterState, kind: HoldKind, name: ResourceName
) -> Reason | None:
    """Return who has stopped or unmanaged a resource and why, or None."""
    hold = covering_hold(state.configuration, state.status.holds, kind, name)
    if hold is None:
        return None
    return Reason(text=describe_hold(hold), rule="D11", source=_attribution(hold))


def _collect(
    resource: Resource,
    above: Reason | None,
    held: dict[ResourceName, Reason],
    found: dict[ResourceName, Reason],
) -> None:
    reason = held.get(resource.name, above)
    match resource:
        case Group(members=members):
            for member in members:
                _collect(member, reason, held, found)
        case Clone(child=child, copies=copies) if copies:
            for each in copies:
                _collect(each, held.get(child.name, reason), held, found)
        case Clone(child=child):
            _collect(child, reason, held, found)
        case _:
            if reason is not None:
                found[resource.name] = reason


def _held(state: ClusterState, node: NodeName | None, kind: HoldKind) -> Reason | None:
    for hold in active_holds(state):
        if hold.kind is kind and (hold.node or None) == node and not hold.resource:
            return _reason(hold)
    return None


def _reason(hold: Hold) -> Reason:
    return Reason(text=hold.kind.value, rule="D11", source=_attribution(hold))


def _attribution(request: Hold | Move) -> str:
    return ": ".join(part for part in (request.author, request.message) if part)
