"""What the coordinator owes the members, as a function of one moment."""

from dataclasses import replace

import pytest

from clusterd.coordinator.membership import (
    due_commands,
    next_release_time,
    release_times,
)
from clusterd.model.configuration import Configuration
from clusterd.model.membership import Proof
from clusterd.model.resource import Meta, OnDoubt, Release
from clusterd.safety.lease import takeover_wait
from clusterd.safety.timing import FAST
from clusterd.state.command import Admit, Clear, Command, Configure, Evict
from clusterd.state.command import Release as Released
from tests.unit.coordinator.scene import Scene
from tests.unit.state.log import (
    CONFIGURATION,
    DB,
    N1,
    N2,
    N3,
    VIP,
    Log,
    a_primitive,
    admitted,
    joined,
)

LONG = FAST.loss + 0.1


def owed(scene: Scene) -> list[Command]:
    """Return what must be proposed now."""
    return list(due_commands(scene.at))


def test_while_everybody_is_heard_nothing_is_owed() -> None:
    """The usual moment."""
    scene = Scene()
    scene.hear_all(3.0)

    assert owed(scene) == []


def test_a_node_that_a_majority_does_not_hear_is_evicted() -> None:
    """This node and one witness are two of three."""
    scene = Scene()
    scene.hear_all(1.0)
    scene.hear_all(1.0 + LONG, N3)
    scene.hear(N3, heard={N2: LONG})

    (command,) = owed(scene)

    assert isinstance(command, Evict)
    assert (command.node, command.session) == (N2, 1)
    assert command.reason == "silent for 0.7 s"


def test_the_own_silence_is_not_enough() -> None:
    """Then the path is broken, not the node: its lease goes on by the others."""
    scene = Scene()
    scene.hear_all(1.0)
    scene.hear_all(1.0 + LONG, N3)
    scene.hear(N3, heard={N2: 0.1})

    assert owed(scene) == []


def test_a_coordinator_that_is_cut_off_evicts_nobody() -> None:
    """It has heard nobody, and nobody's word is fresh enough to agree."""
    scene = Scene()
    scene.hear_all(1.0)
    for step in range(20):
        scene.now = 1.0 + 0.1 * step

        assert owed(scene) == []


def test_a_member_whose_lease_ended_gets_a_new_session() -> None:
    """Its old one holds nothing for ever, so it must be closed first."""
    scene = Scene()
    scene.hear_all(1.0)
    scene.hear(N2, forfeited=1)

    (command,) = owed(scene)

    assert isinstance(command, Evict)
    assert command.node == N2


def test_the_coordinator_evicts_itself_when_its_lease_ended() -> None:
    """Its lease ended like anybody's may."""
    scene = Scene()
    scene.hear_all(1.0)
    scene.membership.forfeited = 1

    (command,) = owed(scene)

    assert isinstance(command, Evict)
    assert command.node == N1


def test_a_lost_node_is_released_on_its_own_word() -> None:
    """Its guard took everything away: no need to wait."""
    scene = Scene()
    scene.hear_all(1.0)
    scene.lose(N2)
    scene.hear(N2, released=1)

    (command,) = owed(scene)

    assert isinstance(command, Released)
    assert command.proof is Proof.RELEASED


def test_the_word_about_an_earlier_session_is_no_proof() -> None:
    """It says nothing of what the present one brought up."""
    log = admitted(N1, N2, N3)
    log.accepted(Evict(node=N2, session=1, reason="silent"))
    log.accepted(Released(node=N2, session=1, proof=Proof.LEASE))
    log.accepted(Admit(node=N2, boot="again"))
    log.probe()
    scene = Scene(log)
    scene.lose(N2)
    scene.hear(N2, released=1)

    assert owed(scene) == []


def test_a_lost_node_is_released_when_its_lease_is_certainly_over() -> None:
    """The wait counts from the last acknowledgement of the refusing majority."""
    log = admitted(N1, N2, N3)
    log.probe()
    log.do(N2, "start", DB)
    scene = Scene(log)
    scene.hear_all(1.0)
    index = scene.lose(N2)
    scene.now = 2.0
    scene.hear(N3, refusals=(scene.refusal(N2, index, 1.2),))
    over = 1.0 + takeover_wait(FAST, 1.25)

    scene.now = over - 0.01
    before = owed(scene)
    scene.now = over + 0.01
    scene.hear(N3, refusals=(scene.refusal(N2, index, over + 0.01 - 0.8),))
    after = owed(scene)

    assert before == []
    (command,) = after
    assert isinstance(command, Released)
    assert command.proof is Proof.LEASE


