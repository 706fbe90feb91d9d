"""Derive Octavia's `provisioning_status` and `operating_status` from cluster state."""

from collections.abc import Iterable

from clusterd.api.lbaas import kinds
from clusterd.api.lbaas.consistency import pool_ids
from clusterd.api.lbaas.objects import ObjectTree
from clusterd.state.load_balancers.documents import (
    LoadBalancerDocument,
    PoolServerDocument,
)
from clusterd.state.load_balancers.followed import address_holder, proxy_nodes
from clusterd.state.load_balancers.servers import find_balancer
from clusterd.state.replicated import Replicated

PENDING_MAX = 120.0
"""Seconds after which a load balancer that has not started or stopped is in ERROR."""


def provisioning_status(state: Replicated, tree: ObjectTree, now_wall: float) -> str:
    """Return ACTIVE once the address is up and all proxies serve the latest change."""
    record, root = tree.record, tree.root
    found = find_balancer(state, tree.name)
    if found is None:
        return _pending("PENDING_DELETE", state, tree, now_wall)
    balancer, known = found
    reports = [known.reports.get(e) for e in proxy_nodes(state, balancer, known)]
    current = [each for each in reports if each and each.attempted >= known.revision]
    if any(each.error for each in current):
        return "ERROR"
    if not reports and record is None and not root["admin_state_up"]:
        return "ACTIVE"
    if not reports or address_holder(state, balancer, known) is None:
        is_new = record is not None and root.created_wall == root.updated_wall
        name = "PENDING_CREATE" if is_new else "PENDING_UPDATE"
        return _pending(name, state, tree, now_wall)
    tops = [state.configuration.top_of(each.resource) for each in balancer.addresses]
    moving = {each.resource for each in state.status.moves}
    is_moving = any(each is not None and each.name in moving for each in tops)
    return "PENDING_UPDATE" if is_moving or len(current) < len(reports) else "ACTIVE"


def _pending(name: str, state: Replicated, tree: ObjectTree, now_wall: float) -> str:
    """Count from the last event that may have interrupted it, such as a node loss."""
    causes = (e for e in reversed(state.history) if not e.resource or e.kind == "move")
    since = max(tree.root.updated_wall, next((e.at_wall for e in causes), 0.0))
    return "ERROR" if now_wall - since > PENDING_MAX else name


def operating_statuses(
    tree: ObjectTree, live: LoadBalancerDocument | None
) -> dict[str, str]:
    """Return the status of each object by id, as the holder of the address sees it."""
    found = {each.id: "OFFLINE" for each in tree.items}
    if live is None or live["holder"] is None or not tree.root["admin_state_up"]:
        return found
    enabled = [
        e for e in tree.items if all(a["admin_state_up"] for a in tree.lineage(e))
    ]
    found |= {each.id: "ONLINE" for each in enabled}
    servers = {(p["name"], e["name"]): e for p in live["pools"] for e in p["members"]}
    by_role = {each["name"] for each in live["pools"] if each.get("selects_role")}
    for pool in (each for each in enabled if each.kind is kinds.POOL):
        members = tree.children(pool, kinds.MEMBER)
        monitors = tree.children(pool, kinds.HEALTH_MONITOR)
        is_checked = any(each["admin_state_up"] for each in monitors)
        for each in members:
            server = servers.get((pool.key, each.key))
            found[each.id] = _member_status(server, is_checked=is_checked)
            if each.is_suspended and each["admin_state_up"]:
                found[each.id] = "ERROR"
        found[pool.id] = _combined(found[each.id] for each in members)
        if found[pool.id] == "DEGRADED" and pool.key in by_role:
            found[pool.id] = "ONLINE"
    listeners = [each for each in enabled if each.kind is kinds.LISTENER]
    used = {pool for each in listeners for pool in pool_ids(tree, each)}
    for pool in tree.children(tree.root, kinds.POOL):
        if pool.id not in used:
            found[pool.id] = "OFFLINE"
    for each in listeners:
        found[each.id] = _combined(found[pool] for pool in pool_ids(tree, each))
    found[tree.root.id] = _combined(found[each.id] for each in listeners)
    return found


def _member_status(server: PoolServerDocument | None, *, is_checked: bool) -> str:
    if server is None or server["mode"] == "off":
        return "OFFLINE"
    if server["health"] == "down":
        return "ERROR"
    if server["mode"] == "drain" or not server["weight"]:
        return "DRAINING"
    if not is_checked:
        return "NO_MONITOR"
    return "ONLINE" if server["health"] == "up" else "OFFLINE"


def _combined(parts: Iterable[str]) -> str:
    statuses = set(parts) - {"OFFLINE"}
    if statuses == {"ERROR"}:
        return "ERROR"
    return "DEGRADED" if statuses & {"ERROR", "DEGRADED"} else "ONLINE"
