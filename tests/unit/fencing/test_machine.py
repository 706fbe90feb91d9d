"""The `Fencer` against fake power switches."""

from dataclasses import replace
from itertools import pairwise

import pytest

from clusterd.fencing.agent_result import Answer
from clusterd.fencing.device import Delay, HostCheck
from clusterd.fencing.inputs import Adopt, AgentFinished, Configure, Confirm, Withdraw
from clusterd.fencing.request import Origin
from clusterd.fencing.settings import Settings
from clusterd.model.fencing import FenceAction, Fencing, FencingState
from tests.unit.fencing.site import (
    DONE,
    MUTE,
    OFF,
    REFUSED,
    Site,
    level,
    node,
    request,
    switch,
)


def test_reboot_is_reported_after_off_and_status() -> None:
    site = Site((switch("ipmi"),))

    site.submit()
    site.run()

    assert site.call_names() == ["ipmi off", "ipmi status"]
    assert site.finished[0].requests == ("r1",)
    assert site.result().delegate == "node2 with ipmi"


@pytest.mark.parametrize("action", [FenceAction.OFF, FenceAction.REBOOT])
def test_fencing_fails_if_status_reports_on(action: FenceAction) -> None:
    site = Site((switch("liar"),))
    site.script("liar", FenceAction.STATUS, DONE, DONE)

    site.submit(request(action=action))
    site.run()

    assert not site.succeeded()
    assert "reports `on`" in site.result().detail


def test_status_is_retried_before_off_fails() -> None:
    site = Site((switch("slow"),))
    site.script("slow", FenceAction.STATUS, DONE, OFF)

    site.submit(request(action=FenceAction.OFF))
    site.run()

    assert site.succeeded()
    assert site.call_names() == ["slow off", "slow status", "slow status"]


def test_off_fails_if_status_fails() -> None:
    site = Site((switch("mute"),))
    site.script("mute", FenceAction.STATUS, REFUSED, REFUSED)

    site.submit(request(action=FenceAction.OFF))
    site.run()

    assert not site.succeeded()
    assert (
        "the fence agent reported success for `off`, but `status` did not confirm that"
        " the node is off"
    ) in site.result().detail


def test_no_retry_with_little_time_left() -> None:
    limits = {FenceAction.REBOOT: 10.0}
    soon = Site((switch("ipmi", timeouts=limits),), seconds=5.0)
    late = Site((switch("ipmi", timeouts=limits),), seconds=6.5)
    for site in (soon, late):
        site.script("ipmi", FenceAction.OFF, REFUSED, REFUSED)
        site.submit()
        site.run()

    assert [each.timeout for each in soon.calls] == [10.0, 4.0]
    assert len(late.calls) == 1


def test_reachable_target_does_not_run_the_agent() -> None:
    site = Site((switch("ipmi"),), alive=(1, 2, 3))
    site.script("ipmi", FenceAction.OFF, REFUSED)

    site.submit()
    site.run()

    assert [each.node for each in site.calls] == [node(2), node(3), node(2)]


def test_off_is_trusted_without_status_support() -> None:
    site = Site((switch("mute", actions=("off", "on")),))

    site.submit(request(action=FenceAction.OFF))
    site.run()

    assert site.call_names() == ["mute off"]
    assert site.succeeded()


def test_agent_without_reboot_only_switches_off() -> None:
    site = Site((switch("scsi", actions=("on", "off", "status")),))

    site.submit()
    site.run()

    assert site.call_names() == ["scsi off", "scsi status"]
    assert site.succeeded()


def _power_on(site: Site, *fenced_by: str) -> None:
    site.submit(replace(request("r2", action=FenceAction.ON), fenced_by=fenced_by))
    site.run()


def test_two_supplies_are_both_off_before_either_is_on() -> None:
    site = Site((switch("a"), switch("b")), (level(1, "a", "b"),))

    site.submit()
    site.run()
    assert site.succeeded()
    _power_on(site, "a", "b")

    offs = ["a off", "a status", "b off", "b status"]
    assert site.call_names() == [*offs, "a on", "b on"]


