"""The order of steps when a node leaves the cluster."""

import asyncio
from dataclasses import dataclass, field
from typing import cast

from clusterd.daemon.engine.full import Engine
from clusterd.daemon.membership.leave import leave_cluster, release_lease
from clusterd.model.names import InstanceName, NodeName, ResourceName
from clusterd.model.result import OperationResult
from clusterd.model.status import HoldKind, NodeHistory, Status, history_key
from clusterd.node.settings import NodeSettings
from clusterd.safety.timing import DEFAULT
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
    """The part of the identity that `leave_cluster` reads."""

    name: NodeName = N1


@dataclass(frozen=True)
class Dismissed:
    """The facts of a node that is no longer a voter."""

    is_raft_member: bool = False
    leader: NodeName | None = None
    lease_valid: bool = False


@dataclass
class FakeEngine:
    """An engine that records calls in `done` and steps through `states`."""

    states: list[Replicated]
    replies: dict[type[Command], Reply] = field(default_factory=dict)
    done: list[object] = field(default_factory=list)
    leases: list[bool] = field(default_factory=lambda: [False])
    """The lease validity returned by successive calls of `facts`."""
    identity: Name = Name()
    settings = NodeSettings(name=N1, raft_id=1, instance="", timing=DEFAULT)
    wait_until = Engine.wait_until

    @property
    def runtime(self) -> "FakeEngine":
        return self

    @property
    def machine(self) -> "FakeEngine":
        return self

    def facts(self, now: float) -> Dismissed:
        del now
        if len(self.leases) > 1:
            return Dismissed(lease_valid=self.leases.pop(0))
        return Dismissed(lease_valid=self.leases[0])

    def state(self) -> Replicated:
        return self.states[0]

    async def changed(self, since: int) -> None:
        """Advance to the next state, which must be newer."""
        self.done.append("waited")
        del self.states[0]
        assert self.states[0].index > since

    async def propose(self, command: Command, request: str = "") -> Reply:
        self.done.append(command)
        return self.replies.get(type(command), Accepted(index=9))

    def remove_runtime_files(self) -> None:
        self.done.append("cleaned")

    def release_exclusive(self) -> None:
        self.done.append("released")


def _depart(engine: FakeEngine) -> Reply:
    return asyncio.run(leave_cluster(cast("Engine", engine), "alice"))


def test_leave_drains_then_releases_then_removes() -> None:
    engine = FakeEngine([_running(N1, 5), Replicated(index=6)])

    reply = _depart(engine)

    assert isinstance(reply, Accepted)
    hold, *steps, removal = engine.done
    assert isinstance(hold, SetHold)
    assert (hold.hold.kind, hold.hold.node) == (HoldKind.STANDBY, N1)
    assert steps == ["waited", "cleaned", "released"]
    assert isinstance(removal, RemoveMember)
    assert (removal.node, removal.author) == (N1, "alice")


def test_leave_does_not_wait_for_resources_on_other_nodes() -> None:
    engine = FakeEngine([_running(N2, 5)])

    _depart(engine)

    assert "waited" not in engine.done


def test_leave_waits_through_several_state_changes() -> None:
    engine = FakeEngine([_running(N1, 5), _running(N1, 6), Replicated(index=7)])

    _depart(engine)

    assert engine.done.count("waited") == 2


def test_release_lease_waits_for_expiry_and_proposes_nothing() -> None:
    engine = FakeEngine([_running(N1, 5)], leases=[True, True, False])

    asyncio.run(release_lease(cast("Engine", engine)))

    assert engine.done == ["released"]
    assert engine.leases == [False]


def test_leave_releases_nothing_if_standby_is_refused() -> None:
    engine = FakeEngine([_running(N1, 5)], replies={SetHold: REFUSED})

    reply = _depart(engine)

    assert reply == REFUSED
    assert len(engine.done) == 1


def test_leave_returns_a_refused_removal() -> None:
    engine = FakeEngine([Replicated(index=5)], replies={RemoveMember: REFUSED})

    assert _depart(engine) == REFUSED
