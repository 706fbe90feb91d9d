"""Records of the load balancers that were created through the Octavia API.

They are stored only from Raft log format 2 on.
"""

import re
from dataclasses import dataclass

from clusterd.model.names import ResourceName

UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
DEFAULT_MAX_CONNECTIONS = 50_000
"""The same as Octavia's `default_connection_limit`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AddressRange:
    """A network from which the API takes virtual IPs; a subnet to its clients."""

    name: str
    network: str
    group: str = ""
    """The network that clients see it in; empty: one of its own (log format 3)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BalancerApiSettings:
    """The `load-balancer-api` section: addresses and secrets that the API may use."""

    address_ranges: tuple[AddressRange, ...] = ()
    secrets: tuple[str, ...] = ()
    ports: tuple[tuple[int, int], ...] = ()
    """The first and last port of each range for listeners; empty: all (format 3)."""
    member_networks: tuple[str, ...] = ()
    """Where members may lie; empty: anywhere, but no tenant's (format 3)."""
    neutron_subnets: tuple[AddressRange, ...] = ()
    """The subnets for the provider driver, named by their ids (format 3)."""
    max_connections: int | None = None
    """The cap for each load balancer, if it is set (format 4)."""
    shared_networks: tuple[str, ...] = ()
    """Where a tenant's members need not be its own Neutron ports (format 4)."""

    @property
    def connection_cap(self) -> int:
        """The concurrent connections that each load balancer may have."""
        return self.max_connections or DEFAULT_MAX_CONNECTIONS

    @property
    def port_texts(self) -> tuple[str, ...]:
        """The ranges of ports as they are written."""
        return tuple(f"{a}-{b}" if a < b else str(a) for a, b in self.ports)


@dataclass(frozen=True, slots=True, kw_only=True)
class ApiObject:
    """An Octavia object, such as a listener; `parent` is the id of its owner."""

    kind: str
    id: str
    parent: str = ""
    attributes: str = "{}"
    """A JSON object of those that differ from their default. Only the API reads it."""
    created_wall: float = 0.0
    updated_wall: float = 0.0
    owners: tuple[tuple[str, str], ...] = ()
    """Each address of a tenant's member, with the project that had it (format 4)."""
    is_suspended: bool = False
    """The member gets no traffic: one of `owners` has lost its address (format 4)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ApiBalancer:
    """The objects from which the entry `name` of `load_balancers` was generated."""

    name: ResourceName
    objects: tuple[ApiObject, ...]
    """The load balancer itself comes first."""
    revision: int = 0
    """The log index of the last change."""
    deleted_address: str = ""
    """Set on deletion. The address stays reserved until the resources have stopped."""
    deleted_ids: tuple[str, ...] = ()
    """The first digits of the ids of recently deleted objects (log format 3)."""
