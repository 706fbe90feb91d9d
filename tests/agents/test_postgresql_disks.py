"""The PostgreSQL agent with disks that are full, or have lost their data."""

import contextlib
import shutil

import pytest

from clusterd.ocf.faults import NO_FAILOVER, NOT_SERVING
from tests.agents.postgresql_site import postgresql_site

pytestmark = [pytest.mark.variation, pytest.mark.process, pytest.mark.light]

NEARLY_FULL, ROOMY = 12 << 20, 40 << 20
RUNS_AS_PRIMARY, FAILED_PROMOTED = {8, 191}, 9
TIMELINE = "SELECT substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)::int"


@pytest.fixture
def site(bindir):
    with postgresql_site(bindir, has_small_disks=True) as made:
        made.bootstrap()
        yield made


def empty(site, node):
    for each in site.data(node).iterdir():
        shutil.rmtree(each) if each.is_dir() else each.unlink()


@pytest.mark.in_gate
def test_primary_commits_and_restarts_when_all_disks_are_nearly_full(site):
    for each in site.ports:
        site.leave_free(each, NEARLY_FULL)

    assert site.codes("n1") <= RUNS_AS_PRIMARY
    site.write()
    assert site.rehearse("n1") == f"the file system of {site.data('n1')} is full"
    for each in ("n2", "n3"):
        assert site.rehearse(each).startswith(f"{NO_FAILOVER}the file system of")
    assert site.cluster.to_promote() == {"n1"}

    for each in site.ports:
        site.crash(each)
    site.must("n2", "start")
    assert "is full" in site.run("n2", "promote").reason
    site.must("n1", "start")
    assert site.cluster.to_promote() == {"n1"}
    site.cluster.set_available("n1", "n2")
    site.must("n1", "promote")

    site.assert_complete()
    assert site.sql("n1", TIMELINE) == "1"


def test_primary_that_cannot_commit_is_replaced_only_by_a_replica_with_room(site):
    site.write()
    site.sql("n1", "SELECT pg_switch_wal()")  # The rest of the test needs no new file.
    site.assert_complete()
    site.leave_free("n1", 0)
    site.run("n1", "monitor")

    def fail_to_grow():
        with pytest.raises(AssertionError, match="No space left"):
            site.sql("n1", "INSERT INTO t SELECT generate_series(1, 1000)")
        site.run("n1", "monitor")
        site.backstamp("n1", "aborted")

    fail_to_grow()
    site.sql("n1", "SELECT pg_current_xact_id()")  # Something still commits.
    assert site.codes("n1") <= RUNS_AS_PRIMARY

    for each in ("n2", "n3"):
        site.leave_free(each, NEARLY_FULL)
        site.run(each, "monitor")
    fail_to_grow()
    assert site.codes("n1") <= RUNS_AS_PRIMARY
    reason = site.rehearse("n1")
    assert reason.startswith(f"{NOT_SERVING}every transaction that writes fails")
    assert "no other server could do better; the file system of" in reason

    site.leave_free("n3", ROOMY)
    site.run("n3", "monitor")
    failed = site.run("n1", "monitor")
    assert (failed.code, "is full" in failed.reason) == (FAILED_PROMOTED, True)
    site.must("n1", "demote", "stop", "start")
    assert site.cluster.to_promote() == {"n3"}
    site.must("n3", "promote")
    for each in ("n1", "n2"):
        (site.data(each) / "filler").unlink()
    (site.data("n3") / "filler").unlink()
    site.assert_complete()


@pytest.mark.in_gate
def test_empty_directories_get_a_copy_and_never_a_new_database(site):
    site.assert_complete()
    site.must("n1", "demote", "stop")
    empty(site, "n1")
    site.must("n1", "start")
    assert site.cluster.to_promote() == {"n2", "n3"}
    assert "does not have the cluster's database" in site.run("n1", "promote").reason
    site.must("n2", "promote")
    site.assert_complete()

    site.must("n2", "demote")
    for each in site.ports:
        site.must(each, "stop")
        empty(site, each)
    site.create("n1")  # As a new installation of the package would.
    for each in site.ports:
        site.must(each, "start")

    site.await_warning("n1", "has another database; the cluster's was last on n1, n2")
    assert "has no database" in site.rehearse("n2")
    assert site.cluster.to_promote() == set()
    assert [site.run(each, "promote").code for each in ("n1", "n2")] == [1, 1]
    assert list(site.data("n2").iterdir()) == []


def test_server_whose_files_vanish_fails_in_its_role(site):
    site.assert_complete()

    for node, role in (("n3", {0, 190}), ("n1", RUNS_AS_PRIMARY)):
        with contextlib.suppress(OSError):  # The server may create a file meanwhile.
            empty(site, node)
        assert site.run(node, "monitor").code in role

        assert site.codes(node, 3) & {1, FAILED_PROMOTED}
        site.must(node, "stop")
        empty(site, node)
        site.must(node, "start")
        if node == site.primary:
            site.must("n2", "promote")
        site.assert_complete()


def test_replica_offers_itself_again_after_a_probe_without_a_quorum(site):
    site.cluster.lose("n2")
    tool = site.directory / "tools/crm_attribute"
    tool.rename(hidden := tool.with_name("hidden"))
    assert site.run("n2", "monitor", interval=0).code in (0, 190)
    hidden.rename(tool)

    site.run("n2", "monitor")

    assert "n2" in site.cluster.to_promote()
