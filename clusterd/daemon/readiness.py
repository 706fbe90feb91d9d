"""Yes or no, so that load balancers can follow the cluster. Pure.

Over HTTP: `/ready`: this node belongs to the majority and may run things. `/lb/NAME`:
besides, the resource NAME serves here; of a promotable one the promoted copy does.
To HAProxy's agent checks: whether a node is there at all, which it would find out only
by waiting for answers.
"""

from collections.abc import Iterator
from urllib.parse import unquote

from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.state.documents import ResourceDocument, StatusDocument
from clusterd.state.replicated import Replicated

_AGENT = "node "
_GONE = (MemberState.LOST, MemberState.OFFLINE)
_READY = "/ready"
_SERVES = "/lb/"


def check_readiness(
    path: str, status: StatusDocument | None
) -> tuple[bool, str] | None:
    """Return yes or no with the reason; None: there is no such page."""
    if path != _READY and not path.startswith(_SERVES):
        return None
    if status is None:
        return False, "this node belongs to no cluster"
    node = status["node"]
    own = next((each for each in status["nodes"] if each["name"] == node), None)
    lease = own["lease"] if own is not None else None
    if not (status["quorum"]["has"] and lease is not None and lease["valid"]):
        return False, f"{node} has no quorum or no valid lease"
    if path == _READY:
        return True, f"{node} is ready"
    return _check_resource(unquote(path.removeprefix(_SERVES)), node, status)


def agent_check_response(line: str, state: Replicated) -> str | None:
    """Return the answer to `node NAME`; None: that is no question of an agent check.

    Nothing is said of nodes nobody knows: then HAProxy's own checks decide alone.
    """
    if not line.startswith(_AGENT):
        return None
    member = state.member(NodeName(line.removeprefix(_AGENT).strip()))
    if member is None:
        return ""
    word = f"down #{member.state.value}" if member.state in _GONE else "up"
    return f"{word}\n"


def _check_resource(name: str, node: str, status: StatusDocument) -> tuple[bool, str]:
    instances = [
        instance
        for each in _find_resources(name, status["resources"])
        for instance in (each["members"] if each["kind"] == "clone" else [each])
        if node in instance["nodes"] and instance["state"] in ("started", "unmanaged")
    ]
    if not instances:
        return False, f"{name} is not running on {node}"
    if all(each["role"] == "unpromoted" for each in instances):
        return False, f"{name} is not promoted on {node}"
    return True, f"{name} is active on {node}"


def _find_resources(
    name: str, resources: list[ResourceDocument]
) -> Iterator[ResourceDocument]:
    """Yield what has this name; copies such as `db:1` have that of their original."""
    for each in resources:
        if name in (each["name"], each["name"].partition(":")[0]):
            yield each
        else:
            yield from _find_resources(name, each["members"])
