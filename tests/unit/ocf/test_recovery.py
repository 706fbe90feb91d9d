"""When a monitor has a running server ended, and when it only reports."""

import time

import pytest

from clusterd.ocf.call import Call
from clusterd.ocf.faults import NOT_SERVING, Failed
from clusterd.ocf.recovery import RESTART_SECONDS, Outage, Recovery
from clusterd.ocf.testing.cluster import Cluster

NODES = ("n1", "n2", "n3")
HUNG = Outage("it hangs", is_certain=True)
SLOW = Outage("it is slow")


class Site:
    def __init__(self, folder, monkeypatch):
        self.cluster, self.folder = Cluster(folder), folder
        self.monkeypatch = monkeypatch

    def on(self, node, action="monitor"):
        environment = self.cluster.surroundings(node) | {
            "HA_RSCTMP": str(self.folder / node),
            "OCF_RESOURCE_INSTANCE": "db",
            "OCF_RESKEY_CRM_meta_interval": "1000" if action == "monitor" else "0",
        }
        for name, value in environment.items():
            self.monkeypatch.setenv(name, value)
        return Recovery(Call(action, environment), failures=2)

    def check(self, node, outage, successors=NODES, **facts):
        try:
            return self.on(node).judge(outage, successors=lambda: successors, **facts)
        except Failed:
            return "ended"


@pytest.fixture
def site(tmp_path, monkeypatch):
    return Site(tmp_path, monkeypatch)


def test_certain_fault_with_a_healthy_peer_ends_the_server(site):
    assert site.check("n1", HUNG).startswith("it hangs (check 1 of 2)")
    assert site.check("n1", HUNG) == "ended"


def test_indirect_sign_is_only_reported(site):
    results = [site.check("n1", SLOW) for _ in range(4)]

    assert results[1:] == [f"{NOT_SERVING}it is slow"] * 3


def test_evidence_must_be_direct_in_consecutive_checks(site):
    results = [site.check("n1", each) for each in (HUNG, SLOW, HUNG, HUNG)]

    assert [each == "ended" for each in results] == [False, False, False, True]


def test_passed_check_resets_the_evidence_and_the_published_fault(site):
    site.check("n1", HUNG)
    site.on("n1").passed()

    assert site.cluster.told("fault-db") == {}
    assert site.check("n1", HUNG) != "ended"


def test_same_fault_on_all_members_ends_none(site):
    results = [site.check(node, HUNG) for _ in range(3) for node in NODES]

    assert "ended" not in results
    assert results[-1].endswith("because no other server could do better")


def test_peer_that_could_not_take_over_is_no_successor(site):
    site.on("n2").passed(is_fit=False)
    assert "ended" not in [site.check("n1", HUNG, ["n2"]) for _ in range(3)]

    site.on("n2").passed()
    assert site.check("n1", HUNG, ["n2"]) == "ended"


def test_only_other_nodes_are_unfit_peers(site):
    site.on("n2").passed(is_fit=False)

    assert [site.on(each).unfit_peers() for each in ("n1", "n2")] == [["n2"], []]


def test_second_server_is_ended_only_when_the_first_is_back(site):
    results = [site.check(node, HUNG) for _ in range(2) for node in ("n1", "n2")]
    assert results[2] == "ended"
    assert results[3].endswith("because the server on n1 is restarted first")

    site.on("n1", "stop").stopped()
    assert site.check("n2", HUNG) != "ended"

    site.on("n1").passed()
    assert site.check("n2", HUNG) == "ended"


def test_server_that_does_not_come_back_delays_the_next_only_for_a_while(site):
    marks = site.folder / "memory" / "fault-db"
    marks.mkdir()
    (marks / "n1").write_text(f"ended-{time.time() - RESTART_SECONDS - 2:.0f}")  # noqa: TID251

    assert [site.check("n2", HUNG) for _ in range(2)][-1] == "ended"


def test_restart_that_is_certain_to_help_needs_no_successor(site):
    results = [site.check("n1", HUNG, (), helps_to_restart=True) for _ in range(2)]

    assert results[-1] == "ended"


def test_server_keeps_running_if_the_cluster_cannot_be_asked(site):
    (site.folder / "tools" / "attrd_updater").write_text("#!/bin/sh\nexit 102\n")

    results = [site.check("n1", HUNG) for _ in range(3)]

    assert results[-1].startswith(f"{NOT_SERVING}it hangs; it keeps running")


def test_fault_that_could_not_be_withdrawn_is_withdrawn_later(site):
    site.check("n1", SLOW)
    tool = site.folder / "tools" / "attrd_updater"
    working = tool.read_text()
    tool.write_text("#!/bin/sh\nexit 102\n")
    site.on("n1").passed()

    tool.write_text(working)
    site.on("n1").passed()

    assert site.cluster.told("fault-db") == {}
