"""The evidence store and the mount table."""

from clusterd.runner.evidence.storage import storage_in
from clusterd.runner.evidence.store import Evidence, EvidenceStore


def test_most_cautious_evidence_survives_a_runner_restart(tmp_path):
    mounted = Evidence("fence", "ext4 mounted on /srv")
    EvidenceStore(tmp_path).merge("db.1:0", mounted)

    assert EvidenceStore(tmp_path).merge("db.1:0", Evidence("process", "")) == mounted


def test_forgotten_evidence_does_not_return_after_a_restart(tmp_path):
    store = EvidenceStore(tmp_path)
    store.merge("db", Evidence("stop", ""))

    store.forget("db")

    assert "db" not in EvidenceStore(tmp_path)


def test_network_mounts_count_and_virtual_ones_do_not():
    mounts = storage_in(
        "1 0 0:50 / /srv/my\\040data rw shared:1 - nfs4 nas:/data rw\n"
        "2 0 0:51 / /srv/bricks rw - fuse.glusterfs nas:/bricks rw\n"
        "3 0 0:52 / /merged rw - overlay overlay rw\n"
        "4 0 0:4 net:[1] /run/netns/a rw - nsfs nsfs rw\n"
        "5 0 7:0 / /snap/core ro - squashfs /dev/loop0 ro\n"
        "6 0 0:53 / /nameless rw - tmpfs  rw\n"
    )

    assert [each.point for each in mounts] == ["/srv/my data", "/srv/bricks"]
