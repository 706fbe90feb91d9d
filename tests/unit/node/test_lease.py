"""`LeaseHolder`: lease computation, expiry and release queries to the guard."""

from dataclasses import replace

from clusterd.membership.heartbeat import RenewAck
from clusterd.membership.machine import MembershipMachine
from clusterd.membership.renewals import Identity
from clusterd.model.agent import AgentName
from clusterd.model.configuration import Configuration
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import InstanceName, NodeName, ResourceName
from clusterd.model.resource import Clone, Meta, Primitive, Release
from clusterd.model.result import ExitCode, OperationResult
from clusterd.model.status import NodeHistory, Operation, Status, history_key
from clusterd.node.effects import HoldLease
from clusterd.node.lease import LeaseHolder, exclusive_on
from clusterd.safety.timing import FAST
from clusterd.state.replicated import Replicated

N1, N2, N3 = NodeName("n1"), NodeName("n2"), NodeName("n3")
VOTERS = (frozenset({1, 2, 3}),)
AGENT = AgentName("ocf", "clusterd", "Dummy")
VIP = Primitive(
    name=ResourceName("vip"),
    agent=AgentName("ocf", "clusterd", "VIP"),
    meta=Meta(release=Release.KERNEL),
)
WEB = Primitive(name=ResourceName("web"), agent=AGENT)
CONFIGURATION = Configuration(
    resources=(VIP, Clone(name=ResourceName("web-clone"), child=WEB))
)


def _state(session: int = 1) -> Replicated:
    members = tuple(
        Member(
            name=name,
            raft_id=number,
            address=f"{name}:1",
            session=session,
            state=MemberState.ONLINE,
            boot="boot",
        )
        for number, name in enumerate((N1, N2, N3), start=1)
    )
    probed = {history_key(m.name, VIP.name): _probed(m.name) for m in members}
    return Replicated(
        configuration=CONFIGURATION, members=members, status=Status(history=probed)
    )


def _probed(node: NodeName) -> NodeHistory:
    """Return what is known after a probe that found nothing."""
    instance = InstanceName(VIP.name)
    found_nothing = OperationResult(
        operation_id="1.1",
        node=node,
        instance=instance,
        operation="monitor",
        code=ExitCode.NOT_RUNNING,
        expected=ExitCode.NOT_RUNNING,
    )
    return NodeHistory(node=node, instance=instance, last=found_nothing)


def _starting(state: Replicated, instance: str) -> Replicated:
    operation = Operation(
        operation_id="2.1",
        node=N1,
        session=1,
        instance=InstanceName(instance),
        operation="start",
        exclusive=instance == VIP.name,
        release=Release.KERNEL.value if instance == VIP.name else "",
    )
    history = NodeHistory(
        node=N1, instance=InstanceName(instance), pending=(operation,)
    )
    key = history_key(N1, ResourceName(instance))
    merged = {**state.status.history, key: history}
    return replace(state, status=Status(history=merged))


def _membership(state: Replicated) -> MembershipMachine:
    identity = Identity(name=N1, raft_id=1, instance="a", version="1")
    membership = MembershipMachine(identity, FAST, 0.0)
    membership.boot = "boot"
    membership.set_members(state.members)
    return membership


def _ack(membership: MembershipMachine, sent_at: float, *voters: NodeName) -> None:
    """Let a renewal be sent then, and these voters answer it; the node itself does."""
    (renew, *_) = (each.message for each in membership.tick(sent_at))
    for voter in voters:
        ack = RenewAck(
            sender=voter,
            session=membership.session,
            sequence=renew.sequence,
            sent_at=sent_at,
            granted=True,
        )
        membership.receive(voter, ack, sent_at + 0.01)


def _tenure() -> LeaseHolder:
    holder = LeaseHolder(N1, FAST, 0.0)
    holder.is_guarded = True
    return holder


def test_own_acknowledgement_alone_gives_no_lease() -> None:
    state = _state()
    membership, holder = _membership(state), _tenure()

    _ack(membership, 10.0)

    assert holder.renew(membership, VOTERS, state, 10.1) == []
    assert not holder.is_valid(10.1)


