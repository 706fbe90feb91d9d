"""Parse recorded operations and sort them by age.

Scheduler rules: HIS-30..43.
"""

from collections.abc import Sequence
from enum import IntEnum
from functools import cmp_to_key

from clusterd.model.cib import HistoryOp
from clusterd.policy.unpack.values import parse_int

CONSIDERED = frozenset(
    {
        "monitor",
        "start",
        "stop",
        "promote",
        "demote",
        "migrate_to",
        "migrate_from",
        "asyncmon",
    }
)
"""Operations that affect a resource's state (HIS-40)."""
OLDER = -1
EQUAL = 0
NEWER = 1


class Status(IntEnum):
    """The execution status of an operation (`op-status`, HIS-40)."""

    PENDING = -1
    DONE = 0
    CANCELLED = 1
    TIMEOUT = 2
    UNSUPPORTED = 3
    ERROR = 4
    HARD_ERROR = 5
    FATAL_ERROR = 6
    NOT_INSTALLED = 7
    NOT_CONNECTED = 8
    INVALID = 9
    NO_FENCE_DEVICE = 10
    NO_SECRETS = 11


class Rc(IntEnum):
    """The OCF exit codes that the scheduler distinguishes."""

    OK = 0
    INVALID_PARAMETER = 2
    UNIMPLEMENTED = 3
    NO_PRIVILEGE = 4
    NOT_INSTALLED = 5
    NOT_CONFIGURED = 6
    NOT_RUNNING = 7
    PROMOTED = 8
    FAILED_PROMOTED = 9
    DEGRADED = 190
    DEGRADED_PROMOTED = 191
    UNKNOWN = 193


class Record:
    """A parsed history entry. `rc` and `status` are None if they are invalid."""

    __slots__ = (
        "call_id",
        "changed_at",
        "entry",
        "expected",
        "id",
        "interval",
        "rc",
        "status",
        "task",
    )

    def __init__(self, entry: HistoryOp) -> None:
        get = entry.attributes.get
        self.entry = entry
        self.id = get("id") or ""
        self.task = get("operation") or ""
        self.interval = parse_int(get("interval")) or 0
        """Milliseconds."""
        self.call_id = _number(get("call-id"), -1)
        """-1: pending."""
        self.changed_at = _number(get("last-rc-change"), -1)
        """last-rc-change in seconds since 1970, -1 if unknown."""
        self.rc = parse_int(get("rc-code"))
        self.status = parse_int(get("op-status"))
        self.expected = _expected(get("transition-key"))

    @property
    def key(self) -> str:
        """Its operation key, or the id if that is missing (HIS-41)."""
        return self.entry.get("operation_key") or self.id

    @property
    def usable(self) -> bool:
        """Whether the entry is valid and affects the resource's state (HIS-40)."""
        return (
            bool(self.id)
            and self.task in CONSIDERED
            and self.status is not None
            and -1 <= self.status <= _LAST_STATUS
            and self.status != Status.CANCELLED
            and self.rc is not None
            and 0 <= self.rc <= 255
        )

    @property
    def is_probe(self) -> bool:
        """Whether it is a monitor that does not recur (HIS-42)."""
        return self.task == "monitor" and self.interval == 0

    @property
    def is_masked(self) -> bool:
        """Whether it is a masked probe failure (HIS-43)."""
        return (
            self.rc in _CANNOT_RUN or self.status == Status.NOT_INSTALLED
        ) and self.is_probe

    @property
    def is_last_failure(self) -> bool:
        """Whether it is the extra entry of the most recent failure."""
        return self.id.endswith("_last_failure_0")


OPERATION_ID = "operation-id"
"""An attribute of live entries that are not monitors; Pacemaker has none like it."""
AFTER_KILL = "after-kill"
"""An attribute of a live probe that failed on what the cluster itself had killed."""
_LAST_STATUS = max(Status)
_CANNOT_RUN = frozenset({Rc.NOT_INSTALLED, Rc.INVALID_PARAMETER})
"""Exit codes of a masked probe failure (HIS-43)."""


def interval_of(entry: HistoryOp) -> int:
    """Return the interval of an entry in milliseconds."""
    return parse_int(entry.get("interval")) or 0