def test_failed_power_on_of_one_supply_does_not_skip_the_other() -> None:
    site = Site((switch("a"), switch("b")), (level(1, "a", "b"),))
    site.script("a", FenceAction.ON, REFUSED, REFUSED)

    _power_on(site, "a", "b")

    assert site.call_names() == ["a on", "a on", "b on"]
    assert "a: on from node3 failed" in site.result().detail


@pytest.mark.parametrize(
    ("fenced_by", "expected"),
    [(("a",), "a"), (("b",), "ba"), (("off",), ""), ((), "ba")],
)
def test_power_on_covers_the_levels_that_were_tried(fenced_by, expected) -> None:
    stays_off = switch("off", action_overrides={FenceAction.REBOOT: "off"})
    levels = (level(1, "a"), level(2, "b"), level(3, "off"))
    site = Site((switch("a"), switch("b"), stays_off), levels)

    _power_on(site, *fenced_by)

    assert site.call_names() == [f"{each} on" for each in expected]


def test_power_on_ignores_the_failure_of_a_level_that_did_not_fence() -> None:
    site = Site((switch("a"), switch("b")), (level(1, "a"), level(2, "b")))
    site.script("a", FenceAction.ON, MUTE)

    _power_on(site, "b")

    assert site.succeeded()


def test_power_on_does_not_unfence() -> None:
    devices = (switch("a"), switch("disk", unfences=True))
    site = Site(devices, (level(1, "disk", "a"),))

    _power_on(site, "disk", "a")

    assert site.call_names() == ["a on"]


def test_auxiliary_device_fences_only_beside_another() -> None:
    devices = (switch("ping", actions=("off",), is_auxiliary=True), switch("ipmi"))
    alone = Site(devices[:1])
    beside = Site(devices, (level(1, "ping"), level(2, "ping", "ipmi")))
    for site in (alone, beside):
        site.submit()
        site.run()

    assert not alone.succeeded()
    assert beside.call_names() == ["ping off", "ipmi off", "ipmi status"]


def test_level_fails_if_one_device_fails() -> None:
    site = Site((switch("a"), switch("b")), (level(1, "a", "b"),))
    site.script("b", FenceAction.OFF, REFUSED, REFUSED)

    site.submit()
    site.run()

    assert not site.succeeded()
    assert "level 1: b: off from node3 failed: exit code 1: refused" in (
        site.result().detail
    )


def test_next_level_is_tried_after_a_failure() -> None:
    site = Site((switch("ipmi"), switch("pdu")), (level(1, "ipmi"), level(2, "pdu")))
    site.script("ipmi", FenceAction.OFF, MUTE)

    site.submit()
    site.run()

    assert site.call_names() == ["ipmi off", "pdu off", "pdu status"]
    assert site.result().delegate == "node2 with pdu"


def test_retry_runs_on_another_node() -> None:
    site = Site((switch("ipmi"),))
    site.script("ipmi", FenceAction.OFF, REFUSED)

    site.submit()
    site.run()

    assert [each.node for each in site.calls] == [node(2), node(3), node(2)]
    assert site.succeeded()


def test_no_retry_after_a_timeout() -> None:
    site = Site((switch("ipmi"),))
    site.script("ipmi", FenceAction.OFF, MUTE, DONE)

    site.submit()
    site.run()

    assert site.call_names() == ["ipmi off"]
    assert "timed out after 60 s and was killed" in site.result().detail


def test_equal_requests_are_merged() -> None:
    site = Site((switch("ipmi"),))

    site.submit(request("r1"))
    site.submit(request("r2"))
    site.run()

    assert site.call_names() == ["ipmi off", "ipmi status"]
    assert site.finished[0].requests == ("r1", "r2")


