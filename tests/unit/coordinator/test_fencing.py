"""A plan that needs a node fenced: ordered once, awaited, and told to people."""

from clusterd.coordinator.membership import check_admission, next_release_time
from clusterd.coordinator.progress import summary_lines
from clusterd.model.fencing import FenceAction, FencingState
from clusterd.model.membership import Proof
from clusterd.model.names import NodeName
from clusterd.model.reason import Reason
from clusterd.model.transition import Action, ActionKind, Summary, Transition, Verb
from clusterd.safety.timing import FAST
from clusterd.state.command import EndFencing, Release, StartFencing
from tests.unit.coordinator.scene import Scene
from tests.unit.coordinator.test_machine import Office, a_start, plans, proposed
from tests.unit.state.log import N2, N3, VIP

FENCE = Action(
    number=2, kind=ActionKind.FENCE, node=N2, reasons=(Reason(text="a stop failed"),)
)

WANTED = StartFencing(target=N2, action=FenceAction.OFF, reason="a person asked")


def a_release(scene: Scene, node: NodeName) -> Release:
    """Return the word that a lost node is off."""
    session = scene.log.member(node).session
    return Release(node=node, session=session, proof=Proof.CONFIRMED)


def test_a_node_that_answers_is_fenced_for_the_reason_of_the_plan() -> None:
    """The log wants it from then on, whoever coordinates."""
    office = Office()
    office.take_office()

    commands = proposed(office.planned(1, FENCE))

    (fencing,) = (each for each in commands if isinstance(each, StartFencing))
    assert (fencing.target, fencing.reason) == (N2, "a stop failed")


def test_a_node_that_is_lost_already_is_fenced_without_a_plan() -> None:
    """What the log wants of a lost node does not depend on resources."""
    office = Office()
    office.take_office()
    office.scene.lose(N2)

    commands = proposed(office.planned(1, FENCE))

    assert not any(isinstance(each, StartFencing) for each in commands)


def test_what_waited_for_the_release_of_a_node_goes_on_without_a_new_plan() -> None:
    """That it would be released was part of the plan."""
    office = Office()
    office.take_office()
    office.scene.lose(N2)
    for command in proposed(office.planned(1, FENCE, a_start(3, after=(2,)))):
        office.commit(command)

    effects = office.commit(a_release(office.scene, N2))

    assert plans(effects) == []
    assert len(proposed(effects)) == 1


def test_a_release_that_no_action_waited_for_is_planned_with() -> None:
    """Another node can take over what was there."""
    office = Office()
    office.take_office()
    office.planned(1)
    office.scene.lose(N3)

    assert plans(office.commit(a_release(office.scene, N3))) == [2]


def test_a_fencing_that_failed_frees_nobody() -> None:
    """Only a success proves that the node has lost what it ran."""
    office = Office()
    office.take_office()
    office.planned(1)
    office.commit(WANTED)
    (fencing,) = office.scene.log.state.fencings
    end = EndFencing(
        number=fencing.number,
        target=N2,
        session=fencing.session,
        state=FencingState.FAILED,
    )

    assert plans(office.commit(end)) == []


def test_who_is_being_fenced_is_not_admitted() -> None:
    """It would come back with what the agent is about to end."""
    scene = Scene()
    scene.lose(N2)
    scene.log.put(a_release(scene, N2))
    scene.log.put(WANTED)
    scene.hear_all(3.0)

    assert check_admission(scene.at, scene.log.member(N2)) is None


def test_the_coordinator_wakes_when_a_lease_ends() -> None:
    """Not at the next heartbeat: somebody waits for the address."""
    office = Office()
    office.scene.log.do(N2, "start", VIP)
    office.take_office()
    scene = office.scene
    scene.hear_all(1.0)
    index = scene.lose(N2)
    scene.hear(N3, refusals=(scene.refusal(N2, index, 0.0),))
    over = next_release_time(scene.at, scene.log.member(N2))
    assert over is not None
    scene.now = over - FAST.heartbeat / 2

    office.tick()

    assert office.machine.deadline() == over


def test_people_hear_of_changes_and_not_of_probes() -> None:
    """What moves, from where to where, and why."""
    start = Summary(
        verb=Verb.START, subject=VIP, target=N2, reasons=(Reason(text="n1 is lost"),)
    )
    idle = Summary(verb=Verb.START, subject="elsewhere", target=N3)
    transition = Transition(index=1, actions=(a_start(),), summary=(start, idle))

    assert list(summary_lines(transition)) == [f"start {VIP} n2: n1 is lost"]
