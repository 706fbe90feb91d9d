"""The fencer as a whole, at a pretend site."""

from itertools import pairwise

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


def test_a_reboot_by_one_device_is_one_call() -> None:
    """The plain case, told to whoever asked."""
    site = Site((switch("ipmi"),))

    site.submit()
    site.run()

    assert site.call_names() == ["ipmi reboot"]
    assert site.finished[0].requests == ("r1",)
    assert site.result().delegate == "node2 with ipmi"


def test_off_is_believed_only_if_the_status_agrees() -> None:
    """A lying switch is the end of "at most one"."""
    site = Site((switch("liar"),))
    site.script("liar", FenceAction.STATUS, DONE, DONE)

    site.submit(request(action=FenceAction.OFF))
    site.run()

    assert not site.succeeded()
    assert "says `on`" in site.result().detail


def test_off_is_asked_for_its_status_again_before_it_counts_as_a_lie() -> None:
    """Some supplies need a moment to fall."""
    site = Site((switch("slow"),))
    site.script("slow", FenceAction.STATUS, DONE, OFF)

    site.submit(request(action=FenceAction.OFF))
    site.run()

    assert site.succeeded()
    assert site.call_names() == ["slow off", "slow status", "slow status"]


def test_off_is_not_believed_if_the_status_cannot_be_had() -> None:
    """No answer is no proof."""
    site = Site((switch("mute"),))
    site.script("mute", FenceAction.STATUS, REFUSED, REFUSED)

    site.submit(request(action=FenceAction.OFF))
    site.run()

    assert not site.succeeded()
    assert "not believed, though `off` was reported as done" in site.result().detail


def test_no_further_try_is_begun_with_little_time_left() -> None:
    """All tries share one limit; 30 % of it is needed for another one."""
    limits = {FenceAction.REBOOT: 10.0}
    soon = Site((switch("ipmi", timeouts=limits),), seconds=5.0)
    late = Site((switch("ipmi", timeouts=limits),), seconds=6.5)
    for site in (soon, late):
        site.script("ipmi", FenceAction.REBOOT, REFUSED, REFUSED)
        site.submit()
        site.run()

    assert [each.timeout for each in soon.calls] == [10.0, 4.0]
    assert len(late.calls) == 1


def test_a_reachable_target_is_not_the_one_who_calls() -> None:
    """It would end itself before it can answer."""
    site = Site((switch("ipmi"),), alive=(1, 2, 3))
    site.script("ipmi", FenceAction.REBOOT, REFUSED)

    site.submit()
    site.run()

    assert [each.node for each in site.calls] == [node(2), node(3)]


def test_what_cannot_tell_its_status_is_believed() -> None:
    """There is nothing better to ask."""
    site = Site((switch("mute", actions=("off", "on")),))

    site.submit(request(action=FenceAction.OFF))
    site.run()

    assert site.call_names() == ["mute off"]
    assert site.succeeded()


def test_an_agent_without_reboot_switches_off_and_leaves_it_off() -> None:
    """FENCE.md 3.6: no `on` follows."""
    site = Site((switch("scsi", actions=("on", "off", "status")),))

    site.submit()
    site.run()

    assert site.call_names() == ["scsi off", "scsi status"]
    assert site.succeeded()


def test_two_supplies_are_both_off_before_either_is_on_again() -> None:
    """A machine with two supplies survives one reboot after the other."""
    site = Site((switch("a"), switch("b")), (level(1, "a", "b"),))

    site.submit()
    site.run()

    offs = ["a off", "a status", "b off", "b status"]
    assert site.call_names() == [*offs, "a on", "b on"]
    assert site.succeeded()


def test_the_node_counts_as_fenced_before_it_is_switched_on_again() -> None:
    """Services need not wait for the boot of what is certainly off."""
    site = Site((switch("a"), switch("b")), (level(1, "a", "b"),))

    site.submit()
    site.run()

    assert site.finished_at[0] <= site.times[site.call_names().index("a on")]


def test_a_failed_on_is_told_and_changes_nothing() -> None:
    """The node is harmless; that it stays off is for people."""
    site = Site((switch("a"), switch("b")), (level(1, "a", "b"),))
    site.script("a", FenceAction.ON, REFUSED, REFUSED)

    site.submit()
    site.run()

    assert site.succeeded()
    assert any(each.startswith("not-switched-on") for each in site.notes)


def test_a_level_fails_if_one_device_of_it_fails() -> None:
    """Half a power cut is none."""
    site = Site((switch("a"), switch("b")), (level(1, "a", "b"),))
    site.script("b", FenceAction.OFF, REFUSED, REFUSED)

    site.submit()
    site.run()

    assert not site.succeeded()
    assert "level 1: b: off from node3 failed: exit code 1: refused" in (
        site.result().detail
    )


