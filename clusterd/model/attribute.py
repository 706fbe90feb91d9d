"""Node and cluster attributes, as used by rules, scores and agents."""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum

from clusterd.model.names import NodeName

NAME_MAX = 255
"""Maximum length of an attribute name, in characters."""
VALUE_MAX = 64 * 1024
"""Maximum length of an attribute value, in characters."""


class AttributeKind(Enum):
    """The lifetime and scope of an attribute."""

    PERMANENT = "permanent"
    """Kept until it is deleted."""
    TRANSIENT = "transient"
    """Deleted when the node's session ends."""
    PRIVATE = "private"
    """Transient and hidden from the scheduler; for coordination between agents."""
    UTILIZATION = "utilization"
    """A permanent capacity of the node."""
    CLUSTER = "cluster"
    """Permanent and cluster-wide; for state that agents share."""

    TICKET = "ticket"
    """A cluster-wide ticket, with the value `granted` or `standby`."""
    NEED = "need"
    """A resource's utilization as set by its agent, named `RESOURCE/CAPACITY`."""

    @property
    def is_per_node(self) -> bool:
        """Tell whether the attribute belongs to a node rather than the cluster."""
        return self not in (
            AttributeKind.CLUSTER,
            AttributeKind.TICKET,
            AttributeKind.NEED,
        )

    @property
    def ends_with_session(self) -> bool:
        """Tell whether the attribute is deleted when its node's session ends."""
        return self in (AttributeKind.TRANSIENT, AttributeKind.PRIVATE)

    @property
    def affects_scheduling(self) -> bool:
        """Tell whether the scheduler reads the attribute."""
        return self not in (AttributeKind.PRIVATE, AttributeKind.CLUSTER)


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeAttribute:
    """A stored attribute; `node` is empty for a cluster-wide one.

    `value` is None for a deleted attribute. Only transient attributes keep such a
    record, because their readers distinguish "deleted" from "never set".
    """

    node: NodeName
    name: str
    kind: AttributeKind
    value: str | None
    author: str = ""
    since_wall: float = 0.0

    @property
    def writer(self) -> str:
        """The resource whose agent wrote the attribute; empty if a user did."""
        word, _, resource = self.author.partition(" ")
        return resource if word == "agent" else ""

    @property
    def is_agent_memory(self) -> bool:
        """Whether this is a lasting fact about its writer; see `ocf.memory`."""
        is_named = self.name.startswith(f"memory-{self.writer}-")
        return self.kind is AttributeKind.CLUSTER and bool(self.writer) and is_named


@dataclass(frozen=True, slots=True, kw_only=True)
class AttributeChange:
    """A requested attribute change; `value` None deletes the attribute.

    `value++`, `value--`, `value+=N` and `value-=N` adjust the current value.
    """

    node: NodeName
    name: str
    kind: AttributeKind
    value: str | None


def only_transient_of(node: NodeName, changes: Iterable[AttributeChange]) -> bool:
    """Tell whether all changes concern attributes that end with the node's session."""
    return all(each.node == node and each.kind.ends_with_session for each in changes)
