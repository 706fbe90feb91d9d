"""Cache a scheduler run's results, so that the next can skip unchanged resources."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TypeAlias

from clusterd.model.cib import Cib
from clusterd.policy.incremental.dependencies import Dependencies

NodeFacts: TypeAlias = tuple[object, ...]
"""A node's state and attributes, except for its fail counts."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StableResource:
    """A top-level resource that needed no action, independently of the others."""

    priority: int
    counts: tuple[tuple[str, int], ...]
    """How many of its primitives were assigned to each node, by name (PLC-35)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DecisionCache:
    """A decision's input and its reusable results. Immutable."""

    cib: Cib
    now: float
    sanitized: bool
    dependencies: Dependencies
    nodes: tuple[NodeFacts, ...]
    fencing: tuple[bool, bool]
    """Fence devices are configured; unfencing is in use."""
    stable: Mapping[str, StableResource]
    """By id of the top-level resource."""
