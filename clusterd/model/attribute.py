"""What is known of a node, or of the cluster, by name: for rules, scores, agents."""

from dataclasses import dataclass
from enum import Enum

from clusterd.model.names import NodeName

NAME_MAX = 255
"""Characters in the name of an attribute."""
VALUE_MAX = 64 * 1024
"""Characters in a value."""


class AttributeKind(Enum):
    """How long an attribute lasts, and who hears of it."""

    PERMANENT = "permanent"
    """Until somebody takes it away."""
    TRANSIENT = "transient"
    """Until the session of its node ends: what was true of a running node."""
    PRIVATE = "private"
    """As transient, but the scheduler is not told: agents talk to each other."""
    UTILIZATION = "utilization"
    """Permanent, and a capacity of the node."""
    CLUSTER = "cluster"
    """Permanent, of no node: where agents keep what concerns them all."""

    TICKET = "ticket"
    """Of no node either: a ticket of this site, `granted` or in `standby`."""
    NEED = "need"
    """Nor this: what a resource takes of a node's capacity, as its agent found out.
    Its name is `RESOURCE/CAPACITY`."""

    @property
    def is_per_node(self) -> bool:
        """Tell whether each node has one of its own."""
        return self not in (
            AttributeKind.CLUSTER,
            AttributeKind.TICKET,
            AttributeKind.NEED,
        )

    @property
    def ends_with_session(self) -> bool:
        """Tell whether nothing is left of it when its node comes back."""
        return self in (AttributeKind.TRANSIENT, AttributeKind.PRIVATE)

    @property
    def affects_scheduling(self) -> bool:
        """Tell whether the scheduler looks at it."""
        return self not in (AttributeKind.PRIVATE, AttributeKind.CLUSTER)


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeAttribute:
    """One attribute. `node` is empty for what is of no node.

    `value` None: it was deleted. That is remembered of transient ones alone, whose
    readers tell "deleted" from "never heard of".
    """

    node: NodeName
    name: str
    kind: AttributeKind
    value: str | None
    author: str = ""
    since_wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class AttributeChange:
    """What somebody wants an attribute to be; `value` None deletes it.

    `value++`, `value--`, `value+=N` and `value-=N` count from what is there.
    """

    node: NodeName
    name: str
    kind: AttributeKind
    value: str | None
