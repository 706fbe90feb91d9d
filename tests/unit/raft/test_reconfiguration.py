"""Configuration changes; more cases are in `tests/golden/raft`."""

import pytest

from clusterd.raft import reconfiguration
from clusterd.raft.conf_change import Change, ChangeKind, ConfChange, Transition
from clusterd.raft.entry import ConfState
from clusterd.raft.progress import Inflights, Progress
from clusterd.raft.reconfiguration import InvalidConfChangeError, TrackerConfig


def new_progress(is_learner: bool) -> Progress:  # noqa: FBT001  # A ProgressFactory.
    """Return the progress of a new member."""
    return Progress(next=1, inflights=Inflights(1), is_learner=is_learner)


def config_of(state: ConfState) -> TrackerConfig:
    """Return the configuration restored from a snapshot's `ConfState`."""
    return reconfiguration.restore(state, new_progress)


def add(node: int) -> Change:
    """Make a voter."""
    return Change(kind=ChangeKind.ADD_NODE, node=node)


def demote(node: int) -> Change:
    """Make a learner."""
    return Change(kind=ChangeKind.ADD_LEARNER, node=node)


def remove(node: int) -> Change:
    """Remove a member."""
    return Change(kind=ChangeKind.REMOVE_NODE, node=node)


def test_demoted_voter_becomes_learner_after_the_joint_configuration() -> None:
    before = config_of(ConfState(voters=(1, 2)))
    wanted = ConfChange(changes=(demote(1), add(3)))

    joint = reconfiguration.change(before, wanted, new_progress)
    after = reconfiguration.change(joint, ConfChange(), new_progress)

    assert joint.conf_state == ConfState(
        voters=(2, 3), voters_outgoing=(1, 2), learners_next=(1,), auto_leave=True
    )
    assert not joint.progress[1].is_learner
    assert after.conf_state == ConfState(voters=(2, 3), learners=(1,))
    assert after.progress[1].is_learner


def test_removed_voter_is_tracked_until_the_joint_configuration_ends() -> None:
    before = config_of(ConfState(voters=(1, 2)))
    wanted = ConfChange(changes=(remove(1),), transition=Transition.JOINT_EXPLICIT)

    joint = reconfiguration.change(before, wanted, new_progress)
    after = reconfiguration.change(joint, ConfChange(), new_progress)

    assert 1 in joint.progress
    assert not joint.conf_state.auto_leave
    assert 1 not in after.progress


@pytest.mark.parametrize(
    ("state", "wanted", "why"),
    [
        pytest.param(
            ConfState(voters=(1,)),
            ConfChange(changes=(remove(1),)),
            "removed all voters",
            id="nobody would be left",
        ),
        pytest.param(
            ConfState(voters=(1, 2), voters_outgoing=(1,)),
            ConfChange(changes=(add(3),)),
            "in joint config",
            id="still joint",
        ),
        pytest.param(
            ConfState(voters=(1, 2), voters_outgoing=(1,)),
            ConfChange(changes=(add(3), add(4))),
            "already joint",
            id="no third side",
        ),
        pytest.param(
            ConfState(voters=(1,)), ConfChange(), "non-joint", id="nothing to end"
        ),
        pytest.param(
            ConfState(),
            ConfChange(changes=(add(3), add(4))),
            "zero-voter",
            id="nobody to agree",
        ),
    ],
)
def test_invalid_change_is_refused(
    state: ConfState, wanted: ConfChange, why: str
) -> None:
    with pytest.raises(InvalidConfChangeError, match=why):
        reconfiguration.change(config_of(state), wanted, new_progress)


def test_refused_change_modifies_nothing() -> None:
    before = config_of(ConfState(voters=(1, 2), learners=(3,)))
    wanted = ConfChange(changes=(add(3), remove(1), remove(2), demote(3)))

    with pytest.raises(InvalidConfChangeError):
        reconfiguration.change(before, wanted, new_progress)

    assert before.progress[3].is_learner
    assert set(before.progress) == {1, 2, 3}


def test_change_of_node_zero_has_no_effect() -> None:
    before = config_of(ConfState(voters=(1,)))

    after = reconfiguration.simple(before, (add(0),), new_progress)

    assert after.conf_state == before.conf_state
