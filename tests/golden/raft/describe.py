"""Format messages, Readys and logs as the scenarios of etcd-io/raft do."""

from collections.abc import Iterable, Iterator, Mapping

from clusterd.raft.conf_change import Change, ConfChange
from clusterd.raft.entry import ConfState, Entry, EntryKind, HardState, Snapshot
from clusterd.raft.message import APPEND_THREAD, APPLY_THREAD, Message
from clusterd.raft.ready import Ready
from clusterd.raft.status import PeerStatus

_ESCAPES = dict(zip('\a\b\f\n\r\t\v"\\', 'abfnrtv"\\', strict=True))


def quote(data: bytes) -> str:
    """Quote bytes like Go's `%q`, which etcd uses for the data of an entry."""
    text = data.decode(errors="surrogateescape")
    return f'"{"".join(map(_escape, text))}"'


def _escape(char: str) -> str:
    if char in _ESCAPES:
        return f"\\{_ESCAPES[char]}"
    if char.isprintable():
        return char
    code = ord(char)
    if code < 0x80 or 0xDC80 <= code <= 0xDCFF:  # ASCII control, or invalid UTF-8.
        return f"\\x{code & 0xFF:02x}"
    return f"\\u{code:04x}" if code <= 0xFFFF else f"\\U{code:08x}"


def changes(steps: Iterable[Change]) -> str:
    """Formatvoter changes: `v1 l2 r3`."""
    return " ".join(f"{step.kind.value}{step.node}" for step in steps)


def entry(it: Entry) -> str:
    """Formatone entry: `1/3 EntryNormal "data"`."""
    head = f"{it.term}/{it.index} Entry{it.kind.value}"
    if it.kind is EntryKind.NORMAL:
        return f"{head} {quote(it.data)}"
    return f"{head} {changes(ConfChange.from_bytes(it.data).changes)}".rstrip()


def conf_state(it: ConfState) -> str:
    """Formatthe configuration of a snapshot."""
    return (
        f"Voters:{_ids(it.voters)} VotersOutgoing:{_ids(it.voters_outgoing)}"
        f" Learners:{_ids(it.learners)} LearnersNext:{_ids(it.learners_next)}"
        f" AutoLeave:{str(it.auto_leave).lower()}"
    )


def _ids(ids: Iterable[int]) -> str:
    return f"[{' '.join(map(str, ids))}]"


def snapshot(it: Snapshot) -> str:
    """Formata snapshot without its data."""
    return f"Index:{it.index} Term:{it.term} ConfState:{conf_state(it.conf_state)}"


def _target(node: int) -> str:
    threads = {APPEND_THREAD: "AppendThread", APPLY_THREAD: "ApplyThread"}
    return threads.get(node, str(node))


def message(it: Message) -> Iterator[str]:
    """Formata message, over several lines if it is long."""
    head = f"{_target(it.sender)}->{_target(it.to)} Msg{it.kind.value}"
    head += f" Term:{it.term} Log:{it.log_term}/{it.index}"
    head += f" Rejected (Hint: {it.reject_hint})" if it.reject else ""
    head += f" Commit:{it.commit}" if it.commit else ""
    head += f" Vote:{it.vote}" if it.vote else ""
    if len(it.entries) == 1:
        head += f" Entries:[{entry(it.entries[0])}]"
    if len(it.entries) > 1:
        yield f"{head} Entries:["
        yield from (f"  {entry(each)}" for each in it.entries)
        head = "]"
    if it.snapshot is not None:
        yield head
        head = f"  Snapshot: {snapshot(it.snapshot)}"
    if it.responses:
        yield f"{head} Responses:["
        for each in it.responses:
            yield from (f"  {line}" for line in message(each))
        head = "]"
    yield head


def hard_state(it: HardState) -> str:
    """Formata hard state."""
    vote = f" Vote:{it.vote}" if it.vote else ""
    return f"Term:{it.term}{vote} Commit:{it.commit}"


def ready(it: Ready) -> Iterator[str]:
    """Formata Ready."""
    if not it:
        yield "<empty Ready>"
        return
    yield f"Ready MustSync={str(it.must_sync).lower()}:"
    if it.soft_state is not None:
        state = it.soft_state
        yield f"Lead:{state.leader} State:State{state.role.value}"
    if it.hard_state is not None:
        yield f"HardState {hard_state(it.hard_state)}"
    if it.entries:
        yield "Entries:"
        yield from map(entry, it.entries)
    if it.snapshot is not None:
        yield f"Snapshot {snapshot(it.snapshot)}"
    if it.committed_entries:
        yield "CommittedEntries:"
        yield from map(entry, it.committed_entries)
    if it.messages:
        yield "Messages:"
        for each in it.messages:
            yield from message(each)


def progress(peers: Mapping[int, PeerStatus]) -> Iterator[str]:
    """Formateach member's progress."""
    for node, it in sorted(peers.items()):
        line = f"{node}: State{it.state.value} match={it.match} next={it.next}"
        line += " learner" if it.is_learner else ""
        line += " paused" if it.is_paused else ""
        line += f" pendingSnap={it.pending_snapshot}" if it.pending_snapshot else ""
        line += "" if it.recent_active else " inactive"
        line += f" inflight={it.inflight}" if it.inflight else ""
        line += "[full]" if it.is_inflight_full and it.inflight else ""
        yield line
