"""Apply Raft log commands that change the configuration or override placement.

The overrides are operator requests such as standby, bans and moves.
"""

from dataclasses import replace

from clusterd.model.configuration import Configuration
from clusterd.model.exclusive import activating_operation, release_of
from clusterd.model.format_changes import MOVE_FOLLOWERS_FORMAT
from clusterd.model.held_settings import SETTING_KINDS, with_holds
from clusterd.model.isolation import started_without_quorum
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.remote_placement import placement_refusal
from clusterd.model.resource import Clone
from clusterd.model.resource_relations import relations_of
from clusterd.model.status import Hold, HoldKind, Move
from clusterd.state.activity import is_active, is_promoted
from clusterd.state.attributes import drop_unconfigured_needs
from clusterd.state.command import (
    ClearHold,
    Configure,
    EndMove,
    SetApiBalancer,
    SetHold,
    StartMove,
)
from clusterd.state.fail_counts import end_pauses
from clusterd.state.formats import FORMAT_2, FORMAT_3, uses_release_stop
from clusterd.state.held_settings import describe_changes, holds_after
from clusterd.state.history import accept, entry
from clusterd.state.hosts import hosts_of
from clusterd.state.load_balancers import api_records
from clusterd.state.promotions import accept_outdated
from clusterd.state.protection import inherit_from_removed, suspend_for_maintenance
from clusterd.state.removed import remember_removed
from clusterd.state.renames import follow_renames, refuse_running_rename
from clusterd.state.replicated import ConfigVersion, Replicated
from clusterd.state.reply import (
    Accepted,
    Refusal,
    Refused,
    Reply,
    not_safe,
    unknown_node,
)
from clusterd.state.resource_state import in_standby, parts_of
from clusterd.state.runtime_constraints import refuse_orphans

VERSIONS_KEPT = 20
UNCONFIRMED_RESTORE = not_safe(
    "the cluster was restored from a backup, and stays in maintenance until you confirm"
    " that the old cluster is permanently off",
    hint="clusterctl cluster confirm-restore",
)

_BALANCERS_NOT_FINALIZED = not_safe(
    "load balancers are not available until the rolling upgrade is finalized",
    hint="clusterctl cluster upgrade finalize",
)


def configure(state: Replicated, command: Configure) -> tuple[Replicated, Reply]:
    """Install a new configuration, unless it is based on an outdated version."""
    if command.base is not None and command.base != state.version:
        return state, Refused(
            why=Refusal.CONFLICT,
            text=f"the configuration is now v{state.version}, but your change is based"
            f" on v{command.base}",
            hint=f"clusterctl config diff --version {command.base}",
        )
    if state.format < FORMAT_2 and uses_release_stop(command.configuration):
        return state, not_safe(
            "the meta attribute `release: stop` is not available until the rolling"
            " upgrade is finalized",
            hint="clusterctl cluster upgrade finalize",
        )
    if state.format < FORMAT_2 and command.configuration.load_balancers:
        return state, _BALANCERS_NOT_FINALIZED
    holds = holds_after(state, command)
    declared = with_holds(command.configuration, holds)
    new = api_records.with_api_balancers(state, declared, command.adopted)
    if isinstance(new, Refused):
        return state, new
    for refuse in (refuse_orphans, _refuse_exclusive, refuse_running_rename):
        if refused := refuse(state, new):
            return state, refused
    held = replace(state, status=replace(state.status, holds=holds))
    version = ConfigVersion(
        version=state.version + 1,
        text=command.text,
        author=command.author,
        message=command.message,
        wall=command.wall,
    )
    name = command.configuration.cluster_name
    changed = replace(
        state,
        cluster=state.cluster if name == Configuration().cluster_name else name,
        configuration=new,
        status=follow_renames(held, new).status,
        versions=(*state.versions, version)[-VERSIONS_KEPT:],
        api_balancers=tuple(
            each for each in state.api_balancers if each.name not in command.adopted
        ),
    )
    changed = after_configuration_change(changed, state.configuration)
    note = describe_changes(state.status.holds, holds)
    event = entry(
        "configured",
        f"configuration v{version.version}{note and f' ({note})'}",
        command.wall,
        author=command.author,
        cause=command.message,
    )
    return accept(changed, event, detail=version.version)


