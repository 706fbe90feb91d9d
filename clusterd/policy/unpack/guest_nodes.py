"""Create the scheduler's Pacemaker Remote and guest nodes from their CIB resources.

Scheduler rules: INP-22.
"""

from collections.abc import Iterator, Mapping

from clusterd.model.cib import Cib, CibGroup, CibPrimitive, CibResource
from clusterd.policy.unpack.implicit_resources import connection_element
from clusterd.policy.unpack.nodes import remote_node
from clusterd.policy.world.world import World


def create_remote_nodes(w: World) -> tuple[CibPrimitive, ...]:
    """Create the remote and guest nodes, and return the guests' connections.

    The caller builds these connections after all configured resources.
    """
    taken = set(_ids(w.cib))
    connections: list[CibPrimitive] = []
    for resource in w.cib.resources:
        if _is_remote(resource):
            remote_node(w, resource.id)
            continue
        for primitive in _candidates(resource):
            connection = _guest_connection(primitive, taken)
            if connection is not None:
                connections.append(connection)
                taken.add(connection.id)
                remote_node(w, connection.id)
    return tuple(connections)


def _guest_connection(primitive: CibPrimitive, taken: set[str]) -> CibPrimitive | None:
    """Return the implicit connection; None without a guest or if its id is taken."""
    given = _plain_meta(primitive)
    name = given.get("remote-node")
    if name is None or name in taken:
        return None
    return connection_element(
        name,
        primitive.id,
        _renamed(given, {"remote-addr": "addr", "remote-port": "port"}),
        meta=_renamed(
            given, {"remote-allow-migrate": "allow-migrate", "is-managed": "is-managed"}
        ),
        connect_timeout=given.get("remote-connect-timeout", "60s"),
    )


def _plain_meta(primitive: CibPrimitive) -> dict[str, str]:
    """Return meta-attributes as written, without rules; the last value wins."""
    return {name: value for block in primitive.meta for name, value in block.pairs}


def _renamed(given: Mapping[str, str], names: Mapping[str, str]) -> dict[str, str]:
    return {new: given[old] for old, new in names.items() if old in given}


def _is_remote(resource: CibResource) -> bool:
    return (
        isinstance(resource, CibPrimitive)
        and resource.standard == "ocf"
        and resource.provider == "pacemaker"
        and resource.type == "remote"
    )


def _candidates(resource: CibResource) -> tuple[CibPrimitive, ...]:
    """Return the primitives that can launch a guest: top-level or in a group."""
    match resource:
        case CibPrimitive():
            return (resource,)
        case CibGroup(members=members):
            return members
        case _:
            return ()


def _ids(cib: Cib) -> Iterator[str]:
    for resource in cib.resources:
        yield resource.id
    for primitive in cib.primitives():
        yield primitive.id
