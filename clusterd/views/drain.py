"""Decide from the status whether and when a node that is going down is drained."""

from typing import NamedTuple

from clusterd.model.drain import SERVICE_STOP, SHUTDOWN
from clusterd.state.documents import NodeDocument, StatusDocument
from clusterd.state.name_lists import abbreviate

CONTACT_WAIT, ADMISSION_WAIT, START_WAIT = 4.0, 20.0, 45.0
"""Seconds for a returning node to be heard, to be online, and to start its clones."""
BLOCKED_WAIT = 4.0
"""Seconds without an operation after which a blocked drain has done all it can."""
_SHORTEST_RESTART = 2.0


class DrainObstacle(NamedTuple):
    """Why a drain makes no progress, and for how many seconds that may be transient."""

    text: str
    grace_period: float


def has_exclusive_resources(status: StatusDocument) -> bool:
    """Tell whether the end of this node's lease could affect a resource."""
    return any(each["node"] == status["node"] for each in status.get("protection", ()))


def is_in_node_maintenance(status: StatusDocument) -> bool:
    """Tell whether this node is a full member in maintenance."""
    own = (each for each in status["nodes"] if each["name"] == status["node"])
    return any(e["state"] == "maintenance" and not e.get("remote") for e in own)


def needs_maintenance(status: StatusDocument) -> list[str]:
    """Return the primitives here that the end of the lease may stop or fail over.

    That includes one whose maintenance has just ended, but none that is blocked.
    """
    blocked = _failed_stops(status)
    return [
        each["resource"]
        for each in status.get("protection", ())
        if each["node"] == status["node"]
        and each["basis"] != "maintenance"
        and each["resource"] not in blocked
    ]


def has_leased_resources(status: StatusDocument) -> bool:
    """Tell whether the guard stops anything when this node's lease ends."""
    own = (e for e in status.get("protection", ()) if e["node"] == status["node"])
    return any(each["basis"] not in ("maintenance", "unleased") for each in own)


def stopped_peer_warning(status: StatusDocument) -> str:
    """Warn if this is one of two nodes, and the other's service is stopped."""
    full = [each for each in status["nodes"] if not each.get("remote")]
    peers = [each for each in full if each["name"] != status["node"]]
    if len(full) != 2 or len(peers) != 1 or _is_online(peers[0]):
        return ""
    name = peers[0]["name"]
    if not any(
        (e["node"], e["message"]) == (name, SERVICE_STOP) for e in status["holds"]
    ):
        return ""
    return (
        f"clusterd is stopped on {name}, so no node takes over the resources, and"
        f" {status['node']} may not resume them alone after a reboot; run `systemctl"
        f" start clusterd` on {name}"
    )


def drain_obstacle(status: StatusDocument) -> DrainObstacle | None:
    """Return what keeps the cluster from converging although nothing is in progress."""
    if not status["quorum"]["has"]:
        return DrainObstacle("this node has no quorum", ADMISSION_WAIT)
    lost = [e["name"] for e in status["nodes"] if e["member_state"] == "lost"]
    is_busy = any(each["node"] not in lost for each in status["operations"]) or any(
        each["kind"] not in ("confirmation", "planned")
        for each in status.get("waits", ())
    )
    if is_busy:
        return None
    if failed := _failed_stops(status):
        return DrainObstacle(f"the stop of {abbreviate(failed)} failed", BLOCKED_WAIT)
    if lost:
        text = f"the cluster is waiting for the lost node {abbreviate(lost)}"
        return DrainObstacle(text, BLOCKED_WAIT)
    return None


def return_wait(status: StatusDocument) -> float:
    """Return how long a drain should wait, in all, for nodes that are coming back.

    Otherwise it would stop resources that could move there a moment later.
    """
    nodes = [each for each in status["nodes"] if not each.get("remote")]
    if any(_is_leaving(each, status) for each in nodes):
        return 0.0  # It would move its resources here meanwhile, or end the quorum.
    has_quorum = status["quorum"]["has"]
    if has_quorum and status["activity"] == "recovering":
        since = status["now_wall"] - START_WAIT
        if any(_is_online(each) and each["since_wall"] > since for each in nodes):
            return START_WAIT
    if has_quorum and (
        status["coordinator"] is None
        or any(each.get("reachable") and not _is_online(each) for each in nodes)
    ):
        return ADMISSION_WAIT
    is_away = any(
        each["message"] == SERVICE_STOP
        or (each["message"] == SHUTDOWN and each["node"] != status["node"])
        for each in status["holds"]
    )
    return CONTACT_WAIT if is_away else 0.0


def _failed_stops(status: StatusDocument) -> list[str]:
    return [
        each["resource"].partition(":")[0]
        for each in status["failures"]
        if (each["node"], each["operation"]) == (status["node"], "stop")
    ]


def _is_leaving(node: NodeDocument, status: StatusDocument) -> bool:
    """Tell whether a node is being drained now.

    After a quick restart of the service, an older hold lasts for another second.
    """
    since = status["now_wall"] - _SHORTEST_RESTART
    return (
        _is_online(node)
        and node.get("reachable", False)
        and any(
            each["message"] == SHUTDOWN
            or (each["message"] == SERVICE_STOP and each["since_wall"] > since)
            for each in status["holds"]
            if each["node"] == node["name"]
        )
    )


def _is_online(node: NodeDocument) -> bool:
    return node["member_state"] == "online"