def _refuse_exclusive(state: Replicated, new: Configuration) -> Refused | None:
    """Refuse to make a resource exclusive that an absent node may run without a lease.

    It would run twice if that node is offline, and not at all if it is lost.
    """
    away = [e for e in state.hosts if e.state is not MemberState.ONLINE]
    for name in sorted(started_without_quorum(state.configuration)):
        node = next((each.name for each in away if not each.is_remote), None)
        if node is not None and _is_exclusive(new, name):
            return not_safe(
                f"{name} cannot give up `on-doubt: start`: {node} is not online, and"
                " would start it whenever it runs without contact",
                hint=f"wait for {node}, or: clusterctl node remove {node}",
            )
    absent = (m.name for m in state.members if m.state is not MemberState.ONLINE)
    for node in absent if state.format >= FORMAT_3 else ():
        for history in state.status.histories_on(node):
            name, start = history_name(history.instance), activating_operation(history)
            if not start or start.exclusive or _is_exclusive(state.configuration, name):
                continue
            if _is_exclusive(new, name):
                return not_safe(
                    f"{name} cannot become exclusive: {node} is not online and may"
                    " still run it without a lease",
                    hint=f"wait for {node}, or if it is powered off: clusterctl node"
                    f" confirm-off {node}",
                )
    return None


def _is_exclusive(configuration: Configuration, name: ResourceName) -> bool:
    return bool(configuration.primitive(name) and release_of(configuration, name))


def after_configuration_change(state: Replicated, old: Configuration) -> Replicated:
    """Bring the status in line with the configuration that has just replaced `old`."""
    state = remember_removed(inherit_from_removed(state), old)
    return suspend_for_maintenance(drop_unconfigured_needs(end_pauses(state)))


def set_api_balancer(
    state: Replicated, command: SetApiBalancer
) -> tuple[Replicated, Reply]:
    """Store a load balancer of the API, unless a concurrent change conflicts."""
    if state.format < FORMAT_2:
        return state, _BALANCERS_NOT_FINALIZED
    name = command.record.name
    records = {each.name: each for each in api_records.existing_records(state)}
    old = records.get(name)
    is_current = command.record.revision == (old.revision if old else 0)
    if not is_current or command.version != state.version:
        text = f"load balancer {name} or the configuration was changed concurrently"
        return state, Refused(why=Refusal.CONFLICT, text=text)
    wanted = api_records.claims(command.expansion)
    if clashes := wanted & api_records.taken_claims(state, name):
        text = f"{min(clashes)} is already in use"
        return state, Refused(why=Refusal.CONFLICT, text=text)
    if (refused := api_records.refuse_over_limit(state, command.record)) is not None:
        return state, refused
    if command.record.deleted_address:
        new = api_records.split(state.configuration, [name])[0]
    else:
        new = api_records.merge(state.configuration, command.expansion)
    if (refused := refuse_orphans(state, new)) is not None:
        return state, refused
    records[name] = replace(command.record, revision=state.index)
    changed = replace(state, api_balancers=tuple(records.values()))
    if new != state.configuration:
        changed = replace(changed, configuration=new)
        changed = remember_removed(inherit_from_removed(changed), state.configuration)
        changed = suspend_for_maintenance(changed)
    event = entry(
        "load-balancer",
        command.summary,
        command.wall,
        resource=name,
        author=command.author,
    )
    return accept(changed, event)


