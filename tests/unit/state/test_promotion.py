"""Promotable clones in the log: the last check that not too many are promoted."""

from dataclasses import replace

import pytest

from clusterd.model.configuration import Configuration
from clusterd.model.names import ResourceName
from clusterd.model.resource import Clone, Release
from clusterd.model.result import ExitCode
from clusterd.state.activity import is_promoted
from clusterd.state.command import Clear, Configure, Evict
from clusterd.state.held_resources import held_resources
from clusterd.state.views.resources import resource_document
from tests.unit.state.log import N1, N2, N3, Log, a_primitive, admitted

DB = ResourceName("db")
DBS = Clone(name=ResourceName("dbs"), child=a_primitive(DB), promotable=True)


def promoted_on_n1(clone: Clone = DBS) -> Log:
    """Return three nodes with a copy each, the one on n1 promoted."""
    log = admitted(N1, N2, N3)
    log.put(Configure(text="", configuration=Configuration(resources=(clone,))))
    log.probe(DB)
    for number, node in enumerate((N1, N2, N3)):
        log.do(node, "start", f"db:{number}")
    log.do(N1, "promote", "db:0")
    return log


@pytest.fixture
def log() -> Log:
    """Three copies, one promoted."""
    return promoted_on_n1()


def test_a_second_promotion_is_dropped(log: Log) -> None:
    """Whatever a stale coordinator thinks."""
    assert not log.is_ordered(log.order(N2, "promote", "db:1"))


def test_after_a_demotion_another_may_be_promoted(log: Log) -> None:
    """The node itself said so."""
    log.do(N1, "demote", "db:0")

    assert log.is_ordered(log.order(N2, "promote", "db:1"))


def test_a_demotion_that_failed_proves_nothing(log: Log) -> None:
    """It may be promoted still; a stop decides."""
    log.answer(log.order(N1, "demote", "db:0"), ExitCode.GENERIC_ERROR)
    before = log.is_ordered(log.order(N2, "promote", "db:1"))

    log.do(N1, "stop", "db:0")

    assert not before
    assert log.is_ordered(log.order(N2, "promote", "db:1"))


def test_as_many_may_be_promoted_as_the_clone_allows() -> None:
    """Galera promotes all of its copies."""
    log = promoted_on_n1(replace(DBS, promoted_maximum=2))

    second = log.do(N2, "promote", "db:1")

    assert second.operation == "promote"
    assert is_promoted(log.history(N2, DB))
    assert not log.is_ordered(log.order(N3, "promote", "db:2"))


def test_a_lost_copy_may_be_promoted_until_its_class_is_cleared(log: Log) -> None:
    """Its guard ends it with the lease, and not before."""
    log.accepted(Evict(node=N1, session=1, reason="silent"))
    before = log.is_ordered(log.order(N2, "promote", "db:1"))

    log.accepted(Clear(node=N1, session=1, release=Release.PROCESS))

    assert not before
    assert log.is_ordered(log.order(N2, "promote", "db:1"))


def test_the_guard_has_to_end_a_copy_that_could_be_promoted(log: Log) -> None:
    """A plain clone stays where it is, a promotable one does not."""
    assert held_resources(log.state, N1) == {DB: Release.PROCESS}


def test_copies_start_side_by_side() -> None:
    """Only one is promoted, but each node has one."""
    log = promoted_on_n1()

    assert all(log.history(node, DB).last_start is not None for node in (N1, N2, N3))


def test_a_promotion_does_not_hide_how_it_was_started(log: Log) -> None:
    """Its parameters are those of the start."""
    history = log.history(N1, DB)

    assert history.last is not None
    assert history.last.operation == "promote"
    assert history.last_start is not None
    assert history.last_start.operation == "start"
    assert history.started is not None
    assert history.started.operation == "start"


def test_what_a_copy_answers_when_it_is_told_something_changes_nothing(
    log: Log,
) -> None:
    """Agents without the action exit 3."""
    before = log.history(N1, DB)

    log.answer(log.order(N1, "notify", "db:0"), ExitCode.UNIMPLEMENTED)

    assert log.history(N1, DB) == before
    assert log.state.status.fail_counts == ()


def test_people_see_the_roles(log: Log) -> None:
    """Which one is it? is the first question."""
    document = resource_document(DBS, log.state)

    roles = {each["nodes"][0]: each["role"] for each in document["members"]}
    assert roles == {"n1": "promoted", "n2": "unpromoted", "n3": "unpromoted"}
