"""Choose the Galera member that bootstraps the cluster: the one with the newest data.

This module does no I/O. Bootstrapping from older data loses committed transactions, and
two bootstraps create two clusters. So when in doubt no member is chosen, and the result
says why.
"""

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

SERVING = "serving"
"""The member is part of a primary component."""
BOOTSTRAPPING = "beginning"
"""The member is about to bootstrap the cluster."""
NON_PRIMARY = "stranded"
"""The member's server is running, but outside a primary component."""
EMPTY = "empty"
"""The member has no data at all."""
PARTIAL = "partial"
"""The member has databases, and its last state transfer was interrupted."""
STANDALONE = "alone"
"""The member has databases that never were part of a Galera cluster."""

LOST_MAJORITY = "the server is not in a primary component (Galera quorum lost)"
KEEP_ONE = (
    "on each node whose data is not wanted, stop the instance and empty its data"
    " directory"
)

_NO_UUID = "00000000-0000-0000-0000-000000000000"
# Some versions write -1 as an unsigned 64-bit number.
_UNKNOWN = ("-1", "18446744073709551615", "")
_MARK = "Recovered position:"
_PREPARED = "prepared transactions!"


class Position:
    """A replication position: `seqno` transactions of the history `uuid`.

    `note` is `last` if the member was the last to leave and shut down cleanly, and
    `torn` if prepared transactions were rolled back. The text form is
    `UUID:SEQNO[:NOTE]`.
    """

    def __init__(self, uuid: str, seqno: int, note: str = "") -> None:
        self.uuid = uuid
        self.seqno = seqno
        self.note = note

    def __str__(self) -> str:
        """Format the position for the node attribute."""
        return f"{self.uuid}:{self.seqno}" + (f":{self.note}" if self.note else "")


class ElectionResult:
    """The node that bootstraps and why; if `node` is empty, why none may."""

    def __init__(self, node: str, why: str) -> None:
        self.node = node
        self.why = why


def parse_position(text: str) -> Position | None:
    """Parse `UUID:SEQNO[:NOTE]`; None if it is malformed or undefined."""
    words = text.strip().split(":")
    if len(words) not in (2, 3) or len(words[0]) != len(_NO_UUID):
        return None
    is_seqno = words[1].isdecimal() and len(words[1]) <= 20  # 64 bits.
    if words[0] == _NO_UUID or words[1] in _UNKNOWN or not is_seqno:
        return None
    return Position(words[0], int(words[1]), "".join(words[2:]))


def parse_state(text: str) -> Position | None:
    """Parse `grastate.dat`; None unless the server shut down cleanly.

    The seqno is -1 while a server runs and after a crash. A new node may have
    `safe_to_bootstrap: 1` without any data, which is not a position either.
    """
    fields = _state_fields(text)
    last = ":last" if fields.get("safe_to_bootstrap") == "1" else ""
    return parse_position(f"{fields.get('uuid', '')}:{fields.get('seqno', '')}{last}")


def has_uuid(text: str) -> bool:
    """Tell whether `grastate.dat` names the cluster that the data belongs to."""
    return _state_fields(text).get("uuid", "") not in ("", _NO_UUID)


def _state_fields(text: str) -> dict[str, str]:
    pairs = (line.partition(":") for line in text.splitlines())
    return {name.strip(): value.strip() for name, _, value in pairs}


def parse_recovery(output: str) -> Position | None:
    """Extract the position from the output of `mariadbd --wsrep-recover`.

    Returns None if the data has no position. Raises ValueError if recovery failed.
    """
    _, found, rest = output.rpartition(_MARK)
    if not found:
        raise ValueError("Galera recovery reported no position (UUID and seqno)")
    # A replica's GTID may follow after a comma.
    position = parse_position(rest.split("\n")[0].split(",")[0])
    if position is not None and has_prepared_transactions(output):
        position.note = "torn"
    return position


def has_prepared_transactions(output: str) -> bool:
    """Return whether recovery found prepared transactions that it cannot resolve.

    That happens when the binary log with their outcome is lost.
    """
    return _PREPARED in output


def first_error(output: str) -> str:
    """Return the first error in a server log; later ones are usually consequences."""
    _, found, rest = output.partition("[ERROR] ")
    return (rest.split("\n")[0] if found else output[-200:]).strip()


def describe_problem(status: "Mapping[str, str]") -> str:
    """Return the problem of a running member; empty if it is serving.

    `status` holds the `wsrep_*` status variables. A donor counts as serving.
    """
    if status.get("wsrep_cluster_status") != "Primary":
        return LOST_MAJORITY
    if status.get("wsrep_ready") != "ON":
        return f"not ready: {status.get('wsrep_local_state_comment', 'no state')}"
    return ""


def is_catching_up(status: "Mapping[str, str]") -> bool:
    """Return whether the member is joining and applying missed transactions.

    That also follows a brief disconnection. A restart would only add to the backlog.
    """
    state = status.get("wsrep_local_state_comment", "")
    return status.get("wsrep_cluster_status") == "Primary" and state.startswith("Join")


