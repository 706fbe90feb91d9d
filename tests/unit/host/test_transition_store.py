"""Inputs of transitions: whole or not at all, bounded, and told apart."""

from pathlib import Path

import pytest

from clusterd.host.transition_store import (
    CorruptInputError,
    IncompatibleInputError,
    SavedHeader,
    TransitionStore,
    UnknownTransitionError,
    transition_digest,
)
from clusterd.model.cluster import ClusterState
from clusterd.model.configuration import Configuration
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName
from clusterd.model.status import Hold, HoldKind, Status
from clusterd.model.transition import Action, ActionKind, Transition


def _state(index: int = 7, message: str = "") -> ClusterState:
    hold = Hold(kind=HoldKind.STANDBY, node=NodeName("n1"), message=message)
    member = Member(
        name=NodeName("n1"), raft_id=1, address="", state=MemberState.ONLINE
    )
    return ClusterState(
        index=index,
        configuration=Configuration(),
        version=1,
        members=(member,),
        status=Status(holds=(hold,)),
        has_quorum=True,
        now_wall=1_700_000_000.25,
    )


def _transition(index: int = 7) -> Transition:
    action = Action(number=1, kind=ActionKind.FENCE, node=NodeName("n1"))
    return Transition(index=index, actions=(action,))


def _save(store: TransitionStore, *names: str) -> None:
    for name in names:
        store.save(name, _state(), _transition())


def test_what_is_saved_comes_back_bit_for_bit(tmp_path: Path) -> None:
    """Replaying is worth nothing if the input is only nearly the same."""
    store = TransitionStore(tmp_path / "new" / "folder")

    store.save("4-17", _state(message="naïve \udcff"), _transition(), ("fence n1",))

    saved = store.load("4-17")
    assert saved.state == _state(message="naïve \udcff")
    assert saved.header.digest == transition_digest(_transition())
    assert saved.header.summary == ("fence n1",)


def test_only_the_owner_may_read_it(tmp_path: Path) -> None:
    """Parameters of resources may be secret."""
    store = TransitionStore(tmp_path / "transitions")

    _save(store, "1-1")

    assert (tmp_path / "transitions").stat().st_mode & 0o777 == 0o700
    assert (tmp_path / "transitions" / "1-1.input").stat().st_mode & 0o777 == 0o600


def test_the_newest_stay(tmp_path: Path) -> None:
    """Newest by term and plan, which only grow; clocks do not, and 10 is after 9."""
    store = TransitionStore(tmp_path, count_max=3)

    _save(store, "2-1", "1-9", "1-10", "10-1", "1-8")

    assert store.names() == ("10-1", "2-1", "1-10")


def test_the_room_is_bounded(tmp_path: Path) -> None:
    """What does not fit goes, the oldest first."""
    _save(TransitionStore(tmp_path), "1-1")
    size = (tmp_path / "1-1.input").stat().st_size
    store = TransitionStore(tmp_path, bytes_max=2 * size + size // 2)

    _save(store, "1-2", "1-3", "1-4")

    assert store.names() == ("1-4", "1-3")


def test_the_newest_stays_however_large_it_is(tmp_path: Path) -> None:
    """The last decision is the one people ask about."""
    store = TransitionStore(tmp_path, bytes_max=1)

    _save(store, "1-1", "1-2")

    assert store.names() == ("1-2",)


def test_what_a_dead_writer_left_behind_is_removed(tmp_path: Path) -> None:
    """After a power cut nobody knows the temporary file any more."""
    (tmp_path / ".1-1.input.x7f3").write_bytes(b"half")

    _save(TransitionStore(tmp_path), "1-2")

    assert [each.name for each in tmp_path.iterdir()] == ["1-2.input"]


def test_an_unknown_one_names_what_may_be_meant(tmp_path: Path) -> None:
    """Near names, else the newest ones."""
    store = TransitionStore(tmp_path)
    _save(store, "12-31", "12-32", "7-5")

    with pytest.raises(UnknownTransitionError) as near:
        store.load("12-33")
    with pytest.raises(UnknownTransitionError) as far:
        store.load("../secret")

    assert set(near.value.suggestions) == {"12-31", "12-32"}
    assert far.value.suggestions == ("12-32", "12-31", "7-5")


def test_nothing_is_saved_under_a_name_that_is_none(tmp_path: Path) -> None:
    """A name becomes part of a path."""
    store = TransitionStore(tmp_path)

    with pytest.raises(ValueError, match="no id"):
        _save(store, "../1-1")

    assert store.names() == ()


@pytest.mark.parametrize("kept", [0, 1, 40, 300, -1])
def test_a_torn_file_is_a_fault_that_names_it(tmp_path: Path, kept: int) -> None:
    """After a power cut on a disk that lies, or a copy that was interrupted."""
    store = TransitionStore(tmp_path)
    _save(store, "1-1")
    path = tmp_path / "1-1.input"
    path.write_bytes(path.read_bytes()[:kept])

    with pytest.raises(CorruptInputError, match=r"1-1\.input"):
        store.load("1-1")


def test_one_wrong_bit_is_noticed(tmp_path: Path) -> None:
    """Bit for bit is meant so."""
    store = TransitionStore(tmp_path)
    _save(store, "1-1")
    path = tmp_path / "1-1.input"
    content = bytearray(path.read_bytes())
    content[-10] ^= 1
    path.write_bytes(bytes(content))

    with pytest.raises(CorruptInputError, match="checksum"):
        store.load("1-1")


def test_a_later_format_is_left_to_the_later_program(tmp_path: Path) -> None:
    """With both numbers, and what to do."""
    store = TransitionStore(tmp_path)
    _save(store, "1-1")
    path = tmp_path / "1-1.input"
    path.write_bytes(path.read_bytes().replace(b'"format":1', b'"format":9'))

    with pytest.raises(IncompatibleInputError, match="format 9, this version reads 1"):
        store.load("1-1")


def test_the_list_reads_first_lines_only_and_tells_what_is_wrong(
    tmp_path: Path,
) -> None:
    """One damaged file hides no others."""
    store = TransitionStore(tmp_path)
    _save(store, "1-1", "1-2")
    (tmp_path / "1-3.input").write_bytes(b"not one of ours")
    (tmp_path / "notes.txt").write_text("of an administrator")

    found = list(store.headers())

    assert [type(each) for each in found] == [
        CorruptInputError,
        SavedHeader,
        SavedHeader,
    ]


def test_a_folder_that_is_not_there_is_empty(tmp_path: Path) -> None:
    """A node that never coordinated."""
    store = TransitionStore(tmp_path / "never")

    assert store.names() == ()
    assert list(store.headers()) == []
