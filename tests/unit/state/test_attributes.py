"""Attributes of nodes in the replicated state: how long they last, who is told."""

import pytest

from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.configuration import Configuration
from clusterd.model.membership import Proof
from clusterd.model.names import NodeName
from clusterd.state.attributes import attributes_of, expand_increment
from clusterd.state.command import (
    Admit,
    CleanUp,
    Configure,
    Evict,
    Release,
    RemoveMember,
    SetAttributes,
)
from clusterd.state.reply import Refusal
from tests.unit.state.log import N1, N2, N3, Log, admitted

TRANSIENT = AttributeKind.TRANSIENT
PERMANENT = AttributeKind.PERMANENT
NOBODY = NodeName("")


@pytest.fixture
def log() -> Log:
    """Three nodes online."""
    return admitted(N1, N2, N3)


def a_change(
    name: str,
    value: str | None,
    kind: AttributeKind = TRANSIENT,
    node: NodeName = N1,
) -> SetAttributes:
    """Return the command that sets one attribute."""
    change = AttributeChange(node=node, name=name, kind=kind, value=value)
    return SetAttributes(changes=(change,), author="eve", wall=5.0)


def both(log: Log) -> dict[str, str]:
    """Return what is set for n1."""
    return attributes_of(log.state.status, N1)


def test_what_is_set_is_known_with_its_author(log: Log) -> None:
    """Who reads it later asks who wanted that."""
    log.accepted(a_change("rack", "a4", PERMANENT))

    (known,) = log.state.status.attributes
    assert (known.value, known.author, known.since_wall) == ("a4", "eve", 5.0)


def test_setting_it_again_to_the_same_changes_nothing(log: Log) -> None:
    """Agents say the same at every monitor: nobody may plan anew for that."""
    log.accepted(a_change("pingd", "100"))
    before = log.state.status

    reply = log.accepted(a_change("pingd", "100"))

    assert reply.detail == 0
    assert log.state.status is before


def test_what_is_transient_ends_with_the_session(log: Log) -> None:
    """A promotion score says something of a running node."""
    log.accepted(a_change("rack", "a4", PERMANENT))
    log.accepted(a_change("master-db", "10"))

    log.accepted(Evict(node=N1, session=1, reason="silent"))

    assert both(log) == {"rack": "a4"}


def test_what_others_said_of_a_lost_node_ends_when_it_comes_back(log: Log) -> None:
    """A new session begins with nothing."""
    log.accepted(Evict(node=N1, session=1, reason="silent"))
    log.accepted(a_change("master-db", "10"))
    log.accepted(Release(node=N1, session=1, proof=Proof.LEASE))

    log.accepted(Admit(node=N1, boot="again"))

    assert both(log) == {}


def test_a_runner_that_began_anew_has_no_transient_attributes(log: Log) -> None:
    """The machine may have been booted: what it was worth is not known any more."""
    log.accepted(a_change("master-db", "10"))

    log.accepted(Admit(node=N1, boot="another"))

    assert both(log) == {}


def test_nothing_is_left_of_a_node_that_was_removed(log: Log) -> None:
    """Another machine may get its name."""
    log.accepted(a_change("rack", "a4", PERMANENT))
    log.accepted(Evict(node=N1, session=1, reason="silent"))
    log.accepted(Release(node=N1, session=1, proof=Proof.LEASE))

    log.accepted(RemoveMember(node=N1))

    assert log.state.status.attributes == ()


def test_a_deleted_transient_attribute_is_remembered_as_deleted(log: Log) -> None:
    """Agents tell it from one that never was: attrd_updater -Q exits 0 and not 78."""
    log.accepted(a_change("token", "1"))
    log.accepted(a_change("token", None))

    (known,) = log.state.status.attributes
    assert known.value is None
    assert both(log) == {}


def test_deleting_what_never_was_is_no_fault(log: Log) -> None:
    """Agents clean up without asking first."""
    assert log.accepted(a_change("never", None, PERMANENT)).detail == 0


def test_a_cleanup_keeps_attributes(log: Log) -> None:
    """Only failures are forgotten."""
    log.accepted(a_change("master-db", "10"))

    log.accepted(CleanUp())

    assert both(log) == {"master-db": "10"}


def test_the_same_name_may_be_permanent_and_transient(log: Log) -> None:
    """They live in different sections of a CIB."""
    log.accepted(a_change("rack", "a4", PERMANENT))
    log.accepted(a_change("rack", "b1"))

    assert attributes_of(log.state.status, N1, PERMANENT) == {"rack": "a4"}
    assert attributes_of(log.state.status, N1, TRANSIENT) == {"rack": "b1"}


def test_an_attribute_of_the_cluster_belongs_to_no_node(log: Log) -> None:
    """Agents of mysql keep the place in the binary log there."""
    log.accepted(a_change("db_REPL_INFO", "n1|3", AttributeKind.CLUSTER, NOBODY))

    assert attributes_of(log.state.status, NOBODY) == {"db_REPL_INFO": "n1|3"}


def test_needs_end_with_their_resource(log: Log) -> None:
    """Virtual machines come and go; nothing of them may pile up."""
    log.accepted(a_change("vm1/cpu", "4", AttributeKind.NEED, NOBODY))

    log.accepted(Configure(text="", configuration=Configuration()))

    assert attributes_of(log.state.status, NOBODY) == {}


def test_a_node_nobody_knows_has_no_attributes(log: Log) -> None:
    """A typo must not stay for ever."""
    reply = log.refused(a_change("rack", "a4", PERMANENT, NodeName("n9")))

    assert reply.why is Refusal.UNKNOWN_NODE


def test_scores_that_agents_set_are_no_history(log: Log) -> None:
    """They would push out what people look for."""
    before = len(log.state.history)
    change = AttributeChange(node=N1, name="master-db", kind=TRANSIENT, value="10")

    log.accepted(SetAttributes(changes=(change,), agent="db"))

    assert len(log.state.history) == before


def test_what_a_person_sets_is_history(log: Log) -> None:
    """It may explain what happens next."""
    log.accepted(a_change("rack", "a4", PERMANENT, N2))

    told = log.state.history[-1]
    assert (told.kind, told.node, told.author) == ("attribute", N2, "eve")
    assert told.text == "permanent attribute rack of n2 set to a4"


@pytest.mark.parametrize(
    ("old", "value", "new"),
    [
        (None, "value++", "1"),
        ("4", "value++", "5"),
        ("4", "value--", "3"),
        ("4", "value+=10", "14"),
        ("4", "value-=10", "-6"),
        ("INFINITY", "value++", "1000000"),
        ("word", "value+=2", "2"),
        ("4", "value", "value"),
    ],
)
def test_values_can_be_counted(old: str | None, value: str, new: str) -> None:
    """Two agents that count at once must not lose a step: the log does it."""
    assert expand_increment(old, value) == new
