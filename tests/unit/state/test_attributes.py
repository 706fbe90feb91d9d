"""Node attributes in the replicated state: lifetimes and history entries."""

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
    """Return the attributes of n1."""
    return attributes_of(log.state.status, N1)


def test_attribute_is_stored_with_its_author(log: Log) -> None:
    log.accepted(a_change("rack", "a4", PERMANENT))

    (known,) = log.state.status.attributes
    assert (known.value, known.author, known.since_wall) == ("a4", "eve", 5.0)


def test_setting_the_same_value_changes_nothing(log: Log) -> None:
    log.accepted(a_change("pingd", "100"))
    before = log.state.status

    reply = log.accepted(a_change("pingd", "100"))

    assert reply.detail == 0
    assert log.state.status is before


def test_transient_attribute_ends_with_the_session(log: Log) -> None:
    log.accepted(a_change("rack", "a4", PERMANENT))
    log.accepted(a_change("master-db", "10"))

    log.accepted(Evict(node=N1, session=1, reason="silent"))

    assert both(log) == {"rack": "a4"}


def test_transient_attribute_of_a_lost_node_ends_on_readmission(log: Log) -> None:
    log.accepted(Evict(node=N1, session=1, reason="silent"))
    log.accepted(a_change("master-db", "10"))
    log.accepted(Release(node=N1, session=1, proof=Proof.LEASE))

    log.accepted(Admit(node=N1, boot="again"))

    assert both(log) == {}


def test_runner_restart_drops_transient_attributes(log: Log) -> None:
    log.accepted(a_change("master-db", "10"))

    log.accepted(Admit(node=N1, boot="another"))

    assert both(log) == {}


def test_removing_a_node_drops_all_its_attributes(log: Log) -> None:
    log.accepted(a_change("rack", "a4", PERMANENT))
    log.accepted(Evict(node=N1, session=1, reason="silent"))
    log.accepted(Release(node=N1, session=1, proof=Proof.LEASE))

    log.accepted(RemoveMember(node=N1))

    assert log.state.status.attributes == ()


def test_deleted_transient_attribute_is_kept_as_deleted(log: Log) -> None:
    """`attrd_updater -Q` exits 0 for it, and 78 for one that was never set."""
    log.accepted(a_change("token", "1"))
    log.accepted(a_change("token", None))

    (known,) = log.state.status.attributes
    assert known.value is None
    assert both(log) == {}


def test_deleting_an_unset_attribute_is_accepted(log: Log) -> None:
    assert log.accepted(a_change("never", None, PERMANENT)).detail == 0


def test_cleanup_keeps_attributes(log: Log) -> None:
    log.accepted(a_change("master-db", "10"))

    log.accepted(CleanUp())

    assert both(log) == {"master-db": "10"}


def test_name_can_be_both_permanent_and_transient(log: Log) -> None:
    log.accepted(a_change("rack", "a4", PERMANENT))
    log.accepted(a_change("rack", "b1"))

    assert attributes_of(log.state.status, N1, PERMANENT) == {"rack": "a4"}
    assert attributes_of(log.state.status, N1, TRANSIENT) == {"rack": "b1"}


def test_cluster_attribute_has_no_node(log: Log) -> None:
    log.accepted(a_change("db_REPL_INFO", "n1|3", AttributeKind.CLUSTER, NOBODY))

    assert attributes_of(log.state.status, NOBODY) == {"db_REPL_INFO": "n1|3"}


def test_resource_utilization_is_dropped_with_its_resource(log: Log) -> None:
    log.accepted(a_change("vm1/cpu", "4", AttributeKind.NEED, NOBODY))

    log.accepted(Configure(text="", configuration=Configuration()))

    assert attributes_of(log.state.status, NOBODY) == {}


def test_attribute_of_an_unknown_node_is_refused(log: Log) -> None:
    reply = log.refused(a_change("rack", "a4", PERMANENT, NodeName("n9")))

    assert reply.why is Refusal.UNKNOWN_NODE


def test_transient_attribute_from_an_agent_adds_no_history(log: Log) -> None:
    before = len(log.state.history)
    change = AttributeChange(node=N1, name="master-db", kind=TRANSIENT, value="10")

    log.accepted(SetAttributes(changes=(change,), agent="db"))

    assert len(log.state.history) == before


def test_attribute_from_a_user_adds_history(log: Log) -> None:
    log.accepted(a_change("rack", "a4", PERMANENT, N2))

    event = log.state.history[-1]
    assert (event.kind, event.node, event.author) == ("attribute", N2, "eve")
    assert event.text == "permanent attribute rack of n2 set to a4"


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
def test_increments_are_applied_in_the_log(
    old: str | None, value: str, new: str
) -> None:
    assert expand_increment(old, value) == new
