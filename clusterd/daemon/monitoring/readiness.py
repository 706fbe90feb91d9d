"""Answer load balancers' health checks of this node: HTTP and HAProxy `agent-check`.

`/ready` succeeds if this node has quorum and a valid lease. `/lb/NAME` also requires
resource NAME to be running here, and promoted if it is promotable. Agent checks report
lost nodes, which HAProxy would otherwise detect only by timeout.
"""

from collections.abc import Iterator
from urllib.parse import unquote

from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.state.documents import ResourceDocument, StatusDocument
from clusterd.state.replicated import Replicated

_AGENT_CHECK_PREFIX = "node "
_DOWN_STATES = (MemberState.LOST, MemberState.OFFLINE)
_READY = "/ready"
_RESOURCE_PATH = "/lb/"


def check_readiness(
    path: str, status: StatusDocument | None
) -> tuple[bool, str] | None:
    """Return whether the check at `path` passes and why, or None for another path."""
    if path != _READY and not path.startswith(_RESOURCE_PATH):
        return None
    if status is None:
        return False, "this node is not a member of any cluster"
    node = status["node"]
    own = next((each for each in status["nodes"] if each["name"] == node), None)
    lease = own["lease"] if own is not None else None
    if not (status["quorum"]["has"] and lease is not None and lease["valid"]):
        return False, (
            f"{node} is not ready: it has no quorum, or its lease (permission to run"
            " resources) is not valid"
        )
    if path == _READY:
        return True, f"{node} is ready"
    return _check_resource(unquote(path.removeprefix(_RESOURCE_PATH)), node, status)


def agent_check_response(line: str, state: Replicated) -> str | None:
    """Return the response to the agent check `node NAME`, or None for other input.

    An unknown node gets an empty response, which leaves it to HAProxy's own checks.
    """
    if not line.startswith(_AGENT_CHECK_PREFIX):
        return None
    member = state.member(NodeName(line.removeprefix(_AGENT_CHECK_PREFIX).strip()))
    if member is None:
        return ""
    word = f"down #{member.state.value}" if member.state in _DOWN_STATES else "up"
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
    """Yield the resources called `name`, including instances such as `name:1`."""
    for each in resources:
        if name in (each["name"], each["name"].partition(":")[0]):
            yield each
        else:
            yield from _find_resources(name, each["members"])
