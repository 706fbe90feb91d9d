"""Smoke tests of a three-node cluster with real addresses and processes.

The tests wait for convergence, not for full health: a link that these faults broke
three times is correctly reported as flapping for some minutes.
"""

import json
import sys
from collections.abc import Iterator
from signal import SIGHUP

import pytest

from clusterd.api.protocol import Exit
from scripts.lab.cluster import DAEMON
from scripts.lab.demo.faults import API, BY_NAME, HAPROXY
from scripts.lab.demo.trial import run_trial
from scripts.lab.host import Host
from scripts.lab.progress import Screen
from scripts.lab.testbed import LabTestbed, boot_now, example_testbed, wall_now
from scripts.lab.topology import VIP

pytestmark = [pytest.mark.lab, pytest.mark.smoke]

TIMEOUT = 60.0


@pytest.fixture(scope="module")
def shared() -> Iterator[LabTestbed]:
    """Run the example control plane."""
    with example_testbed(Screen((), on_stderr=True), keep=False) as built:
        yield built


@pytest.fixture
def running(shared: LabTestbed) -> LabTestbed:
    """Return the shared cluster once everything runs and the client is served."""
    shared.injected_at = boot_now()
    shared.cluster.wait(
        "a healthy cluster before the test", shared.is_converged, TIMEOUT
    )
    return shared


def _service_pids(node: Host) -> list[int]:
    return sorted(node.pids(HAPROXY) + node.pids(API))


def _fetch(running: LabTestbed) -> dict[str, object]:
    client = running.lab.client
    assert client is not None
    fetch = (
        f"import urllib.request as u; print(u.urlopen('http://{VIP}/').read().decode())"
    )
    answer = client.run([sys.executable, "-c", fetch], timeout=5.0)
    found = json.loads(answer.stdout)
    assert isinstance(found, dict)
    return found


def test_example_serves_requests_from_exactly_one_node(running: LabTestbed) -> None:
    status = running.cluster.status()

    assert _fetch(running)["ok"] is True
    assert len(running.holders.now) == 1
    assert status is not None
    assert {each["name"] for each in status["resources"]} == {
        *("web", "web-proxy", "api-clone", "greeting")
    }


def test_power_cut_moves_the_address_without_overlap(
    running: LabTestbed,
) -> None:
    trial = run_trial(running, BY_NAME["power-cut-vip"])

    assert trial.recovered, trial.error
    assert trial.two_holders_s == 0
    assert trial.outage_s > 0, "the client noticed the fault"


def test_restarted_daemon_adopts_running_resources(running: LabTestbed) -> None:
    """The address may move: it must if the restart takes longer than the lease."""
    node = running.vip_node()
    pids = _service_pids(node)
    start = running.injected_at = boot_now()

    running.cluster.kill_and_restart([node])
    running.cluster.wait("convergence after the restart", running.is_converged, TIMEOUT)
    running.cluster.ctl(node, "cleanup", "--yes")  # The address may have failed.
    running.cluster.wait("convergence", running.is_converged, TIMEOUT)

    assert _service_pids(node) == pids
    assert running.holders.overlap_seconds(start) == 0


def test_reload_of_the_coordinator_moves_nothing(running: LabTestbed) -> None:
    node = running.coordinator()
    running.move_vip(node)
    pids, before = _service_pids(node), set(node.pids(DAEMON))
    start = running.injected_at = boot_now()
    since = wall_now()

    node.send_signal(SIGHUP, DAEMON)

    cluster = running.cluster
    cluster.wait(
        "another process",
        lambda: bool(now := set(node.pids(DAEMON))) and not now & before,
        TIMEOUT,
    )
    cluster.wait("convergence", running.is_converged, TIMEOUT)
    assert _service_pids(node) == pids
    assert running.vip_node() is node
    assert {each["kind"] for each in cluster.history(since)} <= {"coordinator"}
    assert running.holders.overlap_seconds(start) == 0


def test_without_quorum_status_works_and_changes_are_refused(
    running: LabTestbed,
) -> None:
    first, second, last = running.lab.nodes
    for node in (first, second):
        running.holders.unwatch(node.name)
        node.power_off()
    running.cluster.wait(
        "the loss of quorum", lambda: not running.cluster.has_quorum(), TIMEOUT
    )

    status = running.cluster.ctl(last, "status", check=False)
    refused = running.cluster.ctl(last, "standby", last.name, "--yes", check=False)

    assert "quorum" in status.stdout
    assert refused.returncode == Exit.NOT_SAFE
    for node in (first, second):
        node.power_on()
        running.watch(node)
        running.cluster.start(node)
    running.injected_at = boot_now()
    running.cluster.wait("convergence", running.is_converged, TIMEOUT)
