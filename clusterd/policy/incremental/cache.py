"""What one decision leaves behind for the next."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TypeAlias

from clusterd.model.cib import Cib
from clusterd.policy.incremental.dependencies import Dependencies

NodeFacts: TypeAlias = tuple[object, ...]
"""All that a node is to the resources, but for what counts their failures."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StableResource:
    """A top-level resource for which there was nothing to do, for its own reasons."""

    priority: int
    counts: tuple[tuple[str, int], ...]
    """How many of its primitives were assigned to each node, by name (PLC-35)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DecisionCache:
    """The input of a decision and what of its outcome may stand. Immutable."""

    cib: Cib
    now: float
    sanitized: bool
    dependencies: Dependencies
    nodes: tuple[NodeFacts, ...]
    fencing: tuple[bool, bool]
    """Fence devices are configured; unfencing is in use."""
    stable: Mapping[str, StableResource]
    """By id of the top-level resource."""
