"""Eviction, release and admission decisions of the coordinator."""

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

LONG = FAST.lease + 0.1


def commands_due(scene: Scene) -> list[Command]:
    """Return the membership commands that are due."""
    return list(due_commands(scene.at))


def test_no_command_while_all_members_send_heartbeats() -> None:
    scene = Scene()
    scene.hear_all(3.0)

    assert commands_due(scene) == []


def test_member_silent_towards_a_majority_is_evicted() -> None:
    scene = Scene()
    scene.hear_all(1.0)
    scene.hear_all(1.0 + LONG, N3)
    scene.hear(N3, heard={N2: LONG})

    (command,) = commands_due(scene)

    assert isinstance(command, Evict)
    assert (command.node, command.session) == (N2, 1)
    assert command.reason == "heartbeat timeout after 1.1 s of silence"


def test_member_silent_only_towards_the_coordinator_is_not_evicted() -> None:
    scene = Scene()
    scene.hear_all(1.0)
    scene.hear_all(1.0 + LONG, N3)
    scene.hear(N3, heard={N2: 0.1})

    assert commands_due(scene) == []


def test_isolated_coordinator_evicts_no_member() -> None:
    scene = Scene()
    scene.hear_all(1.0)
    for step in range(20):
        scene.now = 1.0 + 0.1 * step

        assert commands_due(scene) == []


def test_member_whose_lease_ended_is_evicted() -> None:
    scene = Scene()
    scene.hear_all(1.0)
    scene.hear(N2, forfeited=1)

    (command,) = commands_due(scene)

    assert isinstance(command, Evict)
    assert command.node == N2


def test_coordinator_evicts_itself_when_its_lease_ended() -> None:
    scene = Scene()
    scene.hear_all(1.0)
    scene.membership.forfeited = 1

    (command,) = commands_due(scene)

    assert isinstance(command, Evict)
    assert command.node == N1


def test_lost_node_is_released_on_its_own_report() -> None:
    scene = Scene()
    scene.hear_all(1.0)
    scene.lose(N2)
    scene.hear(N2, released=1)

    (command,) = commands_due(scene)

    assert isinstance(command, Released)
    assert command.proof is Proof.RELEASED


def test_release_report_for_an_earlier_session_is_ignored() -> None:
    log = admitted(N1, N2, N3)
    log.accepted(Evict(node=N2, session=1, reason="silent"))
    log.accepted(Released(node=N2, session=1, proof=Proof.LEASE))
    log.accepted(Admit(node=N2, boot="again"))
    log.probe()
    scene = Scene(log)
    scene.lose(N2)
    scene.hear(N2, released=1)

    assert commands_due(scene) == []


def test_lost_node_is_released_after_the_takeover_wait() -> None:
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
    before = commands_due(scene)
    scene.now = over + 0.01
    scene.hear(N3, refusals=(scene.refusal(N2, index, over + 0.01 - 0.8),))
    after = commands_due(scene)

    assert before == []
    (command,) = after
    assert isinstance(command, Released)
    assert command.proof is Proof.LEASE


def test_release_time_is_unknown_without_a_majority_of_refusals() -> None:
    scene = Scene()
    scene.hear_all(1.0)
    scene.lose(N2)
    scene.now = 100.0

    assert release_times(scene.at, scene.log.member(N2)) is None
    assert commands_due(scene) == []


def test_class_kernel_is_cleared_before_class_process() -> None:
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

    (command,) = commands_due(scene)

    assert isinstance(command, Clear)
    assert command.release is Release.KERNEL
    assert next_release_time(scene.at, log.member(N2)) == pytest.approx(
        1.0 + takeover_wait(FAST, 1.0)
    )


def test_class_fence_is_never_released_by_lease_expiry() -> None:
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

    assert commands_due(scene) == []


def test_class_fence_is_released_after_the_watchdog_reset() -> None:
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