def test_without_a_majority_of_refusals_nobody_knows_when_it_is_over() -> None:
    """The silent voter may still acknowledge the lost node."""
    scene = Scene()
    scene.hear_all(1.0)
    scene.lose(N2)
    scene.now = 100.0

    assert release_times(scene.at, scene.log.member(N2)) is None
    assert owed(scene) == []


def test_what_the_kernel_takes_away_is_cleared_first() -> None:
    """An address does not wait until processes are certainly dead."""
    log = admitted(N1, N2, N3)
    log.accepted(Admit(node=N2, boot="again", has_filter=True))
    log.probe()
    log.do(N2, "start", VIP)
    log.do(N2, "start", DB)
    scene = Scene(log)
    scene.hear_all(1.0)
    index = scene.lose(N2)
    scene.hear(N3, refusals=(scene.refusal(N2, index, 0.0),))
    scene.now = 1.0 + takeover_wait(FAST, 0.1) + 0.01

    (command,) = owed(scene)

    assert isinstance(command, Clear)
    assert command.release is Release.KERNEL
    assert next_release_time(scene.at, log.member(N2)) == pytest.approx(
        1.0 + takeover_wait(FAST, 1.0)
    )


def test_class_fence_waits_for_ever() -> None:
    """No lease takes it away: fencing or the operator must prove it."""
    log = admitted(N1, N2, N3)
    fenced = Configuration(resources=(a_primitive(DB, Release.FENCE),))
    log.accepted(Configure(text="", configuration=fenced))
    log.probe(DB)
    log.do(N2, "start", DB)
    scene = Scene(log)
    scene.hear_all(1.0)
    index = scene.lose(N2)
    scene.hear(N3, refusals=(scene.refusal(N2, index, 0.0),))
    scene.now = 1000.0
    scene.hear(N3, refusals=(scene.refusal(N2, index, 999.0),))

    assert owed(scene) == []


def test_class_fence_waits_for_the_watchdog_of_a_node_that_has_one() -> None:
    """Its machine has reset by then, whatever it did."""
    log = admitted(N1, N2, N3)
    log.accepted(Admit(node=N2, boot="again", watchdog=5.0))
    fenced = Configuration(resources=(a_primitive(DB, Release.FENCE),))
    log.accepted(Configure(text="", configuration=fenced))
    log.probe(DB)
    log.do(N2, "start", DB)
    scene = Scene(log)
    scene.hear_all(1.0)
    index = scene.lose(N2)
    scene.hear(N3, refusals=(scene.refusal(N2, index, 0.0),))

    ends = release_times(scene.at, log.member(N2))

    assert ends is not None
    assert ends[Release.FENCE] == pytest.approx(1.0 + takeover_wait(FAST, 11.0))


def test_a_node_with_nothing_exclusive_is_released_at_once() -> None:
    """What it keeps running (on-doubt: keep) may run twice."""
    log = admitted(N1, N2, N3)
    kept = replace(a_primitive(DB), meta=Meta(on_doubt=OnDoubt.KEEP))
    log.accepted(Configure(text="", configuration=Configuration(resources=(kept,))))
    log.probe(DB)
    scene = Scene(log)
    scene.hear_all(1.0)
    index = scene.lose(N2)
    scene.hear(N3, refusals=(scene.refusal(N2, index, 0.0),))

    (command,) = owed(scene)

    assert isinstance(command, Released)


def test_a_newcomer_is_admitted_as_soon_as_it_is_heard() -> None:
    """It was never lost: there is nothing to be careful about."""
    log = joined(N1, N2, N3)
    log.accepted(Configure(text="", configuration=CONFIGURATION))
    log.accepted(Admit(node=N1, boot="n1-boot"))
    scene = Scene(log)
    scene.now = 1.0
    scene.hear(N2, version="1", has_filter=True)

    (command,) = owed(scene)

    assert isinstance(command, Admit)
    assert (command.node, command.boot, command.has_filter) == (N2, "n2-boot", True)


