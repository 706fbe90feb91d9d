"""The API methods that a remote member serves on its own socket.

It knows only its own part of the cluster state and may change only that. This list is
for clear errors: the voters check every command that a remote member submits.
"""

from dataclasses import replace

from clusterd.api.arguments import Arguments
from clusterd.api.errors import needs_full_member
from clusterd.api.protocol import Request
from clusterd.model.names import NodeName

_READS = ("status", "names", "version", "health", "metrics", "usage", "facts")
_AGENT_CALLS = ("members", "attributes", "attribute-set", "settings")
_LOCAL = (
    "builds",
    "node-reload",
    "links",
    "node-address",
    "wait",
    "whoami",
    "standby",
    "online",
    "cluster-join",
    "cluster-leave",
)
SERVED = frozenset((*_READS, *_AGENT_CALLS, *_LOCAL))


def restrict_to_remote(request: Request, node: NodeName) -> Request:
    """Return the request as the remote member `node` runs it.

    Raises RequestRefusedError if only a full member can.
    """
    if request.verb not in SERVED:
        raise needs_full_member(node, f"run this command (API method {request.verb})")
    arguments = Arguments(request.args)
    if request.verb in ("standby", "online", "attribute-set", "node-reload"):
        named = {*arguments.texts("nodes"), arguments.optional_text("node") or node}
        if named != {node}:
            raise needs_full_member(node, "change other nodes")
    if request.verb == "builds" and {*arguments.texts("nodes")} - {node}:
        raise needs_full_member(node, "ask other nodes for their builds")
    if request.verb not in ("standby", "cluster-leave"):
        return request
    # It cannot know where else its resources may run.
    overrides = [*arguments.texts("override"), "last-home"]
    return replace(request, args={**request.args, "override": [*overrides]})
