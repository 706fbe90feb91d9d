"""Scheduled actions and the orderings between them.

Scheduler rules: ACT-1, OVR-23.
"""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from clusterd.policy.world.enums import Requires
from clusterd.policy.world.node import Node

if TYPE_CHECKING:
    from clusterd.policy.world.resource import Resource


@dataclass(slots=True, eq=False, repr=False)
class Edge:
    """Orders `first` before `then`. `flags` are `order_flags`; 0 disables it."""

    first: "Action"
    then: "Action"
    flags: int
    used: bool = False
    """Whether it became an input in the transition graph."""
    origin: str = ""
    """The id of the constraint or rule that created it."""


@dataclass(slots=True, eq=False, repr=False)
class Action:
    """An action that the transition may contain, numbered from 1 in creation order.

    `before` holds its incoming edges and `after` its outgoing edges. Both lists are
    oldest first; the rules process edges newest first, so use `reversed()` (ORD-27).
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
    """The instance attributes of the configured operation."""
    reason: str = ""
    reasons: list[tuple[str, str, str]] = field(default_factory=list)
    """All reasons as (text, rule id, source), the decisive one first."""
    blamed: "dict[str, tuple[str, Action]]" = field(default_factory=dict)
    """For each reason that `set_cause` has added: its `what` and the other action."""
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
    """How many predecessors must be runnable (ORD-5); 0 for no minimum."""
    counter: int = 0
    cancel_of: str = ""
    """For a cancel, the task of the recurring operation that it ends."""
    call_id: str = ""
    in_graph: bool = False
    notify_tables: dict[str, str] = field(default_factory=dict)
    """The `notify_*` meta-attributes (ACT-105)."""
    op: object | None = None
    """The configured `Op` it carries out, if any."""
    fence_mode: str = ""
    """For a fencing action: off, reboot or on."""
    priority_delay: int | None = None
    visited: int = 0

    @property
    def required(self) -> bool:
        """The opposite of `optional`."""
        return not self.optional

    @property
    def is_probe(self) -> bool:
        """Whether this is a non-recurring monitor."""
        return self.task == "monitor" and not self.interval

    def __repr__(self) -> str:
        return f"<{self.key} on {self.node.name if self.node else None}>"


@dataclass(slots=True, eq=False, repr=False)
class Ordering:
    """An ordering that is resolved into edges once all actions exist (ORD-20)."""

    rsc1: "Resource | None"
    action1: "Action | None"
    key1: str
    rsc2: "Resource | None"
    action2: "Action | None"
    key2: str
    flags: int
    origin: str
    number: int
