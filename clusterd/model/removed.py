"""What is needed to stop a primitive after its removal from the configuration."""

from dataclasses import dataclass

from clusterd.model.names import ResourceName
from clusterd.model.resource import OperationSpec


@dataclass(frozen=True, slots=True, kw_only=True)
class RemovedPrimitive:
    """The last definition of a primitive that may still be active (log format 3).

    Its agent, parameters and clone are those of the start in each node's history.
    """

    name: ResourceName
    operations: tuple[OperationSpec, ...] = ()
    """Its stop and demote, with the timeouts that they had inherited."""
    stops_before: tuple[ResourceName, ...] = ()
    """The primitives that it depended on, through its group or an order."""