def test_the_next_level_is_tried_when_the_first_fails() -> None:
    """Topology: in order, until one succeeds as a whole."""
    site = Site((switch("ipmi"), switch("pdu")), (level(1, "ipmi"), level(2, "pdu")))
    site.script("ipmi", FenceAction.REBOOT, MUTE)

    site.submit()
    site.run()

    assert site.call_names() == ["ipmi reboot", "pdu reboot"]
    assert site.result().delegate == "node2 with pdu"


def test_a_second_try_comes_from_another_node() -> None:
    """Perhaps it is the path, not the switch."""
    site = Site((switch("ipmi"),))
    site.script("ipmi", FenceAction.REBOOT, REFUSED)

    site.submit()
    site.run()

    assert [each.node for each in site.calls] == [node(2), node(3)]
    assert site.succeeded()


def test_a_try_that_took_its_whole_time_is_the_last() -> None:
    """The limit is for all tries together."""
    site = Site((switch("ipmi"),))
    site.script("ipmi", FenceAction.REBOOT, MUTE, DONE)

    site.submit()
    site.run()

    assert site.call_names() == ["ipmi reboot"]
    assert "no answer within 60 s, killed" in site.result().detail


def test_equal_requests_are_one_fencing_and_two_answers() -> None:
    """Two coordinators' clients or a person and the cluster want the same."""
    site = Site((switch("ipmi"),))

    site.submit(request("r1"))
    site.submit(request("r2"))
    site.run()

    assert len(site.calls) == 1
    assert site.finished[0].requests == ("r1", "r2")


def test_another_action_on_the_same_node_waits_for_its_turn() -> None:
    """Reboot and off at once would leave the node in either state."""
    site = Site((switch("a"), switch("b")))

    site.submit(request("r1"))
    site.submit(request("r2", action=FenceAction.OFF, origin=Origin.OPERATOR))
    site.run()

    assert site.call_names()[:2] == ["a reboot", "a off"]
    assert [each.requests for each in site.finished] == [("r1",), ("r2",)]


def test_two_nodes_on_one_device_are_fenced_one_after_the_other() -> None:
    """Power switches hang when two log in at once."""
    site = Site((switch("pdu"),))

    site.submit(request("r1", target=1))
    site.submit(request("r2", target=4))
    site.run()

    assert site.times == [100.0, 101.0]
    assert len(site.finished) == 2


def test_two_nodes_on_two_devices_are_fenced_at_once() -> None:
    """One slow device must not hold up the others."""
    first = switch("a", check=HostCheck.STATIC_LIST, hosts=frozenset({"node1"}))
    other = switch("b", check=HostCheck.STATIC_LIST, hosts=frozenset({"node4"}))
    site = Site((first, other))

    site.submit(request("r1", target=1))
    site.submit(request("r2", target=4))

    assert site.call_names() == ["a reboot", "b reboot"]


def test_a_device_that_stays_busy_is_not_waited_for_for_ever() -> None:
    """The queue has a limit too: the cluster's fencing-timeout."""
    long = switch("pdu", timeouts={FenceAction.REBOOT: 500.0})
    site = Site((long,))
    site.script("pdu", FenceAction.REBOOT, MUTE)

    site.submit(request("r1", target=1))
    site.submit(request("r2", target=4))
    site.run(until=165.0)

    assert "busy too long with `reboot` for node1" in site.result().detail


def test_an_unknown_node_is_refused_with_the_known_ones() -> None:
    """A typo must not fence somebody else."""
    site = Site((switch("ipmi"),))

    site.submit(request(target=9))

    assert "unknown node `node9`" in site.result().detail
    assert site.calls == []


def test_without_a_device_the_way_out_is_named() -> None:
    """The operator learns what is left to do."""
    site = Site()

    site.submit()

    assert "clusterctl node confirm-off node1" in site.result().detail


def test_disabled_fencing_refuses_the_cluster_but_not_the_operator() -> None:
    """Who asks by name means it."""
    site = Site((switch("ipmi"),), settings=Settings(enabled=False))

    site.submit()
    site.submit(request("r2", origin=Origin.OPERATOR))
    site.run()

    states = [each.entry.state for each in site.finished]
    assert states == [FencingState.FAILED, FencingState.SUCCEEDED]


def test_a_list_decides_and_is_believed_for_a_while() -> None:
    """dynamic-list: asked once, used twice within a minute."""
    device = switch("vms", actions=("off", "list"), check=HostCheck.DYNAMIC_LIST)
    site = Site((device,), listing="1,node1\n2,NODE4\n")

    site.submit(request("r1", target=1, action=FenceAction.OFF))
    site.run()
    site.submit(request("r2", target=4, action=FenceAction.OFF))
    site.run()

    assert site.call_names() == ["vms list", "vms off", "vms off"]