def expected_rc(entry: HistoryOp) -> int:
    """Return the result that was expected, -1 if that is not recorded (HIS-41)."""
    return _expected(entry.get("transition-key"))


def _expected(transition_key: str | None) -> int:
    """Return the third of "action:transition:target-rc:uuid" (HIS-41)."""
    parts = (transition_key or "").split(":", 3)
    return _number(parts[2], -1) if len(parts) == 4 else -1


def _number(text: str | None, default: int) -> int:
    number = parse_int(text)
    return default if number is None else number


def oldest_first(operations: Sequence[HistoryOp]) -> list[Record]:
    """Sort the operations of one history entry, given in document order (HIS-30)."""
    if len(operations) == 1:  # The common case: a single probe.
        return [Record(operations[0])]
    latest_first = [Record(each) for each in operations][::-1]
    return sorted(latest_first, key=cmp_to_key(_compare_on_one_node))


def is_newer(a: HistoryOp, b: HistoryOp) -> bool:
    """Return whether `a` happened after `b`.

    On different nodes of a live cluster the order of dispatch decides: timestamps
    have whole seconds and come from different clocks.
    """
    ours, theirs = _dispatch_order(a), _dispatch_order(b)
    if ours and theirs and a.get("on_node") != b.get("on_node"):
        return ours > theirs
    return compare(Record(a), Record(b)) == NEWER


def _dispatch_order(entry: HistoryOp) -> tuple[int, int] | None:
    """Return the coordinator's term and serial number, if the entry has them."""
    term, _, serial = (entry.get(OPERATION_ID) or "").partition(".")
    first, second = parse_int(term), parse_int(serial)
    return None if first is None or second is None else (first, second)


def _compare_on_one_node(a: Record, b: Record) -> int:
    """Compare entries of one history; a missing `on_node` means the same node."""
    ours, theirs = a.entry.get("on_node"), b.entry.get("on_node")
    somewhere = ours is None or theirs is None
    return compare(a, b, same_node=somewhere or ours == theirs)


def compare(a: Record, b: Record, *, same_node: bool | None = None) -> int:
    """Return whether `a` is OLDER than, EQUAL to or NEWER than `b` (HIS-32).

    `same_node` says whether one node recorded both; by default `on_node` decides.
    """
    if same_node is None:
        same_node = a.entry.get("on_node") == b.entry.get("on_node")
    if same_node and a.id == b.id:
        return EQUAL
    if a.call_id == b.call_id == -1:
        return EQUAL
    if same_node and 0 <= a.call_id < b.call_id:
        return OLDER
    if same_node and 0 <= b.call_id < a.call_id:
        return NEWER
    if a.call_id >= 0 and b.call_id >= 0:
        return _by_change(a, b)
    return _by_transition(a, b)


def _by_change(a: Record, b: Record) -> int:
    """Compare by the instant at which the result changed."""
    if 0 <= a.changed_at < b.changed_at:
        return OLDER
    if 0 <= b.changed_at < a.changed_at:
        return NEWER
    return EQUAL


def _by_transition(a: Record, b: Record) -> int:
    """Compare by transition number, for when one operation is pending."""
    ours, theirs = _transition(a), _transition(b)
    if ours is None or theirs is None:
        return EQUAL
    (our_number, our_uuid), (their_number, their_uuid) = ours, theirs
    if our_uuid != their_uuid or our_number == their_number:
        return _pending_is_newer(a, b)
    if their_number == -1 or 0 <= our_number < their_number:
        return OLDER
    return NEWER


def _pending_is_newer(a: Record, b: Record) -> int:
    """Compare by the call-ids, exactly one of which is -1."""
    if b.call_id == -1:
        return OLDER
    return NEWER if a.call_id == -1 else EQUAL


def _transition(record: Record) -> tuple[int, str] | None:
    """Return number and uuid from "status:rc;action:transition:target-rc:uuid"."""
    _, semicolon, key = (record.entry.get("transition-magic") or "").partition(";")
    parts = key.split(":", 3)
    if not semicolon or len(parts) < 4:
        return None
    number = parse_int(parts[1])
    return None if number is None else (number, parts[3])
