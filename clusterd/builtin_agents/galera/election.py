"""Which member of a Galera cluster may begin it: the one with the newest data.

Pure: texts in, a verdict out. A cluster that begins with older data loses what was
committed since, and two that begin at once are two clusters; so when in doubt
nobody begins, and the verdict says what is missing.
"""

TYPE_CHECKING = False  # `typing` costs 5 ms; type checkers know this name by heart.
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

SERVING = "serving"
"""The member is part of a primary component."""
BOOTSTRAPPING = "beginning"
"""The member is about to begin the cluster."""
NON_PRIMARY = "stranded"
"""Its server runs and has lost the majority of the others."""
EMPTY = "empty"
"""The member has no data at all."""
STANDALONE = "alone"
"""The member has databases that never were part of a Galera cluster."""

LOST_MAJORITY = "it has lost the majority of its cluster"

_NO_UUID = "00000000-0000-0000-0000-000000000000"
# -1 as some versions write it, in 64 bits without a sign.
_UNKNOWN = ("-1", "18446744073709551615", "")
_MARK = "Recovered position:"
_PREPARED = "prepared transactions!"


class Position:
    """How far a node's data goes: `seqno` transactions of the history `uuid`.

    `note` is `last` if it left the cluster as the last one, in good order, and `torn`
    if transactions were taken back whose end nobody knew. As text: `UUID:SEQNO`, with
    the note behind another colon.
    """

    def __init__(self, uuid: str, seqno: int, note: str = "") -> None:
        self.uuid = uuid
        self.seqno = seqno
        self.note = note

    def __str__(self) -> str:
        """Write it as the others read it."""
        return f"{self.uuid}:{self.seqno}" + (f":{self.note}" if self.note else "")


class ElectionResult:
    """Who begins the cluster and why; or, with an empty `node`, why nobody may."""

    def __init__(self, node: str, why: str) -> None:
        self.node = node
        self.why = why


def parse_position(text: str) -> Position | None:
    """Read `UUID:SEQNO[:NOTE]`; None if it is something else or no real position."""
    words = text.strip().split(":")
    if len(words) not in (2, 3) or len(words[0]) != len(_NO_UUID):
        return None
    if words[0] == _NO_UUID or words[1] in _UNKNOWN or not words[1].isdigit():
        return None
    return Position(words[0], int(words[1]), "".join(words[2:]))


def parse_state(text: str) -> Position | None:
    """Read `grastate.dat`; None unless its server ended in good order.

    While a server runs, and after a crash, its seqno is -1. A fresh node may say
    `safe_to_bootstrap: 1` with no data at all: that is no position either.
    """
    facts = {}
    for line in text.splitlines():
        name, _, value = line.partition(":")
        facts[name.strip()] = value.strip()
    last = ":last" if facts.get("safe_to_bootstrap") == "1" else ""
    return parse_position(f"{facts.get('uuid', '')}:{facts.get('seqno', '')}{last}")


def parse_recovery(output: str) -> Position | None:
    """Find the position in what `mariadbd --wsrep-recover` says.

    None: the data has none. Raises ValueError where the server did not get so far.
    """
    _, found, rest = output.rpartition(_MARK)
    if not found:
        raise ValueError("no position was recovered")
    # A replica's GTID may follow after a comma.
    position = parse_position(rest.split("\n")[0].split(",")[0])
    if position is not None and has_prepared_transactions(output):
        position.note = "torn"
    return position


def has_prepared_transactions(output: str) -> bool:
    """Tell whether a recovery found transactions whose end nobody knows any more.

    They are prepared, and the binary log that would tell is gone.
    """
    return _PREPARED in output


def first_error(output: str) -> str:
    """Return the first error that a server logs: the later ones follow from it."""
    _, found, rest = output.partition("[ERROR] ")
    return (rest.split("\n")[0] if found else output[-200:]).strip()


def describe_problem(status: "Mapping[str, str]") -> str:
    """Say what is wrong with a running member; empty if it serves.

    `status`: wsrep_cluster_status, wsrep_ready and wsrep_local_state_comment. A donor
    serves, too.
    """
    if status.get("wsrep_cluster_status") != "Primary":
        return LOST_MAJORITY
    if status.get("wsrep_ready") != "ON":
        return f"not ready: {status.get('wsrep_local_state_comment', 'no state')}"
    return ""


def is_catching_up(status: "Mapping[str, str]") -> bool:
    """Tell whether a member that does not serve gets what it missed.

    So does one that was cut off for a moment. Started anew it would have to get more.
    """
    state = status.get("wsrep_local_state_comment", "")
    return status.get("wsrep_cluster_status") == "Primary" and state.startswith("Join")


