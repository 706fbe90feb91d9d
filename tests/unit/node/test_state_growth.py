"""Creating and deleting objects leaves the state at its former size."""

from clusterd.state.command import SetSecret
from clusterd.state.secrets import DELETIONS_KEPT, set_secret
from tests.unit.node.configured import loaded, running
from tests.unit.node.harness import N1, N3, WALL
from tests.unit.node.pairs import power_off

SITE = """
nodes: {n1: {}, n2: {}, n3: {}}
resources:
  kept: {agent: test:Echo}
  app%(number)d: {agent: test:Echo, operations: {monitor: {interval: 1s}}}
  proxy%(number)d: {agent: test:Echo, operations: {monitor: {interval: 1s}}}
clones: {proxies%(number)d: {resource: proxy%(number)d}}
"""


def replace_resources(world, number):
    world.configure(N1, loaded(SITE % {"number": number}))
    world.run(1.0)


def names(world):
    status = world.state(N1).status
    return {
        e.instance.partition(":")[0]
        for e in (*status.history.values(), *status.fail_counts)
    }


def test_records_of_a_deleted_resource_go_once_it_has_stopped():
    world = running(SITE % {"number": 0})
    world.computers[N3].active.clear()
    world.until(lambda: world.state(N1).status.fail_counts)

    for number in range(1, 4):
        replace_resources(world, number)

    assert names(world) == {"kept", "app3", "proxy3"}


def test_record_stays_while_an_absent_node_may_run_the_resource():
    world = running(SITE % {"number": 0})
    world.cut = {N3}
    world.run(5.0)

    replace_resources(world, 1)
    assert world.state(N1).status.nodes_with("proxy0") == [N3]

    world.cut = set()
    world.run(5.0)
    assert names(world) == {"kept", "app1", "proxy1"}
    assert not any(e.startswith("proxy0") for e in world.computers[N3].active)


def test_rebooted_node_does_not_keep_monitoring_what_has_moved():
    world = running(SITE % {"number": 0})
    (node,) = (name for name, e in world.computers.items() if "app0" in e.active)
    power_off(world, node)
    world.run(5.0)
    world.start(node)
    world.run(5.0)
    world.computers[node].executed.clear()

    world.run(5.0)

    assert "app0" not in {each.instance for each in world.computers[node].executed}


def test_only_the_latest_deletions_of_secrets_are_kept():
    state = running("resources: {}").state(N1)

    for name, stamp in (("kept", "1"), *((f"s{n:03}", "") for n in range(150))):
        state, _ = set_secret(
            state, SetSecret(name=name, stamp=stamp, node=N1, wall=WALL)
        )

    assert len(state.secrets) == DELETIONS_KEPT + 1
    assert {"kept", "s149"} <= state.secrets.keys()
