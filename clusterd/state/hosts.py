"""Find the members that matter to a resource, without visiting every remote member.

Any full member except a witness may run any resource. A remote member matters only if
a location constraint selects it (`model.remote_placement`), or if it has an operation
history of the resource.
"""

from collections.abc import Mapping

from clusterd.model.attribute import NodeAttribute
from clusterd.model.configuration import Configuration
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.membership import Member
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.remote_placement import RemotePlacement
from clusterd.model.resource import Resource, primitives_of
from clusterd.model.status import Status
from clusterd.state.replicated import Replicated


def hosts_of(state: Replicated, name: ResourceName) -> tuple[Member, ...]:
    """Return the members that may run resource `name` or know it, in member order."""
    if len(state.full_members) == len(state.members):
        return state.hosts
    nodes = {each.name for each in state.full_members if not each.is_witness}
    nodes.update(state.status.nodes_with(name))
    if (top := state.configuration.top_of(name)) is not None:
        nodes.update(selected_nodes(state, top))
        for part in primitives_of(top) if name == top.name else ():
            nodes.update(state.status.nodes_with(part.name))
    positions = state.member_positions
    ordered = sorted([positions[each] for each in nodes if each in positions])
    members = map(state.members.__getitem__, ordered)
    return tuple([each for each in members if not each.is_witness])


def selected_nodes(state: Replicated, top: Resource) -> frozenset[NodeName]:
    """Return the members on which a top-level resource may run if they are remote."""
    selected = _selected(
        state.configuration, state.status.attributes, state.member_positions
    )
    return selected.get(top.name, frozenset())


@IdentityCache
def _selected(
    configuration: Configuration,
    attributes: tuple[NodeAttribute, ...],
    nodes: Mapping[NodeName, int],
) -> Mapping[ResourceName, frozenset[NodeName]]:
    placement = RemotePlacement(configuration, Status(attributes=attributes))
    found: dict[ResourceName, list[NodeName]] = {}
    for node in nodes:
        for name in placement.resources_on(node):
            found.setdefault(name, []).append(node)
    return {name: frozenset(each) for name, each in found.items()}