def test_who_is_not_on_the_list_is_not_fenced_by_it() -> None:
    """The device does not know it."""
    device = switch("vms", actions=("off", "list"), check=HostCheck.DYNAMIC_LIST)
    site = Site((device,), listing="1,node4\n")

    site.submit(request(action=FenceAction.OFF))
    site.run()

    assert site.call_names() == ["vms list"]
    assert "none of vms can do `off` to node1" in site.result().detail


def test_a_device_whose_first_list_fails_is_asked_for_the_status() -> None:
    """FENCE.md 2: for good, unless the check was configured."""
    device = switch(
        "vms", actions=("off", "list", "status"), check=HostCheck.DYNAMIC_LIST
    )
    site = Site((device,))
    site.script("vms", FenceAction.LIST, REFUSED)

    site.submit(request(action=FenceAction.OFF))
    site.run()

    assert site.call_names() == ["vms list", "vms status", "vms off", "vms status"]
    assert site.succeeded()


def test_a_status_check_that_fails_rules_the_device_out() -> None:
    """Exit 1: it does not know the node, or cannot be reached."""
    site = Site((switch("a", check=HostCheck.STATUS), switch("b")))
    site.script("a", FenceAction.STATUS, REFUSED)

    site.submit()
    site.run()

    assert site.call_names() == ["a status", "b reboot"]


def test_the_delay_of_the_device_and_of_the_request_add_up() -> None:
    """The node that matters more gets its head start on top."""
    site = Site((switch("ipmi", delay=Delay(base=3.0)),))

    site.submit(request(delay=2.0))
    site.run()

    assert site.times == [105.0]


def test_a_node_that_comes_back_in_the_delay_is_spared() -> None:
    """No agent was called: nothing has happened to it."""
    site = Site((switch("ipmi", delay=Delay(base=3.0)),))
    site.submit()

    site.feed(Withdraw(target=node(1), why="node1 is heard again"))
    site.run()

    assert site.calls == []
    assert site.result().detail == "node1 is heard again"


def test_what_has_begun_cannot_be_withdrawn() -> None:
    """The switch may already have fallen: only the end tells."""
    site = Site((switch("ipmi"),))
    site.submit()

    site.feed(Withdraw(target=node(1), why="node1 is heard again"))
    site.run()

    assert site.succeeded()


def test_a_human_word_ends_what_hangs() -> None:
    """confirm-off: success by a human; the agent is killed."""
    site = Site((switch("ipmi"),))
    site.script("ipmi", FenceAction.REBOOT, MUTE)
    site.submit()

    site.feed(Confirm(target=node(1), by="alice"))
    site.run()

    assert site.result().delegate == "a human: alice"
    assert [each.run for each in site.killed] == [site.calls[0].run]


def test_a_human_word_needs_no_question() -> None:
    """Vouched before anybody asked: it stands in the history."""
    site = Site()

    site.feed(Confirm(target=node(1), by="alice"))

    assert site.result().state is FencingState.SUCCEEDED
    assert site.result().delegate == "a human: alice"


def test_a_human_word_does_not_switch_on() -> None:
    """To be off is no success of `on`."""
    site = Site((switch("ipmi"),))
    site.submit(request(action=FenceAction.ON))

    site.feed(Confirm(target=node(1), by="alice"))
    site.run()

    assert [each.entry.action for each in site.finished] == [
        FenceAction.OFF,
        FenceAction.ON,
    ]


def test_a_node_fenced_again_is_fenced_later_and_the_reason_is_said() -> None:
    """No fence loops."""
    site = Site((switch("ipmi"),))
    site.submit(request("r1"))
    site.run()

    site.submit(request("r2"))
    site.run()

    assert "held back 10 s" in site.notes[-1]
    assert "once in the last 60 min" in site.notes[-1]
    assert site.times == [100.0, 111.0]


def test_every_further_fencing_waits_twice_as_long() -> None:
    """10, 20, 40 seconds after the end of the one before."""
    site = Site((switch("ipmi"),), seconds=0.0)
    for number in range(4):
        site.submit(request(f"r{number}"))
        site.run()

    waits = [after - before for before, after in pairwise(site.times)]
    assert waits == [10.0, 20.0, 40.0]


def test_an_operator_is_never_held_back() -> None:
    """A person joins a fencing that waits: it goes on at once."""
    site = Site((switch("ipmi"),), seconds=0.0)
    site.submit(request("r1"))
    site.run()
    site.submit(request("r2"))

    site.submit(request("r3", origin=Origin.OPERATOR))
    site.run()

    assert site.times == [100.0, 100.0]
    assert site.finished[1].requests == ("r2", "r3")


