"""Decide from the status whether and when a node that is going down is drained."""

from clusterd.state.documents import NodeDocument, StatusDocument

SHUTDOWN, SERVICE_STOP = "system shutdown", "service stop"
"""The messages by which a daemon recognizes these standbys."""
STOPPING_MARKER = "service-stopping"
"""A file in the runtime directory, from the stop of the service to its next start."""

CONTACT_WAIT, ADMISSION_WAIT, START_WAIT = 4.0, 20.0, 45.0
"""Seconds for a returning node to be heard, to be online, and to start its clones."""


def has_exclusive_resources(status: StatusDocument) -> bool:
    """Tell whether the end of this node's lease could affect a resource."""
    return any(each["node"] == status["node"] for each in status.get("protection", ()))


def return_wait(status: StatusDocument) -> float:
    """Return how long a drain should wait, in all, for nodes that are coming back.

    Otherwise it would stop resources that could move there a moment later.
    """
    nodes = [each for each in status["nodes"] if not each.get("remote")]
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
    is_away = any(e["message"] in (SHUTDOWN, SERVICE_STOP) for e in status["holds"])
    return CONTACT_WAIT if is_away else 0.0


def _is_online(node: NodeDocument) -> bool:
    return node["member_state"] == "online"