def test_lease_counts_from_the_send_time_acknowledged_by_a_majority() -> None:
    state = _state()
    membership, holder = _membership(state), _tenure()
    _ack(membership, 10.0, N2)
    _ack(membership, 10.4)

    held = holder.renew(membership, VOTERS, state, 10.5)

    assert held == [HoldLease(until=10.0 + FAST.lease, session=1, exclusive={})]
    assert holder.is_valid(10.9)
    assert not holder.is_valid(11.0)


def test_session_is_over_at_the_moment_of_expiry() -> None:
    state = _state()
    membership, holder = _membership(state), _tenure()
    assert not holder.is_over(9.0)  # The lease has not started yet.
    _ack(membership, 10.0, N2)
    holder.renew(membership, VOTERS, state, 10.1)

    assert not holder.is_over(10.9)
    assert holder.is_over(11.0)


def test_unchanged_lease_is_not_resent() -> None:
    state = _state()
    membership, holder = _membership(state), _tenure()
    _ack(membership, 10.0, N2, N3)
    holder.renew(membership, VOTERS, state, 10.1)

    assert holder.renew(membership, VOTERS, state, 10.2) == []


def test_new_exclusive_resource_is_sent_at_once() -> None:
    state = _state()
    membership, holder = _membership(state), _tenure()
    _ack(membership, 10.0, N2, N3)
    holder.renew(membership, VOTERS, state, 10.1)

    (held,) = holder.renew(membership, VOTERS, _starting(state, "vip"), 10.2)

    assert held.until == 10.0 + FAST.lease
    assert held.exclusive == {"vip": "kernel"}


def test_anonymous_clone_is_not_leased() -> None:
    state = _starting(_starting(_state(), "vip"), "web")

    assert exclusive_on(state, N1) == {"vip": "kernel"}
    assert exclusive_on(state, N2) == {}


def test_unprobed_resource_counts_as_held() -> None:
    state = replace(_state(), status=Status())

    assert exclusive_on(state, N1) == {"vip": "kernel"}


def test_new_session_starts_without_a_lease() -> None:
    state = _state()
    membership, holder = _membership(state), _tenure()
    _ack(membership, 10.0, N2, N3)
    holder.renew(membership, VOTERS, state, 10.1)
    later = _state(session=2)
    membership.set_members(later.members)

    assert holder.renew(membership, VOTERS, later, 10.2) == []
    assert not holder.is_valid(10.2)


def test_forfeited_session_is_never_renewed() -> None:
    state = _state()
    membership, holder = _membership(state), _tenure()
    holder.forfeited = 1
    _ack(membership, 10.0, N2, N3)

    (told,) = holder.renew(membership, VOTERS, state, 10.1)

    assert told.until < 10.1
    assert not holder.is_valid(10.1)


def test_late_acknowledgement_does_not_revive_an_expired_lease() -> None:
    state = _state()
    membership, holder = _membership(state), _tenure()
    _ack(membership, 10.0, N2, N3)
    holder.renew(membership, VOTERS, state, 10.1)
    _ack(membership, 10.9, N2, N3)

    (told,) = holder.renew(membership, VOTERS, state, 11.2)

    assert told.until < 11.2
    assert not holder.is_valid(11.2)
    assert holder.forfeited == 1


def test_release_counts_only_for_a_query_after_the_start_deadline() -> None:
    state = _state()
    membership, holder = _membership(state), _tenure()
    _ack(membership, 10.0, N2, N3)
    holder.renew(membership, VOTERS, state, 10.1)
    begun_by = holder.reserve_start_deadline()

    holder.on_guard_released(1, 0.0)
    at_once = holder.renew(membership, VOTERS, state, 10.2)
    holder.on_guard_released(1, at_once[0].asked)
    before = holder.released
    (question,) = holder.renew(membership, VOTERS, state, begun_by)
    holder.on_guard_released(1, question.asked)

    assert [each.asked for each in at_once] == [0.0]
    assert before == 0
    assert question.asked == begun_by
    assert holder.released == 1
    assert holder.renew(membership, VOTERS, state, 20.0) == []


