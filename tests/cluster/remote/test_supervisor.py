"""Local restarts on a remote member without quorum, and the return of the quorum."""

from dataclasses import replace
from itertools import pairwise

import pytest

from clusterd.model.configuration import Configuration
from clusterd.model.resource import OnFail, OperationSpec
from clusterd.model.status import Hold, HoldKind
from clusterd.node.facts import local_view
from clusterd.state.command import SetHold
from clusterd.state.documents import StatusDocument
from clusterd.state.reply import Refusal, Refused
from clusterd.views.status import status_document
from tests.cluster.harness import N1, WALL
from tests.cluster.remote.site import COMPUTE, R1, Site, compute_clone, placed

pytestmark = pytest.mark.variation_except_first

CLONE = placed(compute_clone(), R1)
RESTARTED = ["start", "stop", "start"]


def _isolated(configuration: Configuration = CLONE) -> Site:
    site = Site((R1,), configuration)
    site.split = True
    site.until(lambda: site.remote(R1).facts(site.now).leader is None)
    return site


def _reconnect(site: Site) -> None:
    site.split = False
    site.run(4.0)
    site.until(lambda: site.remote(R1).facts(site.now).lease_valid, within=20.0)
    site.run(2.0)


@pytest.mark.parametrize(
    ("outage", "interval"),
    [(4.5, 5.0), (20.0, 5.0), pytest.param(4.5, 0.0, marks=pytest.mark.long)],
    ids=["same-session", "new-session", "only-watched"],
)
def test_dead_clone_is_restarted_once(outage: float, interval: float) -> None:
    monitor = OperationSpec(name="monitor", interval=interval)
    site = _isolated(placed(compute_clone(monitor), R1))
    site.crash_resources(R1)

    site.run(outage)
    assert site.actions(R1) == RESTARTED
    _reconnect(site)

    assert site.actions(R1) == RESTARTED
    assert (site.member(R1).session == 1) is (outage < 10)
    assert site.computers[R1].results == {}

    site.crash_resources(R1)  # The cluster must still learn of the next failure.
    site.run(1.0)

    assert site.actions(R1).count("start") == 3
    assert site.state(N1).status.fail_count(R1, COMPUTE) is not None


@pytest.mark.long
def test_failing_start_is_retried_with_backoff_and_then_left_to_the_cluster() -> None:
    site = _isolated()
    site.computers[R1].failing.add("start")
    site.crash_resources(R1)

    site.run(25.0)

    times = [at for at, _, note in site.notes if "restarting it locally" in note.text]
    assert [round(b - a) for a, b in pairwise(times)] == [
        1,
        2,
        4,
        8,
    ]
    site.computers[R1].failing.clear()
    _reconnect(site)
    assert len(site.computers[R1].active) == 1


def test_daemon_that_restarts_without_quorum_supervises_from_its_stored_view() -> None:
    site = _isolated()
    site.kill(R1)
    site.computers[R1].active.clear()
    site.start(R1)

    site.run(6.0)

    assert site.actions(R1) == RESTARTED
    reply = site.request(R1, SetHold(hold=Hold(kind=HoldKind.STANDBY, node=R1)))
    assert isinstance(reply, Refused)
    assert reply.why is Refusal.NO_QUORUM


def test_nothing_is_started_after_a_reboot_without_quorum() -> None:
    site = _isolated()
    site.kill(R1)
    site.computers[R1].active.clear()
    site.computers[R1].boots += 1
    site.start(R1)

    site.run(8.0)

    assert site.actions(R1) == ["start"]


def _unmanaged(site: Site) -> None:
    site.request(N1, SetHold(hold=Hold(kind=HoldKind.MAINTENANCE)))


def _blocking(site: Site) -> None:
    monitor = OperationSpec(name="monitor", interval=5.0, on_fail=OnFail.BLOCK)
    site.configure(N1, placed(compute_clone(monitor), R1))


def _exclusive(site: Site) -> None:
    child = compute_clone().child
    site.configure(N1, placed(replace(child, name=f"single-{COMPUTE}"), R1))


@pytest.mark.parametrize("change", [_unmanaged, _blocking, _exclusive])
def test_resource_that_the_node_may_not_restart_stays_down(change) -> None:
    site = Site((R1,), CLONE)
    change(site)
    site.run(1.0)
    before = site.actions(R1)
    assert site.computers[R1].active
    site.split = True
    site.run(4.0)

    site.crash_resources(R1)
    site.run(8.0)

    assert site.actions(R1) == before


def test_stop_from_the_cluster_overrides_a_local_restart_in_progress() -> None:
    site = _isolated()
    computer = site.computers[R1]
    site.crash_resources(R1)
    site.until(lambda: site.now > site.remote(R1)._relay_at + 1.9)
    computer.is_holding_back = True
    site.until(lambda: site.actions(R1) == ["start", "stop"])
    site.split = False
    site.until(lambda: site.machine(N1).facts(site.now).leader is not None)
    site.configure(N1, Configuration())
    site.until(lambda: not site.state(R1).configuration.resources)
    site.run(0.5)

    computer.is_holding_back = False
    for exited in list(computer.results.values()):
        site.feed(R1, exited)
    site.run(15.0)

    assert "start" not in site.actions(R1)[1:]
    assert not computer.active


def test_status_starts_with_the_loss_of_quorum() -> None:
    site = Site((R1,), CLONE)
    remote = site.remote(R1)

    def status() -> StatusDocument:
        local = local_view(remote.facts(site.now), remote.state, remote.settings)
        local = replace(local, timing="", is_remote=True)
        return status_document(remote.state, local, WALL + site.now)

    assert status()["problems"] == []
    site.split = True
    site.run(9.0)

    assert status()["problems"][0]["what"] == "quorum"
    assert status()["last_known"]
