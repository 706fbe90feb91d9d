"""A node that returns with an old log neither reports it nor acts on it."""

from dataclasses import replace

import pytest

from clusterd.executor.effects import RunAgent
from clusterd.model.agent import AgentName
from clusterd.model.configuration import Configuration
from clusterd.model.membership import MemberState
from clusterd.model.resource import Clone, Primitive
from clusterd.node.facts import local_view
from clusterd.node.inputs import RaftReceived, VoterReceived
from clusterd.node.remote.messages import View
from clusterd.views.status import status_document
from tests.cluster.harness import N1, N2, N3, WALL, one_vip, three_with_vip
from tests.cluster.remote.site import R1, Site, compute_clone, placed


def _status(world, node):
    machine = world.computers[node].machine
    local = local_view(machine.facts(world.now), machine.state, machine.settings)
    local = replace(local, timing=world.timing.name, is_remote=node == R1)
    return status_document(machine.state, local, WALL)


def _no_entries(_sender, to, event):
    return not (to == N3 and isinstance(event, RaftReceived) and event.message.entries)


def _reboot(world):
    computer = world.computers[N3]
    computer.boots += 1
    computer.active.clear()
    computer.results.clear()
    world.start(N3)


@pytest.mark.parametrize("fault", ["power cut", "partition"])
def test_status_is_not_ok_before_the_missed_entries_are_applied(fault):
    world = three_with_vip()
    assert _status(world, N3)["health"] == "OK"
    world.kill(N3) if fault == "power cut" else world.cut.add(N3)
    world.run(5.0)
    assert world.state(N1).member(N3).state is MemberState.OFFLINE

    world.passes = _no_entries
    _reboot(world) if fault == "power cut" else world.cut.clear()
    world.run(2.0)

    status = _status(world, N3)
    assert (status["health"], status["last_known"]) == ("UNKNOWN", True)
    assert status["problems"][0]["text"].endswith("n3 is catching up on the Raft log")

    world.passes = lambda *_: True
    world.run(3.0)
    assert [_status(world, each)["health"] for each in (N1, N2, N3)] == ["OK"] * 3


def test_status_is_last_known_until_the_first_leader_is_heard():
    world = three_with_vip()
    for each in (N1, N2, N3):
        world.kill(each)
    _reboot(world)

    status = _status(world, N3)

    assert (status["health"], status["last_known"]) == ("UNKNOWN", True)
    assert any("heard since n3 started" in e["text"] for e in status["problems"])


@pytest.mark.variation
@pytest.mark.parametrize("fault", ["power cut", "partition"])
def test_remote_status_is_not_ok_before_a_current_view_arrives(fault):
    world = Site()
    world.configure(N1, placed(compute_clone(), R1))
    world.run(10.0)
    assert _status(world, R1)["health"] == "OK"
    world.kill(R1) if fault == "power cut" else world.cut.add(R1)
    world.run(40.0)
    assert world.state(N1).member(R1).state is not MemberState.ONLINE

    world.passes = lambda _sender, _to, event: (
        not (isinstance(event, VoterReceived) and isinstance(event.message, View))
    )
    world.start(R1) if fault == "power cut" else world.cut.clear()
    world.run(8.0)

    status = _status(world, R1)
    assert (status["health"], status["last_known"]) == ("UNKNOWN", True)
    assert status["problems"][0]["text"].endswith("r1 is waiting for a current view")

    world.passes = lambda *_: True
    world.run(15.0)
    assert _status(world, R1)["health"] == "OK"


def test_start_scheduled_before_a_reboot_does_not_run_after_it():
    world = three_with_vip()
    computer = world.computers[N3]
    cache = Primitive(name="cache", agent=AgentName("ocf", "heartbeat", "Dummy"))
    resources = (*one_vip().resources, Clone(name="caches", child=cache))

    def withhold_start_result(node, effect):
        if node == N3 and isinstance(effect, RunAgent) and effect.action == "start":
            computer.is_holding_back = True

    world.on_effect = withhold_start_result
    unsaved = computer.disk.hard_state.commit
    world.configure(N1, Configuration(resources=resources))
    world.until(lambda: computer.is_holding_back)
    (old_start,) = computer.runs_of("start")
    # The power fails before the commit index is on the disk.
    world.kill(N3)
    computer.disk.hard_state = replace(computer.disk.hard_state, commit=unsaved)
    world.on_effect, computer.is_holding_back = lambda *_: None, False
    computer.executed.clear()

    world.passes = _no_entries
    _reboot(world)
    world.run(1.0)
    (pending,) = world.state(N3).status.of(N3, "cache").pending
    assert (pending.operation_id, computer.active) == (old_start, set())

    world.passes = lambda *_: True
    world.run(3.0)
    (new_start,) = computer.runs_of("start")
    assert new_start != old_start