def set_hold(state: Replicated, command: SetHold) -> tuple[Replicated, Reply]:
    """Set a hold, replacing one with the same kind, node and resource."""
    hold = command.hold
    if hold.is_cluster_maintenance and state.awaits_confirmation:
        return state, UNCONFIRMED_RESTORE
    if hold.node is not None and state.member(hold.node) is None:
        return state, unknown_node(hold.node)
    if hold.resource is not None and not state.configuration.top_of(hold.resource):
        text = f'no resource "{hold.resource}"'
        return state, Refused(why=Refusal.UNKNOWN_RESOURCE, text=text)
    is_pin = hold.kind is HoldKind.PIN
    if is_pin and (refused := _refuse_placement(state, hold.resource, hold.node)):
        return state, refused
    kept = tuple(h for h in state.status.holds if _target(h) != _target(hold))
    joint = " " if hold.node or hold.resource else " of "
    event = entry(
        hold.kind.value,
        f"{hold.kind.value}{joint}{_describe_target(hold)}",
        hold.since_wall,
        node=hold.node or "",
        resource=hold.resource or "",
        author=hold.author,
        cause=hold.message,
    )
    changed = replace(state, status=replace(state.status, holds=(*kept, hold)))
    if hold.kind is HoldKind.MAINTENANCE:
        changed = suspend_for_maintenance(changed)
    return accept(changed, event)


def clear_hold(state: Replicated, command: ClearHold) -> tuple[Replicated, Reply]:
    """Clear the matching holds; it is not an error if there are none."""
    gone = tuple(h for h in state.status.holds if _matches(h, command))
    if not gone:
        return state, Accepted(index=state.index)
    if state.awaits_confirmation and any(h.is_cluster_maintenance for h in gone):
        return state, UNCONFIRMED_RESTORE
    kept = tuple(h for h in state.status.holds if h not in gone)
    events = [
        entry(
            f"{hold.kind.value}-ended",
            f"{hold.kind.value} of {_describe_target(hold)} ended",
            command.wall,
            node=hold.node or "",
            resource=hold.resource or "",
            author=command.author,
        )
        for hold in gone
    ]
    changed = replace(state, status=replace(state.status, holds=kept))
    return accept(changed, *events, detail=len(gone))


def start_move(state: Replicated, command: StartMove) -> tuple[Replicated, Reply]:
    """Start a move, replacing an earlier move of the same resource."""
    move = command.move
    if not _moved_primitives(state, move):
        return state, Refused(
            why=Refusal.UNKNOWN_RESOURCE,
            text=f'no top-level resource "{move.resource}"',
        )
    if refused := _refuse_placement(state, move.resource, move.node):
        return state, refused
    kept = tuple(m for m in state.status.moves if m.resource != move.resource)
    text = f"move {move.resource} {move.source} → {move.node or 'elsewhere'}"
    if move.source is None:
        text = f"promote {move.resource} on {move.node or 'any node'}"
    if move.accepts_outdated:
        text += ", accepting the loss of changes"
    event = entry(
        "move",
        text,
        move.since_wall,
        resource=move.resource,
        node=move.node or "",
        author=move.author,
        cause=move.message,
    )
    changed = replace(state, status=replace(state.status, moves=(*kept, move)))
    if move.accepts_outdated:
        changed = accept_outdated(changed, move.resource, move.node)
    return accept(changed, event)


def _refuse_placement(
    state: Replicated, name: ResourceName | None, node: NodeName | None
) -> Refused | None:
    """Refuse to send a resource to a remote member that no constraint selects."""
    member = None if node is None else state.member(node)
    if name is None or member is None or not member.is_remote:
        return None
    found = placement_refusal(state.configuration, state.status, member.name, name)
    return found and not_safe(f"cannot place {name}: {found[0]}", hint=found[1])


def end_move(state: Replicated, command: EndMove) -> tuple[Replicated, Reply]:
    """Abandon a move, or end one whose followers stay behind."""
    kept = tuple(m for m in state.status.moves if m.resource != command.resource)
    if len(kept) == len(state.status.moves):
        return state, Accepted(index=state.index)
    changed = replace(state, status=replace(state.status, moves=kept))
    if state.format >= MOVE_FOLLOWERS_FORMAT and any(
        _has_arrived(state, move, node)
        for move in state.status.moves
        if move.resource == command.resource
        for node in _targets(state, move)
    ):
        return changed, Accepted(index=state.index)
    event = entry(
        "move-ended",
        f"move of {command.resource} ended: {command.cause}",
        command.wall,
        resource=command.resource,
        cause=command.cause,
    )
    return accept(changed, event)


