"""Files that the release wrote can be read and mean the same."""

import json
import shutil

from clusterd.daemon.identity import load_identity, save_identity
from clusterd.daemon.raft_storage import open_log
from clusterd.host.transition_store import TransitionStore
from clusterd.model.cluster import ClusterState
from clusterd.state.apply import apply
from clusterd.state.replicated import Replicated
from clusterd.wire import command as wire
from clusterd.wire.codec import to_data
from tests.compat.format_1 import entry_violations, snapshot_violations
from tests.compat.release import FIXTURES, differences, fixture
from tests.compat.schema import violations


def _restore(name, folder):
    log = open_log(shutil.copy(FIXTURES / name, folder / name))
    log.store.close()
    return log.restored


def _without_prose(snapshot):
    """Drop history and reply texts, which replicas may word differently."""
    state = json.loads(snapshot.partition(b" ")[2])
    for entry in state["history"]:
        del entry["text"]
        entry.pop("cause", None)
    for answered in state["done"]:
        answered["reply"].pop("text", None)
        answered["reply"].pop("hint", None)
    return state


def test_log_entries_encode_to_the_same_bytes(tmp_path):
    stored = [each.data for each in _restore("log.db", tmp_path).entries]

    proposals = [wire.command_from_bytes(each) for each in stored]

    assert len({type(each.command) for each in proposals}) == 27
    assert [wire.command_to_bytes(each) for each in proposals] == stored
    assert [line for each in stored for line in entry_violations(each)] == []


def test_snapshot_encodes_to_the_same_bytes(tmp_path):
    stored = _restore("snapshot.db", tmp_path).snapshot.data

    assert wire.state_to_bytes(wire.state_from_bytes(stored)) == stored


def test_replaying_the_log_gives_the_state_of_a_released_replica(tmp_path):
    state = Replicated()
    for entry in _restore("log.db", tmp_path).entries:
        state, _ = apply(state, entry.index, wire.command_from_bytes(entry.data))
        assert snapshot_violations(wire.state_to_bytes(state)) == []

    expected = _restore("snapshot.db", tmp_path).snapshot.data
    assert _without_prose(wire.state_to_bytes(state)) == _without_prose(expected)


def test_identity_file_keeps_its_fields(tmp_path):
    save_identity(tmp_path / "node.json", load_identity(FIXTURES / "node.json"))

    written = json.loads((tmp_path / "node.json").read_bytes())
    assert differences(fixture("node"), written) == []


def test_saved_transition_loads():
    saved = TransitionStore(FIXTURES).load("1-2")

    assert saved.header.index == saved.state.index > 0
    data = to_data(saved.state, ClusterState)
    assert violations(fixture("schema"), "saved transition input", data) == []
