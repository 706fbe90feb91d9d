"""Files that a release wrote can be read and mean the same."""

import json
from dataclasses import asdict

import pytest

from clusterd.cli.backup_file import decrypt_backup
from clusterd.daemon.identity import load_identity, save_identity
from clusterd.host.resources.footprints import Footprints
from clusterd.host.resources.stop_records import StopRecords
from clusterd.host.self_reset import read_reset_reasons
from clusterd.host.storage.transition_store import TransitionStore
from clusterd.model.cluster import ClusterState
from clusterd.state.command import ConfirmRestore, Restore
from clusterd.state.reply import Accepted
from clusterd.wire import command as wire
from clusterd.wire.backup import BACKUPS
from clusterd.wire.codec import to_data
from tests.compat.history import PASSPHRASE
from tests.compat.log_format import snapshot_violations
from tests.compat.release import LATEST, differences, each_release
from tests.compat.replay import snapshots, without_prose
from tests.compat.samples import sample_datagram
from tests.compat.schema import violations
from tests.compat.stored_log import stored_entries, stored_snapshot
from tests.fakes.backend import FakeBackend

pytestmark = pytest.mark.untimed


@each_release()
def test_log_entries_encode_to_the_same_bytes(release, tmp_path):
    stored = stored_entries(release, tmp_path)

    proposals = [wire.command_from_bytes(each) for each in stored]

    kinds = {type(each.command) for each in proposals}
    assert len(kinds) == {1: 27, 2: 47, 3: 49, 4: 52, 5: 57, 6: 59}[release.format]
    assert [wire.command_to_bytes(each) for each in proposals] == stored


@each_release()
def test_snapshot_encodes_to_the_same_bytes(release, tmp_path):
    stored = stored_snapshot(release, tmp_path)

    assert wire.state_to_bytes(wire.state_from_bytes(stored)) == stored


@each_release()
def test_replaying_the_log_gives_the_state_of_a_released_replica(release, tmp_path):
    """`test_log_format` compares the earlier states with those of the released code."""
    entries = stored_entries(release, tmp_path)

    (state,) = snapshots(entries, step=len(entries))

    assert snapshot_violations(state) == []
    assert without_prose(state) == without_prose(stored_snapshot(release, tmp_path))


@each_release()
def test_identity_file_keeps_its_fields(release, tmp_path):
    save_identity(tmp_path / "node.json", load_identity(release.fixtures / "node.json"))

    written = json.loads((tmp_path / "node.json").read_bytes())
    assert differences(release.fixture("node"), written) == []


@each_release(first_format=4)
def test_footprint_keeps_its_fields(release, tmp_path):
    footprint = Footprints(release.fixtures).read("footprint")

    Footprints(tmp_path).write("footprint", footprint)

    files = (each / "footprint" for each in (release.fixtures, tmp_path))
    assert differences(*(json.loads(each.read_bytes()) for each in files)) == []


@each_release(first_format=5)
def test_stop_record_keeps_its_fields(release, tmp_path):
    record = StopRecords(release.fixtures).read("stop-record")

    StopRecords(tmp_path).write(record)

    files = (each / "stop-record" for each in (release.fixtures, tmp_path))
    assert differences(*(json.loads(each.read_bytes()) for each in files)) == []


@each_release(first_format=5)
def test_reason_of_a_self_reset_is_read(release):
    (reason,) = read_reset_reasons(release.fixtures / "reset-reason.json")

    read = {"earlier": [], **asdict(reason)}
    assert differences(release.fixture("reset-reason"), read) == []


def test_udp_heartbeat_encodes_to_the_same_bytes():
    assert sample_datagram() == (LATEST.fixtures / "heartbeat.datagram").read_bytes()


@each_release()
def test_saved_transition_loads(release):
    saved = TransitionStore(release.fixtures).load("1-2")

    assert saved.header.index == saved.state.index > 0
    data = to_data(saved.state, ClusterState)
    assert violations(LATEST.fixture("schema"), "saved transition input", data) == []


@each_release(first_format=2)
def test_backup_file_is_restored_to_a_new_cluster(release):
    file = (release.fixtures / "cluster.backup").read_bytes()
    content = decrypt_backup(file, PASSPHRASE)
    backup = BACKUPS.unpack(content)
    cluster = FakeBackend.with_nodes("n1", "n2", "n3", text="")

    restore = Restore(saved=backup.state, fingerprint="", base=0)
    for command in (restore, ConfirmRestore()):
        assert isinstance(cluster.commit(command), Accepted)
    cluster.settle()

    assert BACKUPS.pack(backup) == content
    assert backup.secrets == {"pem": "text"}
    assert {"vip", "shop", "web"} <= {name for _, name in cluster.running}
    state = cluster.replicated
    assert [each.target for each in state.balancers["web"].drains] == ["n2:8080"]
    assert len(state.api_balancers) == len(state.files) == 1
