"""The result types of `explain` and `why_not`, for both CIB files and live clusters."""

from dataclasses import dataclass
from enum import Enum

from clusterd.model.reason import Reason, ScorePart


class Subject(Enum):
    """The checks that a resource must pass to run on a node, in order."""

    ENABLED = "enabled"
    MANAGED = "managed"
    QUORUM = "quorum"
    NODE = "node"
    HOME = "previous home"
    """Its previous node is not a lost node that may still run it (ACT-87)."""
    FAILURES = "failures"
    LOCATION = "location"
    COLOCATION = "colocation"
    ORDER = "order"
    CAPACITY = "capacity"
    COPIES = "copies"
    TICKET = "ticket"
    SCORE = "score"
    """Nothing forbids it, but another node is better."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Check:
    """One check of one resource on one node.

    `source` names the constraint, hold, failure or ticket. For a colocation, `behind`
    is the failed check that keeps the partner off the node.
    """

    subject: Subject
    passed: bool
    text: str
    rule: str = ""
    source: str = ""
    behind: "Check | None" = None


@dataclass(frozen=True, slots=True, kw_only=True)
class WhyNot:
    """Every check of one instance on one node; the first that fails is the answer."""

    instance: str
    node: str
    is_there: bool
    """It is active on the node now."""
    shall_be_there: bool
    checks: tuple[Check, ...]

    @property
    def blocking(self) -> Check | None:
        """Return the first check that fails, or None."""
        return next((each for each in self.checks if not each.passed), None)


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeFinding:
    """An instance's score on one node; the parts add up to the total.

    `total` is None if the node is not allowed at all (PLC-7). `blocking` is the first
    failed check.
    """

    node: str
    total: int | None
    parts: tuple[ScorePart, ...]
    blocking: Check | None


@dataclass(frozen=True, slots=True, kw_only=True)
class Waiting:
    """A predecessor of an action, and the constraint or rule that orders it."""

    action: str
    origin: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ActionFinding:
    """A scheduled action, with its reasons and predecessors."""

    task: str
    instance: str
    node: str | None
    interval_ms: int
    reasons: tuple[Reason, ...]
    waits_for: tuple[Waiting, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class InstanceFinding:
    """The current and planned placement of one instance, with the reasons.

    `now` holds (node, role) pairs. `because` starts with the deciding reason.
    """

    instance: str
    agent: str
    now: tuple[tuple[str, str], ...]
    node: str | None
    role: str
    because: tuple[Reason, ...]
    nodes: tuple[NodeFinding, ...]
    promotion: tuple[ScorePart, ...]
    """The components of its promotion score on the planned node (PLC-119)."""
    actions: tuple[ActionFinding, ...]
    lost: tuple[str, ...] = ()
    """The nodes in `now` that are lost, so that its state there is unknown."""
    starting: tuple[str, ...] = ()
    """The nodes in `now` on which its start is still pending."""
    is_blocked: bool = False
    """It has failed on a node in `now`, and the cluster neither stops nor moves it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Explanation:
    """The findings for every instance of one resource."""

    resource: str
    kind: str
    instances: tuple[InstanceFinding, ...]
