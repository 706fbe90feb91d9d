"""The PostgreSQL agent after a backup or a snapshot was restored on a server."""

import os
import shutil
import signal
import stat
import subprocess

import pytest

from tests.agents.postgresql_site import postgresql_site

pytestmark = [pytest.mark.variation, pytest.mark.process, pytest.mark.light]

TIMELINE = "SELECT substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)::int"


@pytest.fixture
def pair(bindir):
    with postgresql_site(bindir, "n1 n2") as made:
        made.bootstrap()
        yield made


@pytest.fixture
def archiving(bindir):
    with postgresql_site(bindir) as site:
        (archive := site.directory / "archive").mkdir()
        shutil.chown(archive, "postgres")
        site.configure(
            "n1",
            f"archive_mode = on\nrestore_command = 'cp {archive}/%f %p'\n"
            f"archive_command = 'test ! -f {archive}/%f && cp %p {archive}/%f'",
        )
        site.bootstrap()
        yield site


def await_archive(site):
    name = site.sql(site.primary, "SELECT pg_walfile_name(pg_switch_wal() - 1)")
    site.wait("the archive", (site.directory / "archive" / name).exists)


def force(site, node):
    site.cluster.set_available(*site.ports, forced=node)
    site.must(node, "promote")
    site.cluster.set_available(*site.ports)


def rows_in(site, directory):
    """Count the rows in a directory that the agent has kept."""
    options = ("-o", "-c listen_addresses= -p 1", "-l", "/dev/null")
    site.program("pg_ctl", "-D", directory, *options, "start")
    try:
        where = f"host={site.directory} port=1"
        return int(site.program("psql", "-XAtc", "SELECT count(*) FROM t", where))
    finally:
        site.program("pg_ctl", "-D", directory, "-m", "immediate", "stop")


def test_replica_from_a_snapshot_is_promoted_only_with_the_override(pair):
    snapshot = pair.snapshot("n2")
    pair.write()
    pair.must("n2", "stop")
    pair.run("n1", "monitor")
    pair.must("n1", "demote")
    pair.restore("n2", snapshot)
    pair.must("n2", "start")

    assert "has gone back" in pair.run("n2", "promote").reason
    assert (pair.primary, pair.outdated) == ("n1", {"n2"})

    force(pair, "n2")
    pair.rows = 0
    pair.assert_complete()
    assert [rows_in(pair, each) for each in pair.kept("n1")] == [1]


@pytest.mark.parametrize(
    "take", ["back_up", pytest.param("snapshot", marks=pytest.mark.long)]
)
def test_restored_replica_is_not_synchronous_until_it_has_caught_up(pair, take):
    copy = getattr(pair, take)("n2")
    pair.write()
    pair.must("n2", "stop")
    pair.run("n1", "monitor")
    pair.restore("n2", copy)
    pair.signal("n1", signal.SIGSTOP, "bin/postgres")  # It accepts no connection.

    pair.must("n2", "start")
    pair.wait("the mark", lambda: pair.run("n2", "monitor") and pair.outdated)

    assert pair.outdated == {"n2"}
    pair.must("n2", "stop")
    pair.signal("n1", signal.SIGCONT)
    pair.run("n1", "monitor")
    assert (pair.synchronous, pair.outdated) == (set(), set())
    pair.must("n2", "start")
    pair.assert_complete()
    assert "copying" not in pair.log("n2")


@pytest.mark.long
def test_former_primary_keeps_what_an_unnoticed_restore_has_lost(pair):
    snapshot = pair.snapshot("n2")
    pair.write()  # No monitor follows, so the record does not show it.
    pair.crash("n1")
    pair.crash("n2")
    pair.restore("n2", snapshot)

    pair.must("n2", "start", "promote")
    pair.must("n1", "start")

    pair.rows = 0
    pair.assert_complete()
    assert [rows_in(pair, each) for each in pair.kept("n1")] == [1]


@pytest.mark.long
def test_former_primary_without_commits_of_its_own_is_rewound_after_a_blackout(pair):
    pair.assert_complete()
    pair.crash("n1")
    pair.crash("n2")

    pair.must("n2", "start", "promote")
    pair.must("n1", "start")

    pair.assert_complete()
    assert (pair.kept("n1"), "rewinding" in pair.log("n1")) == ([], True)