def test_node_without_exclusive_resources_is_released_immediately() -> None:
    log = admitted(N1, N2, N3)
    kept = replace(a_primitive(DB), meta=Meta(on_doubt=OnDoubt.KEEP))
    log.accepted(Configure(text="", configuration=Configuration(resources=(kept,))))
    log.probe(DB)
    scene = Scene(log)
    scene.hear_all(1.0)
    index = scene.lose(N2)
    scene.hear(N3, refusals=(scene.refusal(N2, index, 0.0),))

    (command,) = commands_due(scene)

    assert isinstance(command, Released)


def test_new_member_is_admitted_on_its_first_heartbeat() -> None:
    log = joined(N1, N2, N3)
    log.accepted(Configure(text="", configuration=CONFIGURATION))
    log.accepted(Admit(node=N1, boot="n1-boot"))
    scene = Scene(log)
    scene.now = 1.0
    scene.hear(N2, version="1", has_filter=True)

    (command,) = commands_due(scene)

    assert isinstance(command, Admit)
    assert (command.node, command.boot, command.has_filter) == (N2, "n2-boot", True)


def test_new_member_is_not_admitted_until_a_majority_reaches_it() -> None:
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


def test_lost_member_is_admitted_only_after_a_stable_period() -> None:
    scene = Scene()
    _offline(scene.log)
    scene.now = 5.0

    scene.hear_all(5.0 + FAST.loss, released=1)
    before = commands_due(scene)
    scene.hear_all(5.0 + 2 * FAST.loss, released=1)
    after = commands_due(scene)

    assert before == []
    assert [type(each) for each in after] == [Admit]


def test_member_that_has_not_released_its_session_is_not_admitted() -> None:
    scene = Scene()
    _offline(scene.log)
    scene.now = 5.0

    scene.hear_all(5.0 + 3 * FAST.loss)

    assert commands_due(scene) == []


def test_guard_report_does_not_release_class_fence() -> None:
    """The node is admitted again with its resources, unless it has rebooted."""
    log = admitted(N1, N2, N3)
    fenced = Configuration(resources=(a_primitive(DB, Release.FENCE),))
    log.accepted(Configure(text="", configuration=fenced))
    scene = Scene(log)
    scene.hear_all(1.0)
    scene.lose(N2)

    scene.hear(N2, released=1, boot=f"{N2}-boot.again")
    (by_word,) = commands_due(scene)
    scene.hear(N2, released=1, boot="another")
    (booted,) = commands_due(scene)

    assert isinstance(by_word, Admit)
    assert by_word.resumes
    assert isinstance(booted, Released)


def test_node_still_up_after_its_watchdog_deadline_is_released() -> None:
    log = admitted(N1, N2, N3)
    log.accepted(Admit(node=N2, boot="again", watchdog=5.0))
    fenced = Configuration(resources=(a_primitive(DB, Release.FENCE),))
    log.accepted(Configure(text="", configuration=fenced))
    scene = Scene(log)
    scene.hear_all(1.0)
    index = scene.lose(N2)
    scene.hear(N3, refusals=(scene.refusal(N2, index, 0.0),))
    scene.hear(N2, released=2, boot="again")
    at_first = commands_due(scene)
    scene.now += takeover_wait(FAST, 11.0)

    (command,) = commands_due(scene)

    assert at_first == []
    assert isinstance(command, Released)


def test_quickly_rebooted_node_is_readmitted_immediately() -> None:
    scene = Scene()
    scene.hear_all(1.0)
    scene.hear(N2, boot="another")

    (command,) = commands_due(scene)

    assert isinstance(command, Admit)
    assert (command.node, command.boot) == (N2, "another")


def test_coordinator_readmits_itself_after_a_runner_restart() -> None:
    scene = Scene()
    scene.hear_all(1.0)
    scene.membership.boot = "another"

    (command,) = commands_due(scene)

    assert isinstance(command, Admit)
    assert command.node == N1