def test_new_devices_forgive_old_failures() -> None:
    """Whoever mended the configuration does not wait for the back-off."""
    site = Site(seconds=0.0)
    site.submit(request("r1"))
    site.run()
    site.devices = (switch("ipmi"),)

    site.submit(request("r2"))
    site.feed(site.configuration())
    site.run()

    assert site.times == [100.0]


def test_a_new_coordinator_knows_of_earlier_fencings() -> None:
    """The back-off outlives the coordinator: it is in the log."""
    site = Site((switch("ipmi"),))
    past = Fencing(
        number=7,
        target=node(1),
        action=FenceAction.REBOOT,
        reason="it was silent",
        state=FencingState.SUCCEEDED,
        ended_wall=1000.0,
    )

    site.feed(Adopt(past=(past,), wall=1004.0))
    site.submit()
    site.run()

    assert site.times == [106.0]


def test_the_target_shoots_itself_only_if_nobody_else_is_left() -> None:
    """FENCE.md 3.3."""
    site = Site((switch("ipmi"),), alive=(1,))

    site.submit()

    assert site.calls[0].node == node(1)


def test_nobody_there_is_a_failure_that_says_so() -> None:
    """A coordinator alone with a dead node can at least say it."""
    site = Site((switch("ipmi"),), alive=())

    site.submit()

    assert "no node is there to call its agent" in site.result().detail


def test_a_caller_that_is_lost_costs_a_try_and_no_time() -> None:
    """The next try comes from another node, a pause later."""
    site = Site((switch("ipmi"),))
    site.script("ipmi", FenceAction.REBOOT, MUTE)
    site.submit()

    site.now += 0.5
    site.set_alive(3)
    site.run()

    assert [each.node for each in site.calls] == [node(2), node(3)]
    assert site.times == [100.0, 101.5]
    assert site.succeeded()


def test_a_caller_that_never_answers_is_given_up() -> None:
    """Its limit and a grace: then it is told to kill, and its word is late."""
    site = Site((switch("ipmi"),))
    site.submit()
    site.pending.clear()

    site.run()

    assert not site.succeeded()
    assert site.now == 165.0
    assert len(site.killed) == 1


def test_a_late_answer_is_nothing() -> None:
    """It belongs to a fencing that is over."""
    site = Site((switch("ipmi"),))
    site.submit()
    site.run()

    site.feed(AgentFinished(run="fence-7.1", answer=DONE))
    site.feed(AgentFinished(run="fence-6.1", answer=Answer(status=1)))

    assert len(site.finished) == 1


def test_unfencing_asks_every_device_that_unfences() -> None:
    """All of them must give back what off took."""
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


def test_a_test_of_one_device_asks_that_device_alone() -> None:
    """`fencing test NODE --device D` goes past the topology."""
    site = Site((switch("a"), switch("b")), (level(1, "a"),))

    site.submit(request(only="b", origin=Origin.OPERATOR))
    site.run()

    assert site.call_names() == ["b reboot"]


def test_a_test_of_an_unknown_device_names_the_known_ones() -> None:
    """A typo."""
    site = Site((switch("a"),))

    site.submit(request(only="c"))

    assert site.result().detail == "no fence device is named `c`; there are a"


def test_a_higher_priority_is_asked_first() -> None:
    """Without topology every capable device is an alternative."""
    site = Site((switch("a"), switch("b", priority=5)))

    site.submit()
    site.run()

    assert site.call_names() == ["b reboot"]


def test_a_changed_configuration_does_not_disturb_what_is_under_way() -> None:
    """It goes on as it was begun."""
    site = Site((switch("ipmi"),))
    site.submit()

    site.feed(Configure(nodes=frozenset({node(1)})))
    site.run()

    assert site.succeeded()


def test_a_device_nobody_can_ask_is_no_candidate() -> None:
    """The question fails at once, and the next device is taken."""
    site = Site((switch("a", check=HostCheck.STATUS),), alive=())

    site.submit()

    assert "none of a can do `reboot` to node1" in site.result().detail


def test_a_configuration_is_looked_at_again_while_a_node_is_held_back() -> None:
    """A shorter back-off counts at once."""
    site = Site((switch("ipmi"),), seconds=0.0)
    site.submit(request("r1"))
    site.run()
    site.submit(request("r2"))
    site.settings = Settings(backoff_first=2.0)

    site.feed(site.configuration())
    site.run()

    assert site.times == [100.0, 102.0]


def test_an_equal_question_is_asked_once_for_all() -> None:
    """Ten nodes lost at once: one list."""
    device = switch("vms", actions=("off", "list"), check=HostCheck.DYNAMIC_LIST)
    site = Site((device,), listing="node1 node3 node4")

    for target in (1, 3, 4):
        site.submit(request(f"r{target}", target=target, action=FenceAction.OFF))
    site.run()

    assert site.call_names() == ["vms list", "vms off", "vms off", "vms off"]
