"""Planning remote members in batches beside the main plan."""

from pathlib import Path

import pytest

from clusterd.coordinator.effects import Plan
from clusterd.coordinator.remote_scheduling import BATCH_SIZE
from clusterd.host.storage.transition_store import TransitionStore, transition_digest
from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.names import ResourceName
from clusterd.model.result import ExitCode
from clusterd.model.status import Hold, HoldKind, Operation
from clusterd.policy.plan import plan
from clusterd.state.command import Restart, SetAttributes, SetHold
from tests.unit.coordinator.site import C1, C2, C3, NEW, TEXT, Site, settled
from tests.unit.state.log import N1, N2

AFTER_DB = TEXT.replace("{first: switches,", "{first: db,")


def remotes_in(request: Plan) -> list[str]:
    return [each.name for each in request.state.members if each.is_remote]


def test_many_members_start_in_bounded_batches_with_distinct_instances() -> None:
    site = Site(TEXT, 2 * BATCH_SIZE + 1)
    site.admit(*site.remotes)
    assert site.settle().places("nova") == set(site.remotes)
    assert max(len(remotes_in(each)) for each in site.requests) == BATCH_SIZE
    starts = [
        e for e in site.executed if e.operation == "start" and "nova" in e.instance
    ]
    assert len({each.instance for each in starts}) == len(starts) == len(site.remotes)
    assert {each.meta["clone_max"] for each in starts} == {str(3 + len(site.remotes))}
    assert site.machine.is_settled


def test_failover_is_planned_first_and_without_remote_members() -> None:
    site = settled()
    site.lose(N2)
    site.lose(C1, C2)
    site.release()
    assert "start vip" in site.settle().changes()[0]
    assert remotes_in(site.requests[0]) == []
    assert {name for each in site.requests for name in remotes_in(each)} <= {C1, C2}


def test_failure_on_a_remote_plans_only_that_member() -> None:
    site = settled()
    site.report(C2, "ovs", ExitCode.NOT_RUNNING)
    steps = ["stop nova c2", "stop ovs c2", "start ovs c2", "start nova c2"]
    assert site.settle().changes() == steps
    assert {tuple(remotes_in(each)) for each in site.requests} == {(C2,)}


def test_stalled_member_delays_no_other() -> None:
    site = Site(TEXT, 3)
    site.stalled.add(C1)
    site.admit(*site.remotes)
    assert site.settle().places("nova") == {C2, C3}


def test_unchanged_attribute_causes_no_plan() -> None:
    site = settled()
    kind = AttributeKind.TRANSIENT
    ping = SetAttributes(
        changes=(AttributeChange(node=C1, name="site-name", kind=kind, value="1"),)
    )
    site.commit(ping)
    assert len(site.settle().requests) == 1
    site.commit(ping)
    assert len(site.settle().requests) == 1


def test_standby_of_a_remote_expires() -> None:
    site = settled()
    until = site.context.wall + 10
    site.commit(SetHold(hold=Hold(kind=HoldKind.STANDBY, node=C1, until_wall=until)))
    assert C1 not in site.settle().places("nova")
    assert C1 in site.settle(12).places("nova")


def test_restart_on_one_node_touches_no_other() -> None:
    site = settled()
    site.commit(Restart(resource=ResourceName("computes"), node=C3))
    assert site.settle().changes() == ["stop nova c3", "start nova c3"]


def test_restart_of_a_required_resource_waits_for_all_batches() -> None:
    site = settled(AFTER_DB, BATCH_SIZE + 2)
    site.commit(Restart(resource=ResourceName("db")))
    steps = [each.rpartition(" ")[0] for each in site.settle().changes()]
    count = len(site.remotes)
    assert steps == [
        *["stop nova"] * count,
        "stop db",
        "start db",
        *["start nova"] * count,
    ]


def test_pending_stop_on_a_remote_holds_the_stop_of_a_required_resource() -> None:
    site = settled(AFTER_DB)
    site.stalled.add(C2)
    site.commit(Restart(resource=ResourceName("db")))
    assert site.settle().places("nova") == {C2}
    assert "stop db n1" not in site.changes()
    site.stalled.clear()
    assert site.settle().changes()[:3] == ["stop nova c2", "stop db n1", "start db n1"]