def measure_flow_control(
    before: str, status: "Mapping[str, str]", now: float
) -> tuple[int, str]:
    """Return the percentage of time paused by flow control, and a new sample.

    `before` is the previous sample and `now` a time in seconds. The percentage is 0 if
    there is nothing to compare with.
    """
    paused = status.get("wsrep_flow_control_paused_ns", "")
    if not paused.isdigit():
        return 0, ""
    record = f"{now:.3f} {paused}"
    then, _, paused_then = before.partition(" ")
    waited = int(paused) - int(paused_then or paused)
    passed = now - float(then or now)
    if passed <= 0 or waited < 0:  # The server has restarted.
        return 0, record
    return min(100, round(waited / passed / 10_000_000)), record


def mark_safe_to_bootstrap(text: str) -> str:
    """Return the text of `grastate.dat` with `safe_to_bootstrap: 1`."""
    lines = [
        "safe_to_bootstrap: 1" if line.startswith("safe_to_bootstrap") else line
        for line in text.splitlines()
    ]
    return "\n".join(lines) + "\n"


def choose_bootstrap_node(
    members: "Sequence[str]", reports: "Mapping[str, str]"
) -> ElectionResult:
    """Elect the bootstrap node from each member's published state or position.

    Call this only when no member is serving. A member that still reports SERVING has
    then crashed, and its position is unknown.
    """
    reported = {
        name: reports[name]
        for name in members
        if reports.get(name, SERVING) not in ("", SERVING)
    }
    for name, state in reported.items():
        if state == BOOTSTRAPPING:
            return ElectionResult("", f"{name} is bootstrapping the Galera cluster")
        if state == NON_PRIMARY:
            return ElectionResult(
                "", f"{name} is running outside a primary component (no Galera quorum)"
            )
    positions = {
        name: position
        for name, state in reported.items()
        if (position := parse_position(state)) is not None
    }
    standalone = [name for name, state in reported.items() if state == STANDALONE]
    return (
        _check_histories(positions, standalone)
        or _choose_last_to_leave(members, positions)
        or _keep_partial_copies(reported, has_data=bool(positions or standalone))
        or _wait_for_missing(members, reported, positions, standalone)
        or _choose_newest(members, positions, standalone)
    )


def _check_histories(
    positions: "Mapping[str, Position]", standalone: "Sequence[str]"
) -> ElectionResult | None:
    """Choose no node if the data has different histories; an operator must decide."""
    histories = {position.uuid: name for name, position in positions.items()}
    names = sorted([*histories.values(), *standalone])
    if len(names) < 2:
        return None
    held = [f"{name} ({positions.get(name, 'never replicated')})" for name in names]
    return ElectionResult(
        "",
        f"{' and '.join(held)} hold data from different Galera clusters; {KEEP_ONE}",
    )


def _choose_last_to_leave(
    members: "Sequence[str]", positions: "Mapping[str, Position]"
) -> ElectionResult | None:
    """Choose the member that shut down last, once a majority has reported.

    A majority is needed because the others may have continued without it, if it was
    removed from `members` for a while or restored from a snapshot. A member without
    data does not count, because it cannot show that.
    """
    newest = max((each.seqno for each in positions.values()), default=0)
    last = [
        name
        for name, each in positions.items()
        if each.note == "last" and each.seqno == newest
    ]
    if len(last) != 1 or len(positions) * 2 <= len(members):
        return None
    return ElectionResult(last[0], f"it shut down last, at seqno {newest}")


def _keep_partial_copies(
    reported: "Mapping[str, str]", *, has_data: bool
) -> ElectionResult | None:
    """Choose no empty node, whose transfer would delete the only databases left."""
    names = ", ".join(name for name, state in reported.items() if state == PARTIAL)
    if has_data or not names:
        return None
    return ElectionResult(
        "",
        f"waiting for a member with complete data; the last state transfer to {names}"
        " was interrupted. If you have restored a backup there since, delete"
        " `clusterd-sst_in_progress` in its data directory and restart the resource",
    )


def _wait_for_missing(
    members: "Sequence[str]",
    reported: "Mapping[str, str]",
    positions: "Mapping[str, Position]",
    standalone: "Sequence[str]",
) -> ElectionResult | None:
    """Wait for all members, and explain the effect of removing the missing ones."""
    missing = ", ".join(name for name in members if name not in reported)
    if not missing:
        return None
    why = f"waiting for {missing}, whose data may be newer"
    if reported:
        then = _choose_newest(
            [name for name in members if name in reported], positions, standalone
        )
        why += (
            f". If {missing} will not return, remove {missing} from parameter"
            f" `members`; {then.node} then bootstraps ({then.why}), and data that only"
            f" {missing} had is lost"
        )
    return ElectionResult("", why)


def _choose_newest(
    members: "Sequence[str]",
    positions: "Mapping[str, Position]",
    standalone: "Sequence[str]",
) -> ElectionResult:
    if standalone:
        return ElectionResult(
            standalone[0], "it is the only Galera node with databases"
        )
    if not positions:
        return ElectionResult(
            members[0],
            "it is listed first in parameter `members`, and no Galera node has data",
        )
    known = [name for name in members if name in positions]
    best = max(
        known, key=lambda name: (positions[name].seqno, positions[name].note != "torn")
    )
    return ElectionResult(
        best, f"its data is the newest, at seqno {positions[best].seqno}"
    )
