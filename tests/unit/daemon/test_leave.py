"""Leaving for good: nothing is left running, and nobody is left waiting."""

import asyncio
from dataclasses import dataclass, field, replace
from typing import cast

from clusterd.daemon.engine import Engine
from clusterd.daemon.leave import leave_cluster, release_lease
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import InstanceName, NodeName, ResourceName
from clusterd.model.result import OperationResult
from clusterd.model.status import HoldKind, NodeHistory, Status, history_key
from clusterd.state.command import Command, RemoveMember, SetHold
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Refusal, Refused, Reply

N1, N2 = NodeName("n1"), NodeName("n2")
VIP = InstanceName("vip")
REFUSED = Refused(why=Refusal.NO_QUORUM, text="nothing was committed")


def _running(node: NodeName, index: int) -> Replicated:
    """Return a state in which the VIP runs on `node`."""
    started = OperationResult(
        operation_id="1.1", node=node, instance=VIP, operation="start"
    )
    history = NodeHistory(node=node, instance=VIP, last=started)
    key = history_key(node, ResourceName("vip"))
    return Replicated(index=index, status=Status(history={key: history}))


@dataclass(frozen=True)
class Name:
    """The part of the identity that a departure looks at."""

    name: NodeName = N1
    timing: str = "default"


@dataclass(frozen=True)
class Dismissed:
    """Facts of a node that votes no more."""

    is_elector: bool = False
    leader: NodeName | None = None
    lease_valid: bool = False


@dataclass
class FakeEngine:
    """Keeps the engine's contract for one departure; `done` is its diary.

    The states come one after the other, each as soon as somebody waits for it.
    """

    states: list[Replicated]
    replies: dict[type[Command], Reply] = field(default_factory=dict)
    done: list[object] = field(default_factory=list)
    leases: list[bool] = field(default_factory=lambda: [False])
    """Whether the lease is valid, one look after the other."""
    identity: Name = Name()

    @property
    def runtime(self) -> "FakeEngine":
        """The engine waits by itself here."""
        return self

    @property
    def machine(self) -> "FakeEngine":
        """The engine knows its facts by itself here."""
        return self

    def facts(self, now: float) -> Dismissed:
        """Say that the voters go on without this node."""
        del now
        if len(self.leases) > 1:
            return Dismissed(lease_valid=self.leases.pop(0))
        return Dismissed(lease_valid=self.leases[0])

    def state(self) -> Replicated:
        """Return the newest state."""
        return self.states[0]

    async def changed(self, since: int) -> None:
        """Go on to the next state, which must be newer."""
        self.done.append("waited")
        del self.states[0]
        assert self.states[0].index > since

    async def propose(self, command: Command, request: str = "") -> Reply:
        """Note the command; answer as told."""
        self.done.append(command)
        return self.replies.get(type(command), Accepted(index=9))

    def release_exclusive(self) -> None:
        """Note that the lease was given up."""
        self.done.append("gave up")


def _depart(engine: FakeEngine) -> Reply:
    return asyncio.run(leave_cluster(cast("Engine", engine), "alice"))


def test_a_node_leaves_in_this_order() -> None:
    """Standby, empty, lease given up, and only then no member any more."""
    engine = FakeEngine([_running(N1, 5), Replicated(index=6)])

    reply = _depart(engine)

    assert isinstance(reply, Accepted)
    hold, waited, gave_up, removal = engine.done
    assert isinstance(hold, SetHold)
    assert (hold.hold.kind, hold.hold.node) == (HoldKind.STANDBY, N1)
    assert (waited, gave_up) == ("waited", "gave up")
    assert isinstance(removal, RemoveMember)
    assert (removal.node, removal.author) == (N1, "alice")


def test_who_is_needed_stops_nothing_first() -> None:
    """A witness alone could not go on: that is said before anything is drained."""
    members = tuple(
        Member(
            name=name,
            raft_id=number,
            address="",
            session=1,
            state=MemberState.ONLINE,
            is_witness=name == N2,
        )
        for number, name in enumerate((N1, N2), start=1)
    )
    engine = FakeEngine([replace(_running(N1, 5), members=members)])

    reply = _depart(engine)

    assert isinstance(reply, Refused)
    assert engine.done == []


def test_what_runs_elsewhere_is_not_waited_for() -> None:
    """Only what is here must go."""
    engine = FakeEngine([_running(N2, 5)])

    _depart(engine)

    assert "waited" not in engine.done


def test_it_waits_until_the_last_resource_is_gone() -> None:
    """Every change of the state is looked at, and not only the first."""
    engine = FakeEngine([_running(N1, 5), _running(N1, 6), Replicated(index=7)])

    _depart(engine)

    assert engine.done.count("waited") == 2


def test_who_is_alone_waits_for_the_end_of_the_lease() -> None:
    """Until then its guard holds what must exist only once; nobody is asked."""
    engine = FakeEngine([_running(N1, 5)], leases=[True, True, False])

    asyncio.run(release_lease(cast("Engine", engine)))

    assert engine.done == ["gave up"]
    assert engine.leases == [False]


def test_without_quorum_nothing_is_given_up() -> None:
    """The standby was not committed, so nobody takes over what runs here."""
    engine = FakeEngine([_running(N1, 5)], replies={SetHold: REFUSED})

    reply = _depart(engine)

    assert reply == REFUSED
    assert len(engine.done) == 1


def test_a_refused_removal_is_the_answer() -> None:
    """The node stays a member, on standby, and says why."""
    engine = FakeEngine([Replicated(index=5)], replies={RemoveMember: REFUSED})

    assert _depart(engine) == REFUSED
