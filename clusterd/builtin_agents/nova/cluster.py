"""The requests that `NovaRecovery` sends to the local clusterd."""

from enum import Enum
from typing import cast

from clusterd.api.client import Client
from clusterd.state.documents import AttributeDocument
from clusterd.state.fencing_documents import MembershipDocument


class Marker(Enum):
    """The facts that are recorded about a node."""

    FORCED_DOWN = "forced-down"
    """This resource, not an operator, has forced its service down."""
    RESTARTED = "restarted"
    """It has run since it was fenced, without rejoining the cluster."""


class ClusterApi:
    """All methods raise ApiError.

    A *marker* is a cluster attribute about a node. It outlives a failover of the
    resource.
    """

    def __init__(self, client: Client, resource: str) -> None:
        self._client = client
        self._resource = resource

    def membership(self) -> MembershipDocument:
        """Return the state of every node."""
        return cast("MembershipDocument", self._client.request("membership"))

    def fence(self, node: str, reason: str) -> None:
        """Request fencing; do not wait for it."""
        self._client.request("fence", {"node": node, "message": reason})

    def markers(self, kind: Marker) -> set[str]:
        """Return the nodes that have this marker."""
        response = self._client.request("attributes", {"kind": "cluster"})
        found = cast("dict[str, list[AttributeDocument]]", response)["attributes"]
        names = [each["name"] for each in found]
        prefix = self._prefix(kind)
        return {e.removeprefix(prefix) for e in names if e.startswith(prefix)}

    def set_marker(self, kind: Marker, node: str, *, is_set: bool) -> None:
        """Commit or delete a node's marker."""
        name = self._prefix(kind) + node
        attribute = {"name": name, "value": "true" if is_set else None}
        self._client.request(
            "attribute-set", {**attribute, "kind": "cluster", "agent": self._resource}
        )

    def _prefix(self, kind: Marker) -> str:
        return f"{self._resource}-{kind.value}-"
