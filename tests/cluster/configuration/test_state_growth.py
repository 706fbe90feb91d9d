"""Creating and deleting objects leaves the state at its former size."""

import pytest

from clusterd.executor.effects import Unwatch
from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.state.command import SetAttributes, SetSecret
from clusterd.state.formats import FORMAT_3, FORMAT_4
from clusterd.state.secrets import DELETIONS_KEPT, set_secret
from tests.cluster.configured import loaded, running
from tests.cluster.harness import N1, N2, N3, WALL
from tests.cluster.pairs import power_off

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


@pytest.mark.variation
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


@pytest.mark.parametrize("log_format", [FORMAT_3, FORMAT_4])
def test_attributes_go_with_their_resource_unless_they_may_be_read(log_format):
    world = running(SITE % {"number": 0}, log_format)
    transient, private = AttributeKind.TRANSIENT, AttributeKind.PRIVATE
    dropped = [
        ("agent proxy0", "deleted", transient, None),
        ("agent proxy0", "master-proxy0", transient, "5"),
        ("agent proxy0", "lsn-proxy0", private, "5"),
    ]
    kept = [
        ("agent proxy0", "pingd", transient, "5"),
        ("agent proxy0", "shared", private, "5"),
        ("agent proxy0", "data-proxy0", AttributeKind.PERMANENT, "5"),
        ("agent kept", "lsn-kept", private, "5"),
        ("root", "note-proxy0", private, "5"),
    ]
    for author, name, kind, last in (*dropped, *kept):
        for value in ("1", last):
            change = AttributeChange(node=N3, name=name, kind=kind, value=value)
            world.request(N1, SetAttributes(changes=(change,), author=author))

    replace_resources(world, 1)

    expected = kept if log_format == FORMAT_4 else dropped + kept
    left = {each.name for each in world.state(N1).status.attributes}
    assert left == {name for _, name, _, _ in expected}


def removals(world):
    """Return a list that collects the requests to remove a resource's files."""
    found = []

    def collect(node, effect):
        if isinstance(effect, Unwatch) and effect.is_deleted:
            found.append((node, effect.instance.partition(":")[0], effect.spared))

    world.on_effect = collect
    return found


def test_every_node_removes_the_files_of_deleted_resources_only():
    site = SITE.replace("kept:", "app0.b:")
    world = running(site % {"number": 0})
    found = removals(world)

    world.configure(N1, loaded(site % {"number": 1}))
    world.run(1.0)

    assert set(found) == {
        (node, *each)
        for node in world.computers
        for each in (("app0", ("app0.b",)), ("proxy0", ()))
    }


def test_files_stay_while_a_deleted_resource_fails_to_stop():
    world = running(SITE % {"number": 0})
    world.computers[N3].failing.add("stop")
    found = removals(world)

    replace_resources(world, 1)

    assert {node for node, name, _ in found if name == "proxy0"} == {N1, N2}


def test_files_stay_when_the_log_of_a_recreated_resource_is_replayed():
    world = running(SITE % {"number": 0})
    replace_resources(world, 1)
    replace_resources(world, 0)
    found = removals(world)

    world.kill(N3)
    world.start(N3)
    world.run(2.0)

    assert found == []


@pytest.mark.variation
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
