"""The requests that `NovaRecovery` sends to the local clusterd."""

from typing import cast

from clusterd.api.client import Client
from clusterd.state.documents import AttributeDocument
from clusterd.state.fencing_documents import MembershipDocument


class ClusterApi:
    """All methods raise ApiError.

    A *marker* is a cluster attribute that says that this resource, not an operator,
    has forced a node down. It outlives a failover of the resource.
    """

    def __init__(self, client: Client, resource: str) -> None:
        self._client = client
        self._resource = resource
        self._prefix = f"{resource}-forced-down-"

    def membership(self) -> MembershipDocument:
        """Return the state of every node."""
        return cast("MembershipDocument", self._client.request("membership"))

    def fence(self, node: str, reason: str) -> None:
        """Request fencing; do not wait for it."""
        self._client.request("fence", {"node": node, "message": reason})

    def markers(self) -> set[str]:
        """Return the nodes that have a marker."""
        response = self._client.request("attributes", {"kind": "cluster"})
        found = cast("dict[str, list[AttributeDocument]]", response)["attributes"]
        names = [each["name"] for each in found]
        return {
            e.removeprefix(self._prefix) for e in names if e.startswith(self._prefix)
        }

    def set_marker(self, node: str, *, is_set: bool) -> None:
        """Commit or delete a node's marker."""
        attribute = {"name": self._prefix + node, "value": "true" if is_set else None}
        self._client.request(
            "attribute-set", {**attribute, "kind": "cluster", "agent": self._resource}
        )
