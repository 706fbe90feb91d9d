"""`StateMachine`: applying entries and tracking uncommitted evictions."""

from clusterd.daemon.engine.codec import WireCodec
from clusterd.model.names import NodeName
from clusterd.node.state_machine import StateMachine
from clusterd.raft.entry import Entry, EntryKind
from clusterd.state.command import Command, Evict, Found, IssueToken
from clusterd.state.deduplication import REPLIES_KEPT
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted

N1 = NodeName("n1")
FOUND = Found(cluster="demo", node=N1, address="n1:7447", raft_id=1, wall=0.0, format=1)
EVICT = Evict(node=N1, session=3, reason="silent")


def _ledger() -> StateMachine:
    return StateMachine(WireCodec(), Replicated())


def _entry(
    state_machine: StateMachine, index: int, command: Command, request: str = ""
) -> Entry:
    return Entry(term=1, index=index, data=state_machine.encode(request, command))


def test_applied_command_updates_state_and_returns_reply() -> None:
    state_machine = _ledger()

    applied = state_machine.apply(_entry(state_machine, 1, FOUND, request="n1/a/1"))

    assert applied is not None
    assert applied.request == "n1/a/1"
    assert applied.command == FOUND
    assert isinstance(applied.reply, Accepted)
    assert applied.before.members == ()
    assert applied.after is state_machine.state
    assert state_machine.state.member(N1) is not None


def test_entries_without_command_only_advance_the_index() -> None:
    state_machine = _ledger()
    change = Entry(term=1, index=2, kind=EntryKind.CONF_CHANGE_V2, data=b"\x01")

    assert state_machine.apply(Entry(term=1, index=1)) is None
    assert state_machine.apply(change) is None

    assert state_machine.state == Replicated(index=2)


def test_stale_retry_is_ignored_and_can_be_resent() -> None:
    state_machine = _ledger()
    state_machine.apply(_entry(state_machine, 1, FOUND, request="n1/a/1"))
    token = IssueToken(digest="d", expires_wall=1.0)
    late = state_machine.encode("n1/a/2", token)

    assert state_machine.apply(Entry(term=1, index=REPLIES_KEPT + 2, data=late)) is None
    again = state_machine.encode("n1/a/2", token)
    assert state_machine.apply(Entry(term=1, index=REPLIES_KEPT + 3, data=again))


def test_entry_before_the_state_index_is_not_reapplied() -> None:
    state_machine = _ledger()
    state_machine.apply(_entry(state_machine, 5, FOUND))
    before = state_machine.state

    assert state_machine.apply(_entry(state_machine, 4, EVICT)) is None
    assert state_machine.state is before


def test_appended_eviction_counts_before_commit() -> None:
    state_machine = _ledger()

    state_machine.append((_entry(state_machine, 8, EVICT),))

    assert state_machine.evicted() == {(N1, 3): 8}


def test_overwritten_eviction_is_forgotten() -> None:
    state_machine = _ledger()
    token = IssueToken(digest="d", expires_wall=1.0)
    state_machine.append(
        (_entry(state_machine, 7, token), _entry(state_machine, 8, EVICT))
    )

    state_machine.append((_entry(state_machine, 8, token),))

    assert state_machine.evicted() == {}


def test_later_appends_keep_an_eviction() -> None:
    state_machine = _ledger()
    state_machine.append((_entry(state_machine, 8, EVICT),))

    state_machine.append((_entry(state_machine, 9, FOUND),))
    state_machine.append(())

    assert state_machine.evicted() == {(N1, 3): 8}


def test_applied_eviction_leaves_the_tail() -> None:
    state_machine = _ledger()
    entry = _entry(state_machine, 8, EVICT)
    state_machine.append((entry,))

    state_machine.apply(entry)

    assert state_machine.evicted() == {}


def test_snapshot_replaces_state_and_keeps_later_evictions() -> None:
    source = _ledger()
    source.apply(_entry(source, 8, FOUND))
    state_machine = _ledger()
    later = Evict(node=N1, session=4, reason="silent")
    state_machine.append(
        (_entry(state_machine, 8, EVICT), _entry(state_machine, 9, later))
    )

    state_machine.restore(source.state)

    assert state_machine.state == source.state
    assert state_machine.evicted() == {(N1, 4): 9}


def test_truncation_drops_only_later_requests() -> None:
    state_machine = _ledger()
    token = IssueToken(digest="d", expires_wall=1.0)
    state_machine.append(
        (
            _entry(state_machine, 8, EVICT, request="a"),
            _entry(state_machine, 9, token, request="b"),
        )
    )
    assert state_machine.requests() == {"a", "b"}

    state_machine.truncate_after(8)

    assert state_machine.requests() == {"a"}
    assert state_machine.evicted() == {(N1, 3): 8}
