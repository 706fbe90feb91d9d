"""Parse a bundle's container and network settings.

Scheduler rules: INP-70, INP-71.
"""

from dataclasses import dataclass

from clusterd.model.cib import CibBundle
from clusterd.model.replicas import REPLICAS_MAX, replica_addresses, replica_name
from clusterd.policy.unpack.errors import InvalidResourceError
from clusterd.policy.unpack.values import parse_bool, parse_int

_REMOTE_PORT = "3121"


@dataclass(frozen=True, slots=True, kw_only=True)
class BundleSettings:
    """A bundle's replica counts and network settings, with defaults applied."""

    cib: CibBundle
    replicas: int
    per_host: int
    promoted_max: int
    addresses: tuple[str, ...]
    """One per replica; empty without ip-range-start."""
    port: str
    """The Pacemaker Remote port inside the container."""
    add_host: bool

    @property
    def id(self) -> str:
        """The bundle's id."""
        return self.cib.id

    def network(self, name: str) -> str | None:
        """Return an attribute of `<network>`, or None."""
        return (self.cib.network or {}).get(name)

    def container(self, name: str) -> str | None:
        """Return an attribute of the `<docker>` or `<podman>` element, or None."""
        return self.cib.container.get(name)

    def node_name(self, number: int) -> str:
        """Return a replica's node name, which is also its host name."""
        return replica_name(self.id, number)


def read_settings(cib: CibBundle) -> BundleSettings:
    """Return the bundle's settings. Raises InvalidResourceError."""
    if not cib.engine:
        raise InvalidResourceError("the bundle has no docker or podman element")
    network = cib.network or {}
    start, control = network.get("ip-range-start"), network.get("control-port")
    if cib.child is not None and start is None and control is None:
        raise InvalidResourceError(
            "a bundled primitive needs ip-range-start or control-port"
        )
    promoted = _count(cib, "promoted-max", 0, least=0)
    replicas = _count(cib, "replicas", promoted or 1, least=1)
    if replicas > REPLICAS_MAX:
        raise InvalidResourceError(
            f"the bundle has {replicas} replicas; the limit is {REPLICAS_MAX}"
        )
    per_host = _count(cib, "replicas-per-host", 1, least=1)
    return BundleSettings(
        cib=cib,
        replicas=replicas,
        per_host=1 if cib.child is not None and control is not None else per_host,
        promoted_max=promoted,
        addresses=() if start is None else _addresses(start, replicas),
        port=control or _REMOTE_PORT,
        add_host=parse_bool(network.get("add-host")) is not False,
    )


def _count(cib: CibBundle, name: str, default: int, *, least: int) -> int:
    number = parse_int(cib.container.get(name))
    return default if number is None or number < least else number


def _addresses(start: str, count: int) -> tuple[str, ...]:
    try:
        return replica_addresses(start, count)
    except ValueError as error:
        raise InvalidResourceError(f"ip-range-start: {error}") from error
