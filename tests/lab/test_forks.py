"""An agent that forks 500 processes: none is left over, and nobody else suffers."""

import time
from collections.abc import Iterator

import pytest

from tests.lab.scene import LIMIT, Scene, configure, scene_of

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
def scene() -> Iterator[Scene]:
    """Yield a cluster in which the swarm runs."""
    with scene_of() as raised:
        cluster = raised.cluster
        agent = cluster.agents / "test/Swarm"
        agent.parent.mkdir()
        agent.write_text(AGENT)
        agent.chmod(0o755)
        assert cluster.lab.client is not None
        configure(cluster, cluster.lab.client, more=SWARM)
        cluster.wait("the swarm", lambda: _is_one_swarm(raised), LIMIT)
        yield raised


@pytest.fixture(autouse=True)
def healthy(scene: Scene) -> None:
    scene.cluster.wait("one swarm before the test", lambda: _is_one_swarm(scene), LIMIT)


def _is_one_swarm(scene: Scene) -> bool:
    sizes = sorted(len(each.pids(CHILD)) for each in scene.cluster.lab.nodes)
    return sizes == [0, 0, FORKS] and scene.is_whole()


@pytest.mark.long
def test_a_monitor_that_hangs_takes_all_its_children_along(scene: Scene) -> None:
    """At its limit its whole process group is killed."""
    cluster, began = scene.cluster, time.monotonic()
    node = cluster.holder(cluster.status(), "swarm")
    assert node is not None

    (node.disk / "srv/hang").touch()
    cluster.wait("it forks", lambda: bool(node.pids("^sleep 1000006")), LIMIT)
    cluster.wait("all are gone", lambda: not node.pids("^sleep 1000006"), LIMIT)
    cluster.wait("the swarm", lambda: _is_one_swarm(scene), LIMIT)

    assert not [each for each in cluster.history(0) if each["kind"] == "node-lost"]
    assert len(scene.beacon.turns.since(began)) == 1, "the same process all the time"


def test_all_are_gone_before_the_first_begins_elsewhere(scene: Scene) -> None:
    """The bound of the class `process` holds for many, each in a session of its own."""
    cluster = scene.cluster
    node = cluster.holder(cluster.status(), "swarm")
    assert node is not None
    others = [each for each in cluster.lab.nodes if each is not node]

    node.black_hole()
    cluster.wait("elsewhere", lambda: any(each.pids(CHILD) for each in others), LIMIT)
    left = node.pids(CHILD)
    node.end_black_hole()

    assert left == []
    cluster.wait("the swarm", lambda: _is_one_swarm(scene), LIMIT)
