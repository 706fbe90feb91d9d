"""The state of a rolling update: new parameters reach one clone instance at a time.

The planner computes it (`policy.live.rollouts`) and the coordinator commits it. See
docs/explanation/failure-recovery.md.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum

from clusterd.model.names import InstanceName, NodeName, ResourceName, history_name


class RolloutPhase(Enum):
    """What a rollout is doing."""

    UPDATING = "updating"
    """The `current` instance is being restarted or reloaded."""
    WAITING = "waiting"
    """It continues when pending operations and first monitors have succeeded."""
    PAUSED = "paused"
    """The outdated instances are unmanaged, or their nodes are unavailable."""
    HALTED = "halted"
    """An instance has failed since the change."""


@dataclass(frozen=True, slots=True, kw_only=True)
class OutdatedInstance:
    """A clone instance that runs with old parameters."""

    node: NodeName
    instance: InstanceName
    primitives: tuple[ResourceName, ...]
    """Its outdated primitives; several in a cloned group."""
    is_reload: bool = False
    """The agent can apply the change without a restart."""

    @property
    def place(self) -> tuple[NodeName, ResourceName]:
        """The node and the name without an instance number, which identify it."""
        return self.node, history_name(self.instance)


@dataclass(frozen=True, slots=True, kw_only=True)
class EarlierFailure:
    """A fail count that the change did not cause."""

    node: NodeName
    name: ResourceName
    last_wall: float
    streak: int
    """With `last_wall`, it tells these failures from later ones."""
    was_down: bool = False
    """The primitive was already down there when the rollout began."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Rollout:
    """The progress of a parameter change through one clone (log format 2)."""

    clone: ResourceName
    target: str
    """A digest of the parameters that are being rolled out."""
    phase: RolloutPhase
    cause: str = ""
    """Why it waits, is paused or has halted."""
    failed: ResourceName | None = None
    """If halted, the clone with the failure: this one or a dependent."""
    current: OutdatedInstance | None = None
    waiting: tuple[OutdatedInstance, ...] = ()
    """The instances that keep their old parameters for now, the next one first."""
    earlier_failures: tuple[EarlierFailure, ...] = ()
    base_version: int = 0
    """The configuration version before it began; corrections do not change it."""
    unlisted: int = 0
    """The number of remote members that wait too, but are not in `waiting` yet."""
    previous: NodeName | None = None
    """The remote member that was updated last; its health decides the next turn."""
    since_wall: float = 0.0
    """When `target` was first planned; only set if there are remote members."""

    @property
    def outdated(self) -> tuple[OutdatedInstance, ...]:
        """All instances that have old parameters, in the order of their turns."""
        return self.waiting if self.current is None else (self.current, *self.waiting)

    @property
    def is_halted(self) -> bool:
        """Whether a failure keeps it from continuing."""
        return self.phase is RolloutPhase.HALTED

    @property
    def wait_reason(self) -> str:
        """Why the waiting instances are not updated now."""
        if self.current is not None:
            return f"{describe_instances([self.current])} is updated first"
        if self.phase is RolloutPhase.WAITING:
            return self.cause
        return f"the rollout is {self.phase.value}: {self.cause}"


def describe_instances(instances: Iterable[OutdatedInstance]) -> str:
    """Return `web:1 on n2, web:2 on n3`."""
    return ", ".join(f"{each.instance} on {each.node}" for each in instances)


def primitive_places(
    instances: Iterable[OutdatedInstance],
) -> set[tuple[NodeName, ResourceName]]:
    """Return the node and name of each outdated primitive."""
    return {(each.node, name) for each in instances for name in each.primitives}
