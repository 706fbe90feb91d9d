"""HAProxy statistics, as exchanged between nodes for `clusterctl lb`."""

from dataclasses import dataclass

from clusterd.model.names import NodeName, ResourceName


@dataclass(frozen=True, slots=True, kw_only=True)
class Server:
    """One row of HAProxy's statistics; `status` is HAProxy's (`UP`, `DRAIN` ...).

    An empty `name` is the frontend or backend `proxy` itself. `since` is the number of
    seconds since the status changed.
    """

    proxy: str
    name: str
    status: str
    sessions: int
    since: float = 0.0
    reason: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Balancer:
    """One HAProxy instance on one node; `trouble` is the error if the query failed."""

    node: NodeName
    resource: ResourceName
    servers: tuple[Server, ...] = ()
    trouble: str = ""