@pytest.mark.long
def test_restored_primary_is_promoted_alone_only_with_the_override(pair):
    snapshot = pair.snapshot("n1")
    pair.write()
    pair.must("n2", "stop")
    pair.run("n1", "monitor")
    pair.crash("n1")
    pair.restore("n1", snapshot)

    pair.must("n1", "start")

    assert pair.outdated == {"n1"}
    assert "was restored" in pair.run("n1", "promote", timeout=8).reason
    force(pair, "n1")
    pair.must("n2", "start")
    pair.rows = 0
    pair.assert_complete()
    assert len(pair.kept("n2")) == 1


def restore_to_a_point(site, node, *, source="n1", target="before"):
    """Delete the only row, stop all servers, and restore one to the time before."""
    site.settle()
    backup = site.back_up(source)
    site.write()
    site.sql("n1", "SELECT pg_create_restore_point('before')", "DELETE FROM t")
    await_archive(site)
    if node == "n1":
        site.must("n1", "demote")
    for each in site.ports:
        site.must(each, "stop")
    site.restore(node, backup)
    site.configure(node, f"recovery_target_name = '{target}'")
    site.configure(node, "recovery_target_action = promote")
    (site.data(node) / "recovery.signal").touch()
    for each in site.ports:
        site.must(each, "start")


@pytest.mark.long
@pytest.mark.parametrize(
    ("restored", "source", "chosen", "kept"),
    [
        ("n1", "n1", "n1", [0, 1, 1]),
        ("n1", "n1", "n2", [0, 0, 0]),
        ("n2", "n3", "n2", [1, 0, 1]),
    ],
)
def test_restore_to_a_point_in_time_waits_for_the_operator(
    archiving, restored, source, chosen, kept
):
    site = archiving

    restore_to_a_point(site, restored, source=source)

    assert site.outdated == {"n1", "n2", "n3"}
    assert "--override outdated" in site.run(restored, "promote").reason
    force(site, chosen)
    site.rows = int(chosen == restored)
    site.assert_complete()
    assert [len(site.kept(each)) for each in site.ports] == kept


@pytest.mark.long
def test_recovery_that_misses_its_target_fails_with_the_reason(archiving):
    restore_to_a_point(archiving, "n1", target="never")
    archiving.cluster.set_available("n1", "n2", "n3", forced="n1")

    refused = archiving.run("n1", "promote")

    assert "recovery ended before configured recovery target" in refused.reason
    assert archiving.outdated == {"n1", "n2", "n3"}


@pytest.mark.long
def test_hung_archiver_and_the_gap_after_a_switchover_are_reported(archiving):
    site = archiving
    await_archive(site)
    hang = "ALTER SYSTEM SET archive_command = 'exec sleep 600'"
    site.sql("n1", hang, "SELECT pg_reload_conf()")
    site.write_wal(3)
    marker = min(site.data("n1").glob("pg_wal/archive_status/*.ready"))
    assert site.rehearse("n1") == ""

    os.utime(marker, (0, marker.stat().st_mtime - 301))
    assert "the archiver hangs" in site.rehearse("n1")

    site.must("n1", "demote")
    site.must("n2", "promote")
    site.settle()
    assert f"take a new backup, then remove {marker}" in site.rehearse("n1")

    marker.unlink()
    assert "gap" not in site.rehearse("n1")


@pytest.mark.long
def test_timeline_of_another_server_in_the_archive_is_reported(archiving):
    site = archiving
    (site.directory / "archive/00000002.history").write_text("1\t0/100000\tdrill\n")
    (stamp,) = site.directory.glob("n1-run/*.archive-read")
    stamp.unlink()

    assert "no replica could restart" in site.rehearse("n1")

    site.must("n1", "demote")
    site.must("n2", "promote")
    site.must("n3", "stop", "start")
    site.assert_complete()
    assert site.rehearse("n2") == ""


@pytest.mark.long
def test_shutdown_of_all_nodes_records_the_acknowledged_position(pair):
    snapshot = pair.snapshot("n2")
    pair.write()
    pair.cluster.set_available()  # All are in standby.
    pair.must("n1", "demote", "stop")
    pair.must("n2", "stop")
    pair.restore("n2", snapshot)
    pair.cluster.set_available("n1", "n2")

    pair.must("n2", "start")

    assert "has gone back" in pair.run("n2", "promote").reason


