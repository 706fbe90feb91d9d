"""An agent that forks 500 processes leaks none and disturbs no other resource."""

import time
from collections.abc import Iterator

import pytest

from tests.lab.observed_cluster import (
    TIMEOUT,
    ObservedCluster,
    configure,
    observed_cluster,
)

pytestmark = pytest.mark.lab

FORKS = 500
CHILD = "^sleep 1000005"
AGENT = f"""\
#!/bin/sh
swarm() {{
    for _ in $(seq {FORKS}); do "$@" >/dev/null 2>&1 </dev/null & done
}}
case "$1" in
    start) swarm setsid sleep 1000005 ;;
    stop) pkill -f "{CHILD}"; exit 0 ;;
    monitor)
        if rm /srv/hang 2>/dev/null; then swarm sleep 1000006; wait; fi
        pgrep -f "{CHILD}" >/dev/null || exit 7 ;;
    meta-data)
        echo '<resource-agent name="Swarm"><version>1.1</version><parameters/><actions>'
        printf '<action name="%s" timeout="20s"/>' start stop monitor
        echo '</actions></resource-agent>' ;;
esac
"""
SWARM = (
    'swarm: {agent: "test:Swarm", operations: {monitor: {interval: 1s, timeout: 8s}}}'
)


@pytest.fixture(scope="module")
def observed() -> Iterator[ObservedCluster]:
    """Yield a cluster that runs the forking resource `swarm`."""
    with observed_cluster() as started:
        cluster = started.cluster
        agent = cluster.agents / "test/Swarm"
        agent.parent.mkdir()
        agent.write_text(AGENT)
        agent.chmod(0o755)
        assert cluster.lab.client is not None
        configure(cluster, cluster.lab.client, more=SWARM)
        cluster.wait("the swarm", lambda: _is_one_swarm(started), TIMEOUT)
        yield started


@pytest.fixture(autouse=True)
def healthy(observed: ObservedCluster) -> None:
    observed.cluster.wait(
        "one swarm before the test", lambda: _is_one_swarm(observed), TIMEOUT
    )


def _is_one_swarm(observed: ObservedCluster) -> bool:
    sizes = sorted(len(each.pids(CHILD)) for each in observed.cluster.lab.nodes)
    return sizes == [0, 0, FORKS] and observed.is_converged()


@pytest.mark.long
def test_monitor_timeout_kills_its_whole_process_group(
    observed: ObservedCluster,
) -> None:
    cluster, began = observed.cluster, time.monotonic()
    node = cluster.holder(cluster.status(), "swarm")
    assert node is not None

    (node.disk / "srv/hang").touch()
    cluster.wait("it forks", lambda: bool(node.pids("^sleep 1000006")), TIMEOUT)
    cluster.wait("all are gone", lambda: not node.pids("^sleep 1000006"), TIMEOUT)
    cluster.wait("the swarm", lambda: _is_one_swarm(observed), TIMEOUT)

    assert not [each for each in cluster.history(0) if each["kind"] == "node-lost"]
    assert len(observed.beacon.sightings.since(began)) == 1, "the service was restarted"


@pytest.mark.long
def test_all_processes_are_killed_before_failover(
    observed: ObservedCluster,
) -> None:
    """The `process` release bound holds even if each has its own session."""
    cluster = observed.cluster
    node = cluster.holder(cluster.status(), "swarm")
    assert node is not None
    others = [each for each in cluster.lab.nodes if each is not node]

    node.cut_off()
    cluster.wait("elsewhere", lambda: any(each.pids(CHILD) for each in others), TIMEOUT)
    left = node.pids(CHILD)
    node.reconnect()

    assert left == []
    cluster.wait("the swarm", lambda: _is_one_swarm(observed), TIMEOUT)