def test_different_action_on_the_same_node_waits() -> None:
    site = Site((switch("a"), switch("b")))

    site.submit(request("r1"))
    site.submit(request("r2", action=FenceAction.OFF, origin=Origin.OPERATOR))
    site.run()

    assert site.call_names() == ["a off", "a status"] * 2
    assert [each.requests for each in site.finished] == [("r1",), ("r2",)]


def test_two_targets_on_one_device_are_serialized() -> None:
    site = Site((switch("pdu"),))

    site.submit(request("r1", target=1))
    site.submit(request("r2", target=4))
    site.run()

    assert site.times == [100.0, 101.0, 102.0, 103.0]
    assert len(site.finished) == 2


def test_two_targets_on_two_devices_run_in_parallel() -> None:
    first = switch("a", check=HostCheck.STATIC_LIST, hosts=frozenset({"node1"}))
    other = switch("b", check=HostCheck.STATIC_LIST, hosts=frozenset({"node4"}))
    site = Site((first, other))

    site.submit(request("r1", target=1))
    site.submit(request("r2", target=4))

    assert site.call_names() == ["a off", "b off"]


def test_wait_for_a_busy_device_times_out() -> None:
    long = switch("pdu", timeouts={FenceAction.REBOOT: 500.0})
    site = Site((long,))
    site.script("pdu", FenceAction.OFF, MUTE)

    site.submit(request("r1", target=1))
    site.submit(request("r2", target=4))
    site.run(until=165.0)

    assert "still running `off` for node1" in site.result().detail


def test_unknown_target_is_refused() -> None:
    site = Site((switch("ipmi"),))

    site.submit(request(target=9))

    assert "unknown node `node9`" in site.result().detail
    assert site.calls == []


def test_error_without_devices_suggests_confirm_off() -> None:
    site = Site()

    site.submit()

    assert "clusterctl node confirm-off node1" in site.result().detail


def test_disabled_fencing_refuses_only_the_cluster() -> None:
    site = Site((switch("ipmi"),), settings=Settings(enabled=False))

    site.submit()
    site.submit(request("r2", origin=Origin.OPERATOR))
    site.run()

    states = [each.entry.state for each in site.finished]
    assert states == [FencingState.FAILED, FencingState.SUCCEEDED]


def test_list_result_is_cached() -> None:
    device = switch("vms", actions=("off", "list"), check=HostCheck.DYNAMIC_LIST)
    site = Site((device,), listing="1,node1\n2,NODE4\n")

    site.submit(request("r1", target=1, action=FenceAction.OFF))
    site.run()
    site.submit(request("r2", target=4, action=FenceAction.OFF))
    site.run()

    assert site.call_names() == ["vms list", "vms off", "vms off"]


def test_target_missing_from_the_list_is_not_fenced() -> None:
    device = switch("vms", actions=("off", "list"), check=HostCheck.DYNAMIC_LIST)
    site = Site((device,), listing="1,node4\n")

    site.submit(request(action=FenceAction.OFF))
    site.run()

    assert site.call_names() == ["vms list"]
    assert (
        "`off` on node1; check pcmk_host_list and pcmk_host_map of vms"
        in site.result().detail
    )


def test_failed_first_list_falls_back_to_status() -> None:
    device = switch(
        "vms", actions=("off", "list", "status"), check=HostCheck.DYNAMIC_LIST
    )
    site = Site((device,))
    site.script("vms", FenceAction.LIST, REFUSED)

    site.submit(request(action=FenceAction.OFF))
    site.run()

    assert site.call_names() == ["vms list", "vms status", "vms off", "vms status"]
    assert site.succeeded()


def test_failed_status_check_excludes_the_device() -> None:
    site = Site((switch("a", check=HostCheck.STATUS), switch("b")))
    site.script("a", FenceAction.STATUS, REFUSED)

    site.submit()
    site.run()

    assert site.call_names() == ["a status", "b off", "b status"]


