"""How long the coordinator waits for a lost node with a resource of class `stop`."""

import pytest

from clusterd.coordinator.membership import due_commands, release_times
from clusterd.model.membership import Proof
from clusterd.model.resource import Release
from clusterd.safety.lease import takeover_wait
from clusterd.safety.timing import FAST
from clusterd.state.command import Admit
from clusterd.state.command import Release as Released
from tests.unit.coordinator.scene import Scene
from tests.unit.state.log import N2, N3
from tests.unit.state.protected import running


def lost(watchdog=0.0):
    """Lose n2, last acknowledged at 1.0, with a stop timeout of 5 s."""
    log = running(Release.STOP)
    log.accepted(Admit(node=N2, boot="n2-boot", has_filter=True, watchdog=watchdog))
    scene = Scene(log)
    scene.hear_all(1.0)
    index = scene.lose(N2)
    scene.hear(N3, refusals=(scene.refusal(N2, index, 0.0),))
    return scene


@pytest.mark.parametrize(("watchdog", "bound"), [(0.0, 7.0), (3.0, 13.0)])
def test_successor_waits_for_the_stop_timeout_and_any_watchdog(watchdog, bound):
    scene = lost(watchdog)
    over = release_times(scene.at, scene.log.member(N2))[Release.STOP]

    scene.now = over - 0.01
    before = list(due_commands(scene.at))
    scene.now = over + 0.01
    (command,) = due_commands(scene.at)

    assert over == pytest.approx(1.0 + takeover_wait(FAST, bound))
    assert before == []
    assert command.proof is Proof.LEASE


def test_time_proves_nothing_while_the_node_is_heard_and_has_not_released():
    scene = lost()

    scene.now = 60.0
    scene.hear(N2, forfeited=1)

    assert list(due_commands(scene.at)) == []


def test_node_without_a_watchdog_is_probed_because_its_stop_may_have_failed():
    scene = lost()

    scene.hear_all(2.0, released=1)
    (command,) = due_commands(scene.at)

    assert isinstance(command, Admit)
    assert command.resumes


def test_node_with_a_watchdog_is_released_on_its_own_report():
    scene = lost(watchdog=3.0)

    scene.hear(N2, released=1)
    (command,) = due_commands(scene.at)

    assert isinstance(command, Released)
    assert command.proof is Proof.RELEASED