def finish_moves(state: Replicated) -> Replicated:
    """Drop the moves whose resource has started, or failed, on the target.

    Likewise drop the shutdown locks (WAIT holds) of nodes that have returned.
    """
    moves = tuple(m for m in state.status.moves if not _is_over(state, m))
    holds = tuple(h for h in state.status.holds if not _is_wait_over(state, h))
    if (len(moves), len(holds)) == (len(state.status.moves), len(state.status.holds)):
        return state
    return replace(state, status=replace(state.status, moves=moves, holds=holds))


def _is_wait_over(state: Replicated, hold: Hold) -> bool:
    if hold.kind is not HoldKind.WAIT or not hold.node or not hold.resource:
        return False
    if in_standby(hold.node, state):
        return False  # It is about to shut down.
    back = Move(resource=hold.resource, node=hold.node, source=None)
    return _is_over(state, back)


def _is_over(state: Replicated, move: Move) -> bool:
    return any(
        _has_failed(state, move, node)
        or (_has_arrived(state, move, node) and not _has_followers_left(state, move))
        for node in _targets(state, move)
    )


def _targets(state: Replicated, move: Move) -> list[NodeName]:
    if move.node:
        return [move.node]
    return [m.name for m in hosts_of(state, move.resource) if m.name != move.source]


def _has_followers_left(state: Replicated, move: Move) -> bool:
    """Tell whether a colocated resource on the source could pull the move back."""
    top = state.configuration.top_of(move.resource)
    if state.format < MOVE_FOLLOWERS_FORMAT or move.source is None or top is None:
        return False
    return any(
        is_active(state.status.of(move.source, part))
        for each in relations_of(state.configuration).colocated(top.name)
        for part in parts_of(each, state)
    )


def _has_arrived(state: Replicated, move: Move, node: NodeName) -> bool:
    is_there = is_promoted if move.is_promotion else is_active
    found = [
        is_there(state.status.of(node, each)) for each in _moved_primitives(state, move)
    ]
    top = state.configuration.top_of(move.resource)
    if isinstance(top, Clone) and top.copies:
        return any(found)
    return bool(found) and all(found)


def _has_failed(state: Replicated, move: Move, node: NodeName) -> bool:
    parts = _moved_primitives(state, move)
    histories = [state.status.of(node, each) for each in parts]
    return not parts or any(h is not None and h.failure is not None for h in histories)


def _moved_primitives(state: Replicated, move: Move) -> frozenset[ResourceName]:
    """Return the primitives that move; empty if the resource cannot move alone.

    Only top-level resources and named clone instances can.
    """
    top = state.configuration.top_of(move.resource)
    copies = top.copies if isinstance(top, Clone) else ()
    if top is None or move.resource not in (top.name, *(each.name for each in copies)):
        return frozenset()
    return parts_of(move.resource, state)


def _matches(hold: Hold, command: ClearHold) -> bool:
    return (
        command.kind in (None, hold.kind)
        and hold.constraint is None
        and hold.kind not in SETTING_KINDS
        and command.node in (None, hold.node)
        and command.resource in (None, hold.resource)
        # "online n1" must not end a hold of the whole cluster or of a resource.
        and (command.node is not None or hold.node is None)
        and (command.resource is not None or hold.resource is None)
    )


def _target(hold: Hold) -> tuple[str, str | None, str | None]:
    return hold.kind.value, hold.node, hold.resource


def _describe_target(hold: Hold) -> str:
    parts = [part for part in (hold.resource, hold.node) if part]
    role = " (promoted role)" if hold.is_promotion else ""
    return " on ".join(parts) + role or "the whole cluster"