def test_device_and_request_delays_add_up() -> None:
    site = Site((switch("ipmi", delay=Delay(base=3.0)),))

    site.submit(request(delay=2.0))
    site.run()

    assert site.times == [105.0, 106.0]


def test_withdrawal_during_the_delay_cancels_the_fencing() -> None:
    site = Site((switch("ipmi", delay=Delay(base=3.0)),))
    site.submit()

    site.feed(Withdraw(target=node(1), why="node1 is heard again"))
    site.run()

    assert site.calls == []
    assert site.result().detail == "node1 is heard again"


def test_withdrawal_after_the_call_is_ignored() -> None:
    site = Site((switch("ipmi"),))
    site.submit()

    site.feed(Withdraw(target=node(1), why="node1 is heard again"))
    site.run()

    assert site.succeeded()


def test_confirmation_ends_a_hanging_fencing() -> None:
    site = Site((switch("ipmi"),))
    site.script("ipmi", FenceAction.OFF, MUTE)
    site.submit()

    site.feed(Confirm(target=node(1), by="alice"))
    site.run()

    assert site.result().delegate == "a human: alice"
    assert [each.run for each in site.killed] == [site.calls[0].run]


def test_confirmation_without_a_request_is_recorded() -> None:
    site = Site()

    site.feed(Confirm(target=node(1), by="alice"))

    assert site.result().state is FencingState.SUCCEEDED
    assert site.result().delegate == "a human: alice"


def test_confirmation_does_not_complete_unfencing() -> None:
    site = Site((switch("ipmi"),))
    site.submit(request(action=FenceAction.ON))

    site.feed(Confirm(target=node(1), by="alice"))
    site.run()

    assert [each.entry.action for each in site.finished] == [
        FenceAction.OFF,
        FenceAction.ON,
    ]


def test_repeated_fencing_is_delayed_and_logged() -> None:
    site = Site((switch("ipmi"),))
    site.submit(request("r1"))
    site.run()

    site.submit(request("r2"))
    site.run()

    assert "delayed by 10 s" in site.notes[-1]
    assert "once in the last 60 min" in site.notes[-1]
    assert site.times == [100.0, 101.0, 112.0, 113.0]


def test_each_further_fencing_doubles_the_delay() -> None:
    site = Site((switch("ipmi"),), seconds=0.0)
    for number in range(4):
        site.submit(request(f"r{number}"))
        site.run()

    waits = [after - before for before, after in pairwise(site.times[::2])]
    assert waits == [10.0, 20.0, 40.0]


def test_operator_request_skips_the_backoff() -> None:
    site = Site((switch("ipmi"),), seconds=0.0)
    site.submit(request("r1"))
    site.run()
    site.submit(request("r2"))

    site.submit(request("r3", origin=Origin.OPERATOR))
    site.run()

    assert site.times == [100.0] * 4
    assert site.finished[1].requests == ("r2", "r3")


def test_device_change_clears_failed_attempts() -> None:
    site = Site(seconds=0.0)
    site.submit(request("r1"))
    site.run()
    site.devices = (switch("ipmi"),)

    site.submit(request("r2"))
    site.feed(site.configuration())
    site.run()

    assert site.times == [100.0] * 2


@pytest.mark.parametrize(
    ("wall", "begins"),
    [(1004.0, 106.0), pytest.param(-1e8, 110.0, id="clock behind")],
)
def test_new_coordinator_loads_the_backoff_from_the_log(
    wall: float, begins: float
) -> None:
    site = Site((switch("ipmi"),))
    past = Fencing(
        number=7,
        target=node(1),
        action=FenceAction.REBOOT,
        reason="it was silent",
        state=FencingState.SUCCEEDED,
        ended_wall=1000.0,
    )

    site.feed(Adopt(past=(past,), wall=wall))
    site.submit()
    site.run()

    assert site.times == [begins, begins + 1]