@pytest.mark.long
def test_server_that_cannot_be_kept_waits_until_its_commits_may_be_discarded(bindir):
    with postgresql_site(bindir, "n1 n2") as site:
        wal = site.data("n1") / "pg_wal"
        wal.symlink_to(wal.rename(site.directory / "wal"))
        site.bootstrap()
        site.crash("n2")
        site.sql("n1", "SET synchronous_commit = local", "INSERT INTO t VALUES (0)")
        site.crash("n1")
        site.must("n2", "start", "promote")
        site.must("n1", "start")
        site.await_warning("n1", "clusterd.discard` to discard those commits")

        (site.data("n1") / "clusterd.discard").touch()

        site.assert_complete()
        assert wal.is_symlink()
        assert not (site.data("n1") / "clusterd.discard").exists()


@pytest.mark.long
def test_server_from_a_disk_image_is_not_advised_to_discard_its_commits(bindir):
    """It has the primary's identifier and an older timeline, but is never rewound."""
    with postgresql_site(bindir) as site:
        image = site.directory / "image"
        subprocess.run(["cp", "-a", site.data("n1"), image], check=True)
        site.bootstrap()
        site.must("n3", "stop")
        site.must("n1", "demote")
        site.must("n2", "promote")
        site.restore("n3", image)
        wal = site.data("n3") / "pg_wal"  # This prevents the renaming.
        wal.symlink_to(wal.rename(site.directory / "wal"))
        site.must("n3", "start")
        site.await_warning("n3", "move its contents away")

        assert "clusterd.discard" not in site.run("n3", "monitor").reason


@pytest.mark.long
def test_replica_ignores_an_inherited_recovery_target(bindir):
    with postgresql_site(bindir, "n1 n2") as site:
        site.configure("n1", "recovery_target_time = '2001-01-01'")
        site.configure("n1", "recovery_target_action = promote")

        site.bootstrap()

        site.assert_complete()
        assert site.kept("n2") == []


@pytest.mark.long_except("False")
@pytest.mark.parametrize("is_archived", [False, True])
def test_failed_promotion_leaves_no_gap_in_the_archive(archiving, is_archived):
    site, archive = archiving, archiving.directory / "archive"
    site.assert_complete()
    record = site.directory / "memory/.record"
    record.write_text(record.read_text().replace(" 1 1 0 ", " 2 1 0 "))
    if is_archived:  # The promotion failed only after it had begun its timeline.
        (archive / "00000002.history").write_text("1\t0/100000\tno target\n")
    site.crash("n1")

    site.must("n2", "promote")
    site.wait(
        "the history",
        lambda: site.run("n2", "monitor") and (archive / "00000003.history").exists(),
    )

    text = (archive / "00000002.history").read_text()
    assert ("Reserved" in text, site.sql("n2", TIMELINE)) == (not is_archived, "3")
    site.assert_complete()


def test_server_that_cannot_start_is_not_copied_over(pair):
    pair.settle()
    pair.configure("n1", "shared_preload_libraries = 'nosuch'")
    pair.crash("n1")
    pair.must("n2", "promote")

    pair.must("n1", "start")

    pair.await_warning("n1", 'could not access file "nosuch"')
    pair.configure("n1", "shared_preload_libraries = ''")
    pair.assert_complete()
    assert "copying" not in pair.log("n1")


@pytest.mark.long
def test_copies_end_when_none_has_helped(pair):
    for _ in range(3):  # The first copy was that of the setup.
        pair.settle()
        pair.sql("n2", "SELECT pg_promote()")
        pair.must("n2", "stop", "start")

    pair.await_warning("n2", "again after 3 copies")
    assert len(pair.kept("n2")) == 2
    (pair.data("n2") / "clusterd.copies").unlink()
    pair.assert_complete()


@pytest.mark.long
def test_rewind_preserves_the_access_of_the_group(bindir):
    with postgresql_site(bindir, "n1 n2") as site:
        for each in (site.data("n1"), *site.data("n1").rglob("*")):
            each.chmod(0o750 if each.is_dir() else 0o640)
        site.bootstrap()
        site.settle()
        site.crash("n1")
        site.must("n2", "promote")
        site.sql("n2", "SET synchronous_commit = local", "CREATE TABLE u (n int)")

        site.must("n1", "start")

        site.assert_complete()
        files = (site.data("n1"), *site.data("n1").rglob("*"))
        assert [e for e in files if not e.stat().st_mode & stat.S_IRGRP] == []
