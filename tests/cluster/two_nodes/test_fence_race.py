"""Of two nodes that fence each other, exactly one survives."""

import pytest

from clusterd.fencing.agent_result import Answer
from clusterd.model.fencing import FenceAction
from clusterd.node.effects import KillFenceAgent
from clusterd.node.inputs import FenceAgentAnswered
from clusterd.node.no_quorum.takeover import REBOOTS_MAX
from tests.cluster.harness import N1, N2
from tests.cluster.pairs import KINDS, pair, power_off

pytestmark = pytest.mark.variation_except_first

UNDELAYED = KINDS["fence"]
DELAYED = UNDELAYED.replace("n1 n2", 'n1 n2, pcmk_delay_base: "n1:5s"')


class Devices:
    """Power switches behind a network. An `off` takes effect 1 s after its arrival."""

    def __init__(self, world, outages, retry_timeout):
        """Cut each caller's path for its outage; agents retry for `retry_timeout`."""
        self.world, self._retry_timeout = world, retry_timeout
        self._up_at = {name: world.now + each for name, each in outages.items()}
        self._sent, self._arrived = {}, []
        world.switch = lambda call: self._sent.update(
            {(call.node, call.run): (world.now, call)}
        )
        world.on_effect = self._kill

    def _kill(self, _, effect):
        if isinstance(effect, KillFenceAgent):
            self._sent.pop((effect.node, effect.run), None)

    def run(self, seconds):
        for _ in range(int(seconds * 5)):
            self.world.run(0.2)
            self._step(self.world.now)
            assert len(self.world.holders()) <= 1

    def _step(self, now):
        for at, call in list(self._sent.values()):
            if self.world.computers[call.node].machine is None:
                del self._sent[call.node, call.run]
            elif now >= self._up_at[call.node]:
                is_off = call.instruction.action is FenceAction.OFF
                self._arrived.append((now + is_off, call))
                del self._sent[call.node, call.run]
            elif now > at + self._retry_timeout:
                del self._sent[call.node, call.run]
                self._answer(call, Answer(status=1, stderr="no route to host"))
        due = [call for at, call in self._arrived if at <= now]
        self._arrived = [each for each in self._arrived if each[0] > now]
        for call in due:
            self._answer(call, self.world.cut_power(call))
        assert survivors(self.world)

    def _answer(self, call, answer):
        self.world.feed(call.node, FenceAgentAnswered(run=call.run, answer=answer))


def survivors(world):
    return [name for name, each in world.computers.items() if each.machine]


def race(text, outages, retry_timeout=20.0):
    world = pair(text)
    world.split = True
    return Devices(world, dict(zip((N1, N2), outages, strict=True)), retry_timeout)


@pytest.mark.parametrize("holder", [N1, N2])
def test_holder_wins_without_a_configured_delay(holder):
    devices = race(UNDELAYED.replace("n1, score: 1", holder), (0, 0))

    devices.run(15.0)

    assert survivors(devices.world) == devices.world.holders() == [holder]


@pytest.mark.long_except("9-20.0-default", "14-0.0-configured", "26-0.0-default")
@pytest.mark.parametrize("text", [UNDELAYED, DELAYED], ids=["default", "configured"])
@pytest.mark.parametrize("retry_timeout", [0.0, 20.0])
@pytest.mark.parametrize("outage", [9, 14, 26])
def test_outage_of_the_devices_does_not_use_up_the_delay(text, retry_timeout, outage):
    devices = race(text, (outage, outage), retry_timeout)

    devices.run(75.0)

    assert survivors(devices.world) == devices.world.holders() == [N1]


@pytest.mark.long_except("5", "15")
@pytest.mark.parametrize("lag", [5, 10, 14, 15, 16, 20])
def test_one_survives_if_the_devices_return_at_different_times(lag):
    devices = race(DELAYED, (8 + lag, 8), retry_timeout=50.0)

    devices.run(60.0)

    assert survivors(devices.world) == devices.world.holders()


@pytest.mark.long_except("0-7-n1", "12-13-n2", "24-7-n1")
@pytest.mark.parametrize(("outage", "winner"), [(7, N1), (13, N2)])
@pytest.mark.parametrize("phase", range(0, 30, 6))
def test_one_survives_if_only_the_holders_device_answers_late(outage, winner, phase):
    devices = race(DELAYED.replace("5s", "15s"), (outage, 0))
    for each in devices.world.computers.values():
        each.wall_error = phase

    devices.run(25.0)

    assert survivors(devices.world) == [winner]


def test_nobody_is_fenced_if_contact_returns_soon_after_the_devices():
    devices = race(DELAYED, (12, 12))
    devices.run(18.0)

    devices.world.split = False
    devices.run(40.0)

    assert survivors(devices.world) == [N1, N2]
    assert len(devices.world.computers[N1].runs_of("stop")) == 0


def test_node_that_is_off_is_fenced_without_the_delay():
    world = pair(DELAYED.replace("5s", "30s"))

    power_off(world, N1)

    world.until(lambda: world.holders() == [N2], within=10.0)


def test_node_that_keeps_failing_is_left_off():
    world = pair(UNDELAYED)
    for _ in range(REBOOTS_MAX):
        power_off(world, N2)
        world.run(6.0)
        world.start(N2)
        world.run(6.0)

    power_off(world, N2)
    world.run(6.0)

    actions = [each.instruction.action for each in world.fenced]
    assert actions.count(FenceAction.ON) == REBOOTS_MAX
    assert "n2 stays off" in world.state(N1).fencings[-1].reason
    assert world.leader() == N1
