"""Look up node attributes, using a guest node's host where required.

Scheduler rules: INP-26.
"""

from clusterd.policy.assign.nodes import current_of
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def host_of(node: Node, *, current: bool) -> Node | None:
    """Return the current or assigned host of a guest or bundle node."""
    if node.connection is None or node.connection.launcher is None:
        return None
    launcher = node.connection.launcher
    return current_of(launcher) if current else launcher.assigned_node


def attribute_of(
    _: World, resource: Resource | None, node: Node, name: str, *, current: bool
) -> str | None:
    """Return a node attribute, honouring `container-attribute-target` (INP-26)."""
    if not (node.is_guest and resource is not None and _wants_host(resource)):
        return node.attributes.get(name)
    return _of_host(node, name, current=current)


def colocation_value(resource: Resource, node: Node, name: str) -> str | None:
    """Return the value colocations compare, in lower case (PLC-51).

    For the bundled resource on a bundle node it is always the container host's.
    """
    if node.is_remote and node.is_guest and _on_host(resource, node):
        value = _of_host(node, name, current=False)
    else:
        value = node.attributes.get(name)
    return None if value is None else value.lower()


def _on_host(resource: Resource, node: Node) -> bool:
    return (_is_inside(resource) and node.is_bundle_node) or _wants_host(resource)


def _is_inside(resource: Resource) -> bool:
    """Return whether it is a bundled clone or one of its instances."""
    clone = None if resource.bundle is None else resource.bundle.bundled_clone
    return clone is not None and clone in {resource, resource.parent}


def _wants_host(resource: Resource) -> bool:
    return resource.meta.get("container-attribute-target", "").lower() == "host"


def _of_host(node: Node, name: str, *, current: bool) -> str | None:
    host = host_of(node, current=current)
    return None if host is None else host.attributes.get(name)
