"""Mark nodes unclean and create fencing and unfencing actions.

Unfencing is a fencing action with the mode "on".

Scheduler rules: ACT-80..97.
"""

from clusterd.policy.act.reasons import set_reason
from clusterd.policy.act.registry import new_action
from clusterd.policy.history.digest import device_digests
from clusterd.policy.order.edges import add_edge
from clusterd.policy.unpack.values import seconds
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import QuorumPolicy, Requires
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def fence(w: World, node: Node, reason: str, *, priority_delay: bool = False) -> None:
    """Mark the node unclean, or for a guest node fail its launcher (ACT-80)."""
    connection = node.connection
    if connection is not None and connection.launcher is not None:
        _recover_launcher(node, connection.launcher, reason)
    elif connection is not None and connection.removed_launched:
        connection.failed = connection.must_stop = True
    elif node.is_remote:
        if connection is None or connection.managed:
            node.needs_reset = True
        _mark_unclean(w, node, reason)
    elif not node.unclean:
        node.lost_membership = node.lost_membership or priority_delay
        _mark_unclean(w, node, reason)


def _recover_launcher(node: Node, launcher: Resource, reason: str) -> None:
    """Fence a guest node by recovering its launcher."""
    if launcher.failed or not launcher.managed:
        return
    node.needs_reset = True
    node.fenced_reason = node.fenced_reason or reason
    launcher.failed = launcher.must_stop = True


def _mark_unclean(w: World, node: Node, reason: str) -> None:
    """Mark the node unclean; ACT-85 later decides whether it is fenced."""
    node.unclean = True
    node.fenced_reason = node.fenced_reason or reason
    fence_op(w, node, None, optional=True, reason=reason)


def can_fence(w: World, node: Node) -> bool:
    """Return whether the cluster could fence the node now (ACT-82)."""
    connection = node.connection
    if connection is not None and connection.launcher is not None:
        hosts = connection.launcher.active
        return all(host.online or can_fence(w, host) for host in hosts)
    if not w.fencing_possible:
        return False
    if w.quorate or w.options.no_quorum_policy is QuorumPolicy.IGNORE:
        return True
    return node.online and not _may_be_reached_elsewhere(w, node)


def _may_be_reached_elsewhere(w: World, node: Node) -> bool:
    """Return whether another partition may be running the node's connection."""
    connection = node.connection
    if not node.is_remote or w.options.fence_remote_without_quorum:
        return False
    return connection is not None and not all(
        each.online for each in connection.table.scores
    )


def fence_op(
    w: World,
    node: Node,
    action: str | None,
    optional: bool,  # noqa: FBT001  # mirrors Action.optional
    reason: str,
) -> Action:
    """Find or create the node's fencing action (ACT-83).

    `action` is off, reboot or on; None means the configured `fencing-action`.
    """
    mode = action or w.options.fencing_action
    key = f"stonith-{node.name}-{mode}"
    existing = w.global_actions.get(key)
    if existing:
        op = existing[-1]
    else:
        op = new_action(w, None, key, "stonith", node, optional=True)
        op.fence_mode = mode
        op.meta = {
            "on_node": node.name,
            "on_node_uuid": node.id,
            "stonith_action": mode,
        }
        if w.unfencing and note_device_digests(w, node, op):
            optional = False
    _delay_by_priority(w, node, op)
    if not optional and can_fence(w, node):
        op.optional = False
    if reason:
        set_reason(op, reason, rule="ACT-83", source=node.name)
    return op


def note_device_digests(w: World, node: Node, op: Action) -> bool:
    """Store the unfencing devices' digests in a new fencing action (ACT-84).

    Return whether a device has changed since the node was last unfenced.
    """
    changed = False
    texts_all: list[str] = []
    texts_secure: list[str] = []
    for device in _unfencing_devices(w):
        every, secure = device_digests(w, device, node)
        name = f"{device.id}:{device.type}"
        texts_all.append(f"{name}:{every},")
        texts_secure.append(f"{name}:{secure},")
        if _differs(node, f"{name}:{every}", f"{name}:{secure}"):
            changed = True
            w.notices.append(
                f"Unfencing node {node.name} because the definition of {device.id}"
                " changed"
            )
    op.meta["digests_all"] = "".join(texts_all)
    op.meta["digests_secure"] = "".join(texts_secure)
    return changed


def _unfencing_devices(w: World) -> list[Resource]:
    """Return the leaf fence devices that unfence, in list order."""
    return [
        leaf
        for top in w.resources
        for leaf in top.leaves()
        if leaf.fence_device and leaf.meta.get("provides") == "unfencing"
    ]


def _differs(node: Node, every: str, secure: str) -> bool:
    """Return whether the node's recorded digests contain neither of these."""
    recorded = node.attributes.get("#digests-all")
    if recorded is None or every in recorded:
        return False
    return secure not in node.attributes.get("#digests-secure", "")


def _delay_by_priority(w: World, node: Node, op: Action) -> None:
    """Set the delay that lets the higher-priority partition win a split (ACT-88)."""
    configured = w.options.priority_fencing_delay
    if configured > 0 and node.lost_membership:
        op.priority_delay = _priority_delay(w, node)
        op.meta["priority-fencing-delay"] = str(op.priority_delay)


def _priority_delay(w: World, node: Node) -> int:
    """Return the delay of fencing this node in seconds (ACT-88)."""
    if node.is_remote or node.online:
        return 0
    members = [each for each in w.nodes if not each.is_remote]
    online = sum(1 for each in members if each.online)
    priorities = [each.priority for each in members]
    if online * 2 > len(members) or min(priorities) == max(priorities):
        return 0
    if node.priority < max(priorities):
        return 0
    return seconds(w.options.priority_fencing_delay)


def unfence_required(
    w: World, node: Node | None, reason: str, resource: Resource | None = None
) -> None:
    """Require unfencing of the node, or of all the device's nodes (ACT-96)."""
    if not w.unfencing or (resource is not None and not resource.fence_device):
        return

    def is_ready(each: Node) -> bool:
        return each.online and not each.unclean and not each.shutdown

    if node is not None and is_ready(node):
        fence_op(w, node, "on", optional=False, reason=reason)
    elif resource is not None:
        for each in filter(is_ready, resource.table.scores):
            fence_op(w, each, "on", optional=False, reason=reason)


def order_unfence(
    w: World, resource: Resource, node: Node, action: Action, flags: int
) -> None:
    """Order the action after its node's unfencing, if that is needed (ACT-97)."""
    if resource.requires is not Requires.UNFENCING and not (
        resource.fence_device and w.unfencing
    ):
        return
    unfence = fence_op(w, node, "on", optional=True, reason="")
    add_edge(w, unfence, action, flags, "unfencing")
    if node.attributes.get("#node-unfenced", "0") == "0":
        reason = f"required by {resource.id} {action.task}"
        unfence_required(w, node, reason)
