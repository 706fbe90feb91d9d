"""Decide from the status whether and when a node that is going down is drained."""

from clusterd.model.drain import SERVICE_STOP, SHUTDOWN
from clusterd.state.documents import NodeDocument, StatusDocument

CONTACT_WAIT, ADMISSION_WAIT, START_WAIT = 4.0, 20.0, 45.0
"""Seconds for a returning node to be heard, to be online, and to start its clones."""
_SHORTEST_RESTART = 2.0


def has_exclusive_resources(status: StatusDocument) -> bool:
    """Tell whether the end of this node's lease could affect a resource."""
    return any(each["node"] == status["node"] for each in status.get("protection", ()))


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
