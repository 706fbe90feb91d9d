"""Who may change a replication record, and which promotions it allows."""

from dataclasses import replace

import pytest

from clusterd.model.agent import AgentName
from clusterd.model.configuration import Configuration
from clusterd.model.data_loss import data_refusals
from clusterd.model.replication import ReplicationRecord
from clusterd.model.result import ExitCode
from clusterd.model.status import Move
from clusterd.state.command import Configure, Evict, ReportReplication, StartMove
from clusterd.state.formats import FORMAT
from clusterd.state.reply import Refusal
from tests.unit.state.log import DBS, N1, N2, N3, promoted_on_n1

BLANK = ReplicationRecord(
    clone="dbs", agent=str(DBS.child.agent), revision=0, primary=N1
)


def stored(log):
    return log.state.status.replication_of("dbs")


def report(log, node, **fields):
    old = stored(log) or BLANK
    record = replace(old, **{"revision": old.revision + 1, **fields})
    return ReportReplication(node=node, record=record, wall=0.0)


def recorded(*synchronous, copies=1):
    log = promoted_on_n1()
    log.state = replace(log.state, format=FORMAT)
    log.accepted(report(log, N1, synchronous=synchronous, copies=copies))
    return log


def promoting_n2():
    log = recorded(N2, N3)
    log.do(N1, "demote", "db:0")
    return log, log.order(N2, "promote", "db:1")


def promotable(log, without=()):
    nodes = {N1, N2, N3}.difference(without)
    return nodes - data_refusals(log.state, DBS, nodes, without=without).keys()


@pytest.mark.parametrize("revision", [0, 1, 3])
def test_only_the_next_revision_is_accepted(revision):
    log = recorded(N2)

    assert log.refused(report(log, N1, revision=revision)).why is Refusal.CONFLICT


@pytest.mark.parametrize(
    ("node", "fields"),
    [
        (N2, {"data": "x"}),
        (N2, {"primary": N2}),
        (N1, {"primary": N2}),
        (N1, {"agent": "ocf:test:Other"}),
        ("stranger", {"primary": "stranger"}),
    ],
)
def test_report_by_or_for_another_node_or_agent_is_refused(node, fields):
    for log in (promoted_on_n1(), recorded(N3)):
        log.refused(report(log, node, **fields))


def test_evicted_primary_cannot_drop_its_replicas():
    log = recorded(N2)
    log.accepted(Evict(node=N1, session=1, reason="silent"))

    log.refused(report(log, N1, synchronous=()))
    assert stored(log).synchronous == (N2,)


def test_primary_reports_until_its_demotion_ends():
    log = recorded(N2, N3)
    demotion = log.order(N1, "demote", "db:0")
    log.accepted(report(log, N1, copies=2))

    log.answer(demotion)

    log.refused(report(log, N1, copies=1))


def test_promotion_changes_only_data_until_it_claims_the_record():
    log, _ = promoting_n2()

    log.accepted(report(log, N2, data="timeline 2"))
    log.refused(report(log, N2, synchronous=(N2,)))
    log.accepted(report(log, N2, primary=N2, synchronous=()))


def test_claim_after_a_failed_promotion_is_refused():
    log, promotion = promoting_n2()
    log.answer(promotion, ExitCode.GENERIC_ERROR)

    log.refused(report(log, N2, primary=N2, synchronous=()))


@pytest.mark.parametrize(
    ("resource", "is_kept"),
    [
        (replace(DBS, child=replace(DBS.child, params={"a": "b"})), True),
        (replace(DBS, child=replace(DBS.child, agent=AgentName.parse("a:B"))), False),
        (replace(DBS, promoted_maximum=2), False),
        (DBS.child, False),
    ],
)
def test_record_ends_with_its_clone_or_agent(resource, is_kept):
    log = recorded(N2)

    log.accepted(Configure(text="", configuration=Configuration(resources=(resource,))))

    assert (stored(log) is not None) == is_kept


@pytest.mark.parametrize(
    ("synchronous", "copies", "without", "expected"),
    [
        ((), 1, (), {N1}),
        ((), 1, (N1,), set()),
        ((N2,), 1, (N1,), {N2}),
        ((N2,), 1, (N1, N3), {N2}),
        ((N2, N3), 1, (N1,), {N2, N3}),
        ((N2, N3), 1, (N1, N3), set()),
        ((N2, N3), 1, (N3,), {N1}),
        ((N2, N3), 1, (N2, N3), {N1}),
        ((N2, N3), 2, (N1, N3), {N2}),
    ],
)
def test_promotion_needs_the_primary_or_enough_recorded_replicas(
    synchronous, copies, without, expected
):
    assert promotable(recorded(*synchronous, copies=copies), without) == expected


def test_log_rejects_an_unrecorded_replica_unless_an_operator_forces_it():
    log = recorded()
    log.do(N1, "demote", "db:0")
    assert not log.is_ordered(log.order(N2, "promote", "db:1"))

    log.accepted(
        StartMove(
            move=Move(resource="dbs", node=N2, source=None, accepts_outdated=True)
        )
    )

    assert log.is_ordered(log.order(N2, "promote", "db:1"))


@pytest.mark.parametrize("code", [ExitCode.PROMOTED, ExitCode.PROMOTED_FAILED])
def test_recorded_primary_stays_promotable_after_a_probe_finds_another(code):
    log = recorded()
    log.do(N1, "demote", "db:0")
    log.do(N1, "stop", "db:0")

    log.answer(log.order(N2, "monitor", "db:1", expected=7), code)
    log.do(N2, "stop", "db:1")
    log.do(N1, "start", "db:0")

    assert promotable(log) == {N1}


@pytest.mark.parametrize(("connected", "expected"), [((N1,), {N1}), ((), set())])
def test_former_primary_is_promotable_once_it_is_a_connected_synchronous_replica(
    connected, expected
):
    log, promotion = promoting_n2()
    log.accepted(report(log, N2, primary=N2, synchronous=(N1,), connected=connected))
    log.do(N1, "stop", "db:0")
    start = log.order(N1, "start", "db:0")
    log.answer(promotion)

    log.accepted(Evict(node=N2, session=1, reason="silent"))
    log.answer(start)

    assert promotable(log, without=(N2,)) == expected


def test_any_member_can_only_add_outdated_servers():
    log = recorded(N2, N3)

    log.refused(report(log, N2, outdated=(N2,), data="x"))
    log.refused(report(log, N2, outdated=(N1, N2)))
    log.accepted(report(log, N2, outdated=(N2,)))

    log.refused(report(log, N2, outdated=()))
    log.accepted(report(log, N1, outdated=(), synchronous=()))


def test_outdated_servers_need_format_6():
    log = recorded(N2)
    log.state = replace(log.state, format=5)

    log.refused(report(log, N1, outdated=(N2,)))


@pytest.mark.parametrize(
    ("outdated", "copies", "without", "expected"),
    [
        ((N1,), 1, (), {N2, N3}),
        ((N2,), 1, (N1,), set()),
        ((N2,), 2, (N1,), {N3}),
        ((N1, N2, N3), 2, (), set()),
    ],
)
def test_outdated_server_counts_as_missing(outdated, copies, without, expected):
    log = recorded(N2, N3, copies=copies)
    log.do(N1, "demote", "db:0")
    log.accepted(report(log, N2, outdated=outdated))

    assert promotable(log, without) == expected

    move = Move(resource="dbs", node=outdated[0], source=None, accepts_outdated=True)
    log.accepted(StartMove(move=move))
    assert outdated[0] in promotable(log, without)