def test_target_fences_itself_as_a_last_resort() -> None:
    site = Site((switch("ipmi"),), alive=(1,))

    site.submit()

    assert site.calls[0].node == node(1)


def test_fencing_fails_without_a_node_to_run_the_agent() -> None:
    site = Site((switch("ipmi"),), alive=())

    site.submit()

    assert "no node is available to run the fence agent" in site.result().detail


def test_lost_caller_is_retried_on_another_node() -> None:
    site = Site((switch("ipmi"),))
    site.script("ipmi", FenceAction.OFF, MUTE)
    site.submit()

    site.now += 0.5
    site.set_alive(3)
    site.run()

    assert [each.node for each in site.calls] == [node(2), node(3), node(3)]
    assert site.times == [100.0, 101.5, 102.5]
    assert site.succeeded()


def test_unresponsive_caller_is_abandoned() -> None:
    site = Site((switch("ipmi"),))
    site.submit()
    site.pending.clear()

    site.run()

    assert not site.succeeded()
    assert site.now == 165.0
    assert len(site.killed) == 1


def test_late_result_is_ignored() -> None:
    site = Site((switch("ipmi"),))
    site.submit()
    site.run()

    site.feed(AgentFinished(run="fence-7.1", answer=DONE))
    site.feed(AgentFinished(run="fence-6.1", answer=Answer(status=1)))

    assert len(site.finished) == 1


def test_unfencing_uses_all_unfencing_devices() -> None:
    fabric = ("on", "off", "status")
    site = Site(
        (
            switch("disk1", actions=fabric, unfences=True, on_target=True),
            switch("disk2", actions=fabric, unfences=True),
            switch("ipmi"),
        ),
        alive=(1, 2, 3),
    )

    site.submit(request(action=FenceAction.ON))
    site.run()

    assert site.call_names() == ["disk1 on", "disk2 on"]
    assert [each.node for each in site.calls] == [node(1), node(2)]
    assert site.succeeded()


def test_named_device_overrides_the_topology() -> None:
    site = Site((switch("a"), switch("b")), (level(1, "a"),))

    site.submit(request(only="b", origin=Origin.OPERATOR))
    site.run()

    assert site.call_names() == ["b off", "b status"]


def test_unknown_device_error_lists_the_devices() -> None:
    site = Site((switch("a"),))

    site.submit(request(only="c"))

    assert site.result().detail == "unknown fence device `c`; configured devices: a"


def test_higher_priority_device_is_tried_first() -> None:
    site = Site((switch("a"), switch("b", priority=5)))

    site.submit()
    site.run()

    assert site.call_names() == ["b off", "b status"]


def test_reconfiguration_does_not_affect_a_running_fencing() -> None:
    site = Site((switch("ipmi"),))
    site.submit()

    site.feed(Configure(nodes=frozenset({node(1)})))
    site.run()

    assert site.succeeded()


def test_device_that_cannot_be_queried_is_excluded() -> None:
    site = Site((switch("a", check=HostCheck.STATUS),), alive=())

    site.submit()

    assert (
        "`reboot` on node1; check pcmk_host_list and pcmk_host_map of a"
        in site.result().detail
    )


def test_reconfiguration_recomputes_the_backoff() -> None:
    site = Site((switch("ipmi"),), seconds=0.0)
    site.submit(request("r1"))
    site.run()
    site.submit(request("r2"))
    site.settings = Settings(backoff_first=2.0)

    site.feed(site.configuration())
    site.run()

    assert site.times[::2] == [100.0, 102.0]


def test_concurrent_fencings_share_one_query() -> None:
    device = switch("vms", actions=("off", "list"), check=HostCheck.DYNAMIC_LIST)
    site = Site((device,), listing="node1 node3 node4")

    for target in (1, 3, 4):
        site.submit(request(f"r{target}", target=target, action=FenceAction.OFF))
    site.run()

    assert site.call_names() == ["vms list", "vms off", "vms off", "vms off"]
