"""Apply a resource's operation history on a node: mark it active, enforce `on-fail`.

Scheduler rules: HIS-66..71.
"""

from clusterd.policy.act.actions import demote, required_stop, stop_key
from clusterd.policy.act.fence import fence
from clusterd.policy.act.lookup import find_actions
from clusterd.policy.history.active_nodes import add_active
from clusterd.policy.history.bans import ban
from clusterd.policy.history.on_fail import OnFail
from clusterd.policy.history.replay import Replay
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.world import World


def finalize_resource_state(replay: Replay) -> None:
    """Act on the role and failures that the replay has found."""
    resource, node = replay.resource, replay.node
    known_active = resource.role > Role.STOPPED
    _note_probed(resource, node)
    if known_active and resource.managed and not (node.online or node.maintenance):
        _fence_lost_node(replay)
    on_fail = OnFail.IGNORE if node.unclean else replay.on_fail
    _apply_on_fail(replay, on_fail, known_active=known_active)
    _mark_failed_remote_seen(replay.w, resource)
    if known_active:
        _note_active(replay, on_fail)
    elif ":" in resource.history_id:
        _forget_history_name(replay.w, resource)
    else:
        _make_stops_optional(resource, node)
    if _remains_on_target(resource, node):
        resource.role = Role.STARTED


def _note_probed(resource: Resource, node: Node) -> None:
    """Mark the node probed for the resource and its anonymous clone (HIS-66)."""
    if resource.role == Role.UNKNOWN:
        return
    each: Resource | None = resource
    while each is not None:
        each.probed.add(node)
        if each.unique:
            return
        each = each.parent


def _fence_lost_node(replay: Replay) -> None:
    """Fence an offline node on which the resource is active (HIS-67)."""
    w, resource, node = replay.w, replay.resource, replay.node
    connection = node.connection
    if node.is_guest:
        resource.failed = resource.must_stop = True
    elif not w.options.fencing_enabled:
        return
    reason = f"{resource.id} is thought to be active there"
    if node.is_plain_remote and connection is not None and not connection.failed:
        node.seen = False
        reason = (
            f"{resource.id} is active there (fencing will be revoked if remote"
            " connection can be re-established elsewhere)"
        )
    fence(w, node, reason)


def _apply_on_fail(replay: Replay, on_fail: OnFail, *, known_active: bool) -> None:
    """Carry out the on-fail policy (HIS-68)."""
    w, resource, node = replay.w, replay.resource, replay.node
    match on_fail:
        case OnFail.IGNORE:
            pass
        case OnFail.DEMOTE:
            resource.failed = True
            demote(w, resource, node, optional=False)
        case OnFail.FENCE:
            fence(w, node, f"{resource.id} failed there")
        case OnFail.STANDBY:
            node.standby = node.standby_onfail = True
        case OnFail.BLOCK:
            resource.managed = False
            resource.blocked = True
        case OnFail.BAN:
            ban(w, resource, node, Label("on-fail=ban", "HIS-68"))
        case OnFail.STOP:
            resource.next_role = Role.STOPPED
        case OnFail.RESTART | OnFail.RESTART_CONTAINER | OnFail.RESET_REMOTE:
            _recover(replay, on_fail, known_active=known_active)


def _recover(replay: Replay, on_fail: OnFail, *, known_active: bool) -> None:
    """Require a stop of the resource or its launcher, so that it restarts."""
    w, resource, node = replay.w, replay.resource, replay.node
    launcher = resource.launcher
    if known_active or on_fail is not OnFail.RESTART:
        resource.failed = resource.must_stop = True
    if on_fail is OnFail.RESTART_CONTAINER and launcher is not None:
        if resource.bundle is not None:
            w.stop_containers.append(launcher)
        else:
            required_stop(w, launcher, node)
        return
    if on_fail is OnFail.RESET_REMOTE:
        _fence_unrecoverable(w, resource)
    if known_active:
        required_stop(w, resource, node)
    if on_fail is OnFail.RESET_REMOTE and resource.reconnect_interval > 0:
        resource.next_role = Role.STOPPED


def _fence_unrecoverable(w: World, resource: Resource) -> None:
    """Fence the remote node whose connection was lost, unless that was done."""
    if not w.options.fencing_enabled or not resource.remote_connection:
        return
    remote = w.node(resource.node_name)
    if remote is not None and remote.is_plain_remote and not remote.remote_fenced:
        fence(w, remote, "remote connection is unrecoverable")


def _mark_failed_remote_seen(w: World, resource: Resource) -> None:
    """HIS-69: a failed connection makes sure that its unclean node is fenced."""
    if not resource.failed or not resource.remote_connection:
        return
    remote = w.node(resource.node_name)
    if remote is not None and remote.unclean:
        remote.seen = True


def _note_active(replay: Replay, on_fail: OnFail) -> None:
    """Record the resource as active, and as failed if recovery is due (HIS-70)."""
    resource = replay.resource
    failed = replay.on_fail is not OnFail.IGNORE
    add_active(replay.w, resource, replay.node, failed=failed)
    if on_fail is OnFail.IGNORE:
        return
    resource.failed = True
    if on_fail not in {OnFail.DEMOTE, OnFail.BLOCK}:
        resource.must_stop = True


def _forget_history_name(w: World, resource: Resource) -> None:
    """Drop a numbered history name, which only old status formats use."""
    w.by_history[resource.history_id].remove(resource)
    resource.history_id = ""


def _make_stops_optional(resource: Resource, node: Node) -> None:
    """Make the stops on a node where the resource is inactive optional again."""
    for action in find_actions(resource, stop_key(resource), node):
        action.optional = True


def _remains_on_target(resource: Resource, node: Node) -> bool:
    """HIS-71: the stop on the source leaves it active on the target."""
    return (
        resource.role == Role.STOPPED
        and bool(resource.active)
        and resource.partial_source is node
        and resource.partial_target is not None
    )