def test_a_newcomer_is_not_admitted_before_those_who_could_evict_it_hear_it() -> None:
    """Else it would be lost again as soon as it is in."""
    log = joined(N1, N2, N3)
    log.accepted(Configure(text="", configuration=CONFIGURATION))
    log.accepted(Admit(node=N1, boot="n1-boot"))
    scene = Scene(log)
    scene.now = 1.0
    scene.hear(N2)

    scene.hear(N3, heard={N2: LONG})
    early = list(due_commands(replace(scene.at, voters=(frozenset({3}),))))
    scene.hear(N3, heard={N2: 0.05})
    later = list(due_commands(replace(scene.at, voters=(frozenset({3}),))))

    assert N2 not in [each.node for each in early if isinstance(each, Admit)]
    assert N2 in [each.node for each in later if isinstance(each, Admit)]


def _offline(log: Log) -> None:
    log.accepted(Evict(node=N2, session=1, reason="silent"))
    log.accepted(Released(node=N2, session=1, proof=Proof.LEASE))


def test_who_was_lost_must_be_heard_for_a_while() -> None:
    """A flapping link must not admit and evict in turn."""
    scene = Scene()
    _offline(scene.log)
    scene.now = 5.0

    scene.hear_all(5.0 + FAST.loss, released=1)
    before = owed(scene)
    scene.hear_all(5.0 + 2 * FAST.loss, released=1)
    after = owed(scene)

    assert before == []
    assert [type(each) for each in after] == [Admit]


def test_who_still_ends_what_it_held_is_not_admitted() -> None:
    """A new session would hide what its guard cannot kill."""
    scene = Scene()
    _offline(scene.log)
    scene.now = 5.0

    scene.hear_all(5.0 + 3 * FAST.loss)

    assert owed(scene) == []


def test_a_guard_cannot_speak_for_class_fence() -> None:
    """It ends processes and addresses; who still writes to a disk it cannot see.

    So the node comes back with what it runs. A machine that was started anew runs
    nothing.
    """
    log = admitted(N1, N2, N3)
    fenced = Configuration(resources=(a_primitive(DB, Release.FENCE),))
    log.accepted(Configure(text="", configuration=fenced))
    scene = Scene(log)
    scene.hear_all(1.0)
    scene.lose(N2)

    scene.hear(N2, released=1, boot=f"{N2}-boot.again")
    (by_word,) = owed(scene)
    scene.hear(N2, released=1, boot="another")
    (booted,) = owed(scene)

    assert isinstance(by_word, Admit)
    assert by_word.resumes
    assert isinstance(booted, Released)


def test_what_no_watchdog_ended_in_its_time_was_never_there() -> None:
    """A start was ordered and came too late: the node must not stay out for ever."""
    log = admitted(N1, N2, N3)
    log.accepted(Admit(node=N2, boot="again", watchdog=5.0))
    fenced = Configuration(resources=(a_primitive(DB, Release.FENCE),))
    log.accepted(Configure(text="", configuration=fenced))
    scene = Scene(log)
    scene.hear_all(1.0)
    index = scene.lose(N2)
    scene.hear(N3, refusals=(scene.refusal(N2, index, 0.0),))
    scene.hear(N2, released=2, boot="again")
    at_first = owed(scene)
    scene.now += takeover_wait(FAST, 11.0)

    (command,) = owed(scene)

    assert at_first == []
    assert isinstance(command, Released)


def test_a_machine_that_started_anew_gets_a_new_session_at_once() -> None:
    """It was back before anybody missed it, but what it ran is gone."""
    scene = Scene()
    scene.hear_all(1.0)
    scene.hear(N2, boot="another")

    (command,) = owed(scene)

    assert isinstance(command, Admit)
    assert (command.node, command.boot) == (N2, "another")


def test_the_coordinator_looks_after_itself_too() -> None:
    """Its own runner may start anew."""
    scene = Scene()
    scene.hear_all(1.0)
    scene.membership.boot = "another"

    (command,) = owed(scene)

    assert isinstance(command, Admit)
    assert command.node == N1
