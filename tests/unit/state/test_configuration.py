"""Applying configuration changes, holds and moves."""

from dataclasses import replace

import pytest

from clusterd.model.names import NodeName, ResourceName
from clusterd.model.result import ExitCode
from clusterd.model.status import Hold, HoldKind, Move
from clusterd.state.command import ClearHold, Configure, EndMove, SetHold, StartMove
from clusterd.state.configuration import VERSIONS_KEPT
from clusterd.state.reply import Refusal
from tests.unit.state.log import CONFIGURATION, N1, N2, VIP, Log, admitted


@pytest.fixture
def log() -> Log:
    """Two nodes online; the address on n1; configuration 1."""
    log = admitted(N1, N2)
    log.probe()
    log.do(N1, "start", VIP)
    return log


def configure(base: int | None = None) -> Configure:
    """Return a change based on a version."""
    return Configure(text="t", configuration=CONFIGURATION, base=base, author="a")


def hold(
    kind: HoldKind = HoldKind.STANDBY,
    node: NodeName | None = N1,
    resource: ResourceName | None = None,
    author: str = "",
) -> SetHold:
    """Return a hold."""
    return SetHold(hold=Hold(kind=kind, node=node, resource=resource, author=author))


def move(node: NodeName | None = N2, source: NodeName | None = None) -> StartMove:
    """Return a move of the address."""
    return StartMove(move=Move(resource=VIP, node=node, source=source))


def test_second_change_of_the_same_version_is_refused(log: Log) -> None:
    first = log.accepted(configure(base=1))

    reply = log.refused(configure(base=1))

    assert first.detail == 2
    assert reply.why is Refusal.CONFLICT
    assert reply.text == "the configuration is now v2, but your change is based on v1"


def test_only_the_newest_versions_are_kept(log: Log) -> None:
    for _ in range(VERSIONS_KEPT + 5):
        log.accepted(configure())

    numbers = [each.version for each in log.state.versions]
    assert numbers == list(range(7, VERSIONS_KEPT + 7))


def test_hold_replaces_one_with_the_same_kind_and_target(log: Log) -> None:
    log.accepted(hold(author="ann"))
    log.accepted(hold(author="bob"))

    assert [each.author for each in log.state.status.holds] == ["bob"]


def test_hold_on_an_unknown_target_is_refused(log: Log) -> None:
    node = log.refused(hold(node=NodeName("n9")))
    resource = log.refused(hold(kind=HoldKind.BAN, resource=ResourceName("vpi")))

    assert (node.why, resource.why) == (
        Refusal.UNKNOWN_NODE,
        Refusal.UNKNOWN_RESOURCE,
    )


def test_clearing_a_node_hold_keeps_the_cluster_hold(log: Log) -> None:
    log.accepted(hold())
    log.accepted(hold(kind=HoldKind.MAINTENANCE, node=None))

    reply = log.accepted(ClearHold(node=N1))

    assert reply.detail == 1
    assert [each.kind for each in log.state.status.holds] == [HoldKind.MAINTENANCE]


def test_history_names_the_target_of_a_hold(log: Log) -> None:
    log.accepted(hold())
    log.accepted(hold(kind=HoldKind.MAINTENANCE, node=None))

    texts = [each.text for each in log.state.history[-2:]]

    assert texts == ["standby n1", "maintenance of the whole cluster"]


def test_clearing_one_kind_keeps_the_others(log: Log) -> None:
    log.accepted(hold())
    log.accepted(hold(kind=HoldKind.BAN, resource=VIP))

    log.accepted(ClearHold(kind=HoldKind.STANDBY, node=N1))

    assert [each.kind for each in log.state.status.holds] == [HoldKind.BAN]


def test_clearing_no_hold_is_accepted(log: Log) -> None:
    assert log.accepted(ClearHold(node=N1)).detail == 0


def test_move_ends_when_the_resource_arrives(log: Log) -> None:
    log.accepted(move())
    log.do(N1, "stop", VIP)
    under_way = log.state.status.moves

    log.do(N2, "start", VIP)

    assert len(under_way) == 1
    assert log.state.status.moves == ()


def test_move_ends_when_the_start_on_the_target_fails(log: Log) -> None:
    log.accepted(move())
    log.do(N1, "stop", VIP)

    log.answer(log.order(N2, "start", VIP), ExitCode.GENERIC_ERROR)

    assert log.state.status.moves == ()


def test_move_away_continues_while_active_on_the_source(log: Log) -> None:
    log.accepted(move(node=None, source=N1))

    log.answer(log.order(N1, "monitor", VIP), ExitCode.SUCCESS)

    assert len(log.state.status.moves) == 1


def test_new_move_replaces_the_old_one(log: Log) -> None:
    log.accepted(move(node=N2))
    log.accepted(move(node=N1))

    assert [each.node for each in log.state.status.moves] == [N1]


def test_only_a_top_level_resource_can_move(log: Log) -> None:
    unknown = StartMove(move=Move(resource=ResourceName("x"), node=N2, source=None))

    assert log.refused(unknown).why is Refusal.UNKNOWN_RESOURCE


def test_move_can_be_abandoned(log: Log) -> None:
    log.accepted(move())

    log.accepted(EndMove(resource=VIP, cause="banned"))

    assert log.state.status.moves == ()
    assert log.state.history[-1].cause == "banned"


def test_configuration_renames_the_cluster_only_if_it_sets_a_name(log: Log) -> None:
    founded = log.state.cluster

    log.accepted(configure())
    unnamed = log.state.cluster
    named = replace(CONFIGURATION, cluster_name="prod")
    log.accepted(Configure(text="t", configuration=named))

    assert (unnamed, log.state.cluster) == (founded, "prod")
