"""List the instances of primitives with their nodes, for `clusterctl resource show`."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from clusterd.model.agent import AgentName
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import Clone, Primitive, Resource, primitives_of
from clusterd.state.activity import is_promoted
from clusterd.state.documents import InstanceDocument
from clusterd.state.hosts import hosts_of
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import Presence, presence
from clusterd.views.resources import allowed_nodes

_STATES = {Presence.ACTIVE: "started", Presence.INACTIVE: "stopped"}


@dataclass(frozen=True, slots=True, kw_only=True)
class Instance:
    """A primitive on one node; `agent` is None unless it is active there."""

    resource: ResourceName
    node: NodeName
    agent: AgentName | None
    document: InstanceDocument


def instances_of(state: Replicated, names: Collection[str]) -> Iterator[Instance]:
    """Yield these primitives on each node that has them, or should have them."""
    wanted = set(names)
    for top in state.configuration.resources:
        primitives = [each for each in primitives_of(top) if each.name in wanted]
        expected: set[NodeName] = set()
        if primitives and isinstance(top, Clone) and not top.copies:
            expected = allowed_nodes(top, state)
        for primitive in primitives:
            for member in hosts_of(state, primitive.name):
                found = presence(state.status.of(member.name, primitive.name), member)
                if found is not Presence.INACTIVE or member.name in expected:
                    yield _instance(state, top, primitive, member, found)


def _instance(
    state: Replicated,
    top: Resource,
    primitive: Primitive,
    member: Member,
    found: Presence,
) -> Instance:
    history = state.status.of(member.name, primitive.name)
    word, note = _STATES.get(found, found.value), ""
    started = history.started if history and found is Presence.ACTIVE else None
    if found is Presence.ACTIVE and isinstance(top, Clone) and top.promotable:
        word = "promoted" if is_promoted(history) else "unpromoted"
    if member.state is not MemberState.ONLINE:
        note = f"{member.name} is {member.state.value}"
    return Instance(
        resource=primitive.name,
        node=member.name,
        agent=AgentName.parse(started.agent) if started else None,
        document={
            "resource": primitive.name,
            "node": member.name,
            "state": word,
            "columns": {},
            "note": note,
        },
    )