def measure_flow_control(
    before: str, status: "Mapping[str, str]", now: float
) -> tuple[int, str]:
    """Return for how much of the time writes had to wait, in percent, and a record.

    They wait while a member has too much left to apply. `before` is the record of the
    last time, `now` an instant in seconds. 0 where there is nothing to compare.
    """
    paused = status.get("wsrep_flow_control_paused_ns", "")
    if not paused.isdigit():
        return 0, ""
    record = f"{now:.3f} {paused}"
    then, _, paused_then = before.partition(" ")
    waited = int(paused) - int(paused_then or paused)
    passed = now - float(then or now)
    if passed <= 0 or waited < 0:  # Started anew since.
        return 0, record
    return min(100, round(waited / passed / 10_000_000)), record


def mark_safe_to_bootstrap(text: str) -> str:
    """Return `grastate.dat` so that Galera lets this node begin."""
    lines = [
        "safe_to_bootstrap: 1" if line.startswith("safe_to_bootstrap") else line
        for line in text.splitlines()
    ]
    return "\n".join(lines) + "\n"


def choose_bootstrap_node(
    members: "Sequence[str]", reports: "Mapping[str, str]"
) -> ElectionResult:
    """Say who begins. `reports` are the words above or positions, by member.

    Ask only when nobody serves: who says so all the same has died since, and where
    its data ends is not known yet.
    """
    told = {
        name: reports[name]
        for name in members
        if reports.get(name, SERVING) not in ("", SERVING)
    }
    for name, word in told.items():
        if word == BOOTSTRAPPING:
            return ElectionResult("", f"{name} begins the cluster")
        if word == NON_PRIMARY:
            return ElectionResult("", f"{name} runs, but without a majority")
    positions = {
        name: position
        for name, word in told.items()
        if (position := parse_position(word)) is not None
    }
    alone = [name for name, word in told.items() if word == STANDALONE]
    return (
        _contradiction(positions, alone)
        or _left_last(members, told, positions)
        or _missing(members, told, positions, alone)
        or _newest(members, positions, alone)
    )


def _contradiction(
    positions: "Mapping[str, Position]", alone: "Sequence[str]"
) -> ElectionResult | None:
    """Refuse data that no rule can weigh: a human has to say which is right."""
    histories = {position.uuid: name for name, position in positions.items()}
    names = sorted([*histories.values(), *alone])
    if len(names) < 2:
        return None
    held = [f"{name} ({positions.get(name, 'never replicated')})" for name in names]
    return ElectionResult(
        "",
        f"{' and '.join(held)} hold data of different origin; empty the data "
        "directory of those that shall take over the other's",
    )


def _left_last(
    members: "Sequence[str]",
    told: "Mapping[str, str]",
    positions: "Mapping[str, Position]",
) -> ElectionResult | None:
    """Whoever left last in good order need not wait for all.

    But for a majority: the others may have gone on without it since, if somebody
    had taken it off the members for that time.
    """
    newest = max((each.seqno for each in positions.values()), default=0)
    last = [
        name
        for name, each in positions.items()
        if each.note == "last" and each.seqno == newest
    ]
    if len(last) != 1 or len(told) * 2 <= len(members):
        return None
    return ElectionResult(last[0], f"it left last, at {newest}")


def _missing(
    members: "Sequence[str]",
    told: "Mapping[str, str]",
    positions: "Mapping[str, Position]",
    alone: "Sequence[str]",
) -> ElectionResult | None:
    """Wait for all; say what happens if the user knows that somebody never comes."""
    silent = ", ".join(name for name in members if name not in told)
    if not silent:
        return None
    why = f"waits for {silent}: its data may be newer"
    if told:
        then = _newest([name for name in members if name in told], positions, alone)
        why += (
            f". If it is lost, take it off parameter `members`: then {then.node} "
            f"begins ({then.why}), and what only {silent} had is lost, too"
        )
    return ElectionResult("", why)


def _newest(
    members: "Sequence[str]",
    positions: "Mapping[str, Position]",
    alone: "Sequence[str]",
) -> ElectionResult:
    if alone:
        return ElectionResult(alone[0], "only it has databases")
    if not positions:
        return ElectionResult(members[0], "nobody has data, it is the first member")
    known = [name for name in members if name in positions]
    best = max(
        known, key=lambda name: (positions[name].seqno, positions[name].note != "torn")
    )
    return ElectionResult(best, f"its data is the newest, at {positions[best].seqno}")
