"""Action, Edge and Ordering (ACT-1, OVR-23)."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from clusterd.policy.world.enums import Requires
from clusterd.policy.world.node import Node

if TYPE_CHECKING:
    from clusterd.policy.world.resource import Resource


@dataclass(slots=True, eq=False, repr=False)
class Edge:
    """`first` before `then` with flags of `world.flags`; flags 0: disabled."""

    first: "Action"
    then: "Action"
    flags: int
    used: bool = False
    """It became an input in the graph."""
    origin: str = ""
    """The constraint or rule it stems from, for people."""


@dataclass(slots=True, eq=False, repr=False)
class Action:
    """One thing that could be done. Numbers count from 1 in order of creation.

    `before` holds the edges whose `then` is this action, `after` those whose `first` it
    is, both *oldest
    first*: the specification's lists are newest first, so go through them with
    `reversed()` (ORD-27).
    """

    number: int
    resource: "Resource | None"
    key: str
    task: str
    node: "Node | None"
    interval: int = 0
    """Milliseconds."""
    needs: Requires = Requires.NOTHING
    meta: dict[str, str] = field(default_factory=dict)
    params: dict[str, str] = field(default_factory=dict)
    """Instance attributes of its own (of its op)."""
    reason: str = ""
    reasons: list[tuple[str, str, str]] = field(default_factory=list)
    """Trail for people: (text, rule id, source), the deciding one first."""
    priority: int = 0
    before: list[Edge] = field(default_factory=list)
    after: list[Edge] = field(default_factory=list)
    optional: bool = False
    runnable: bool = True
    pseudo: bool = False
    migratable: bool = False
    always_in_graph: bool = False
    migration_abort: bool = False
    reschedule: bool = False
    dangling: bool = False
    required_runnable: int = 0
    """Minimum of runnable firsts (ORD-5); 0: none."""
    counter: int = 0
    cancel_of: str = ""
    """Task of the recurring operation a cancel ends."""
    call_id: str = ""
    in_graph: bool = False
    notify_tables: dict[str, str] = field(default_factory=dict)
    """The notify_* meta (ACT-105)."""
    op: object | None = None
    """The configured `Op` it carries out, if any."""
    fence_mode: str = ""
    """off, reboot or on, of a fence op."""
    priority_delay: int | None = None
    visited: int = 0

    @property
    def required(self) -> bool:
        """The opposite of `optional`."""
        return not self.optional

    def __repr__(self) -> str:
        """Name it in failures of tests."""
        return f"<{self.key} on {self.node.name if self.node else None}>"


@dataclass(slots=True, eq=False, repr=False)
class Ordering:
    """A constraint between actions that is resolved into edges late (ORD-20)."""

    rsc1: "Resource | None"
    action1: "Action | None"
    key1: str
    rsc2: "Resource | None"
    action2: "Action | None"
    key2: str
    flags: int
    origin: str
    number: int