def test_optional_order_holds_starts_but_not_the_failover() -> None:
    text = TEXT + "    - {first: vip, then: computes, kind: optional}\n"
    site = Site(text, 2)
    site.stalled.add(N2)
    site.admit(*site.remotes)
    assert site.settle().places("nova") == set()
    site.stalled = {C1, C2}
    site.settle().lose(N2)
    site.release()
    assert site.settle().places("vip")
    site.stalled = set()
    assert site.settle().places("nova") == {C1, C2}


@pytest.mark.variation
def test_parameter_change_rolls_one_member_at_a_time_across_coordinators() -> None:
    site = settled(remotes=6)
    site.configure(NEW)
    while len(site.executed) < 10:
        assert site.step()
    (rollout,) = site.log.state.status.rollouts
    assert len(rollout.outdated) <= 3
    assert rollout.unlisted > 0
    site.take_over()
    site.settle()
    steps = [(each.operation, each.node) for each in site.executed]
    nodes = [node for _, node in steps[::3]]
    assert steps == [(task, e) for e in nodes for task in ("stop", "start", "monitor")]
    assert sorted(nodes) == sorted(site.remotes)
    assert not site.log.state.status.rollouts


@pytest.mark.variation
def test_failed_update_halts_the_rollout_for_all_members() -> None:
    def fault(operation: Operation) -> ExitCode | None:
        is_new = operation.operation == "start" and operation.params["key"] == "new"
        return ExitCode.GENERIC_ERROR if is_new else None

    site = settled(remotes=6)
    site.fault = fault
    site.configure(NEW)
    assert len(site.settle().places("nova")) == 5
    site.take_over()
    assert len(site.settle().places("nova")) == 5
    assert site.log.state.status.rollouts[0].is_halted


@pytest.mark.long
def test_later_failure_of_an_updated_member_halts_the_rollout() -> None:
    site = settled(remotes=6)
    site.configure(NEW)
    while len(site.executed) < 12:
        assert site.step()
    site.report(site.executed[0].node, "nova", ExitCode.NOT_RUNNING)
    assert site.settle().log.state.status.rollouts[0].is_halted


@pytest.mark.long
def test_member_in_maintenance_does_not_hold_up_the_rollout() -> None:
    site = settled(remotes=5)
    for node in (C1, C2, C3):
        site.commit(SetHold(hold=Hold(kind=HoldKind.MAINTENANCE, node=node)))
    site.settle().configure(NEW)
    assert {each.split()[-1] for each in site.settle().changes()} == {"c4", "c5"}


def test_timed_out_instances_restart_one_at_a_time() -> None:
    site = settled()
    site.lose(N2)
    site.release()
    site.settle().changes()
    for node in (C1, C2, C3):
        site.time_out(node, "nova")
    steps = [f"{task} nova {e}" for e in (C1, C2, C3) for task in ("stop", "start")]
    assert site.settle().changes() == steps


def test_singleton_on_a_remote_puts_only_that_member_into_the_main_plan() -> None:
    text = TEXT.replace("n3: {}", "n3: {}, c1: {kind: remote}")
    site = settled(text.replace("vip, prefers: n2", "vip, prefers: c1"))
    assert site.places("vip") == {C1}
    site.lose(C1)
    assert not site.settle().places("vip")
    site.release()
    assert site.settle().places("vip") <= {N1, N2, "n3"}
    assert {tuple(remotes_in(each)) for each in site.requests} == {(C1,)}


def test_batch_limit_bounds_the_operations_in_flight_on_remotes() -> None:
    site = Site("cluster: {properties: {batch-limit: 3}}" + TEXT, 5)
    site.stalled.update(site.remotes)
    site.admit(*site.remotes)
    histories = site.settle().log.state.status.history.values()
    assert sum(len(each.pending) for each in histories) == 3


def test_withheld_results_do_not_use_up_the_batch_limit() -> None:
    site = Site("cluster: {properties: {batch-limit: 2}}" + TEXT, 2)
    site.stalled.add(C1)
    site.admit(*site.remotes)
    assert site.settle().places("nova") == set()
    assert site.settle(60).places("nova") == {C2}


def test_saved_input_of_a_batch_replays_exactly(tmp_path: Path) -> None:
    site = settled()
    site.time_out(C1, "nova")
    site.time_out(C2, "nova")
    request, store = site.settle().requests[0], TransitionStore(tmp_path)
    store.save(request.transition, request.state, plan(request.state))
    saved = store.load(request.transition)
    assert saved.state == request.state
    assert transition_digest(plan(saved.state)) == saved.header.digest