def test_unanswered_release_query_is_repeated() -> None:
    state = _state()
    membership, holder = _membership(state), _tenure()
    holder.forfeited = 1

    first = holder.renew(membership, VOTERS, state, 10.0)
    soon = holder.renew(membership, VOTERS, state, 10.1)
    later = holder.renew(membership, VOTERS, state, 10.0 + FAST.loss)
    holder.on_guard_released(1, first[0].asked)

    assert [len(first), len(soon), len(later)] == [1, 0, 1]
    assert holder.released == 1, "a late answer to an earlier question counts as well"


def test_reply_to_a_previous_daemons_query_is_ignored() -> None:
    state = _state()
    membership, holder = _membership(state), LeaseHolder(N1, FAST, 50.0)
    holder.is_guarded = True
    holder.forfeited = 1

    (first,) = holder.renew(membership, VOTERS, state, 50.1)
    holder.on_guard_released(1, 49.0)
    (question,) = holder.renew(membership, VOTERS, state, 50.0 + FAST.lease)
    holder.on_guard_released(1, 49.0)

    assert first.asked == 0.0
    assert question.asked == 51.0
    assert holder.released == 0


def test_no_lease_before_the_guard_is_attached() -> None:
    state = _state()
    membership, holder = _membership(state), LeaseHolder(N1, FAST, 0.0)
    _ack(membership, 10.0, N2, N3)

    assert holder.renew(membership, VOTERS, state, 10.1) == []
    assert not holder.is_valid(10.1)


def test_joint_configuration_needs_both_majorities() -> None:
    state = _state()
    membership, holder = _membership(state), _tenure()
    both = (frozenset({1, 2}), frozenset({1, 2, 3}))
    _ack(membership, 10.0, N3)

    assert holder.renew(membership, both, state, 10.1) == []

    _ack(membership, 10.2, N2)
    assert holder.renew(membership, both, state, 10.3) != []


def test_evicted_session_is_released_at_once() -> None:
    state = _starting(_state(), "vip")
    membership, holder = _membership(state), _tenure()
    _ack(membership, 10.0, N2, N3)
    holder.renew(membership, VOTERS, state, 10.1)
    lost = tuple(replace(each, state=MemberState.LOST) for each in state.members)

    (let_go,) = holder.renew(membership, VOTERS, replace(state, members=lost), 10.2)

    assert let_go.session == 1
    assert let_go.until < 10.2
    assert let_go.exclusive == {"vip": "kernel"}
    assert not holder.is_valid(10.2)


def test_promotable_clone_is_leased_under_all_instance_numbers() -> None:
    copies = Clone(name=ResourceName("web-clone"), child=WEB, promotable=True)
    state = replace(_state(), configuration=Configuration(resources=(copies,)))

    assert exclusive_on(state, N1) == {
        InstanceName("web:0"): "process",
        InstanceName("web:1"): "process",
        InstanceName("web:2"): "process",
    }


def test_no_start_after_a_reboot_that_is_not_in_the_log() -> None:
    state = _state()
    membership, holder = _membership(state), _tenure()
    _ack(membership, 10.0, N2)
    found = []

    for boot in ("boot.2", "another"):  # A new runner, and a new machine.
        membership.boot = boot
        holder.renew(membership, VOTERS, state, 10.1)
        found.append((holder.is_valid(10.1), holder.may_start(10.1)))

    assert found == [(True, True), (True, False)]


def test_class_fence_is_withheld_from_the_guard_after_a_reboot() -> None:
    """Otherwise the watchdog would reset the machine for its old session."""
    disk = replace(WEB, meta=Meta(release=Release.FENCE))
    state = replace(_state(), configuration=Configuration(resources=(disk,)))
    membership, holder = _membership(state), _tenure()
    _ack(membership, 10.0, N2)
    told = []

    for boot in ("another", "boot"):  # Unknown to the log, and known.
        membership.boot = boot
        (lease,) = holder.renew(membership, VOTERS, state, 10.1)
        told.append(list(lease.exclusive.values()))

    assert told == [[], ["fence"]]
