"""Leave the cluster gracefully, or hand over leadership before the daemon stops."""

import asyncio
import contextlib

from clusterd.daemon.engine.base import AnyEngine
from clusterd.daemon.engine.full import Engine
from clusterd.host.clock import steady_time, wall_time
from clusterd.model.activity import may_be_active
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.model.status import Hold, HoldKind
from clusterd.state.command import RemoveMember, SetHold
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refused, Reply
from clusterd.wire.peer_calls import CAMPAIGN

POLL_INTERVAL = 0.05
TRANSFER_TIMEOUT = 0.3
"""Seconds that a stopping coordinator waits for the leadership transfer."""


async def leave_cluster(engine: Engine, author: str) -> Reply:
    """Enter standby, wait until drained, release the lease, then remove this member.

    If the wait is cancelled, the node stays in standby, as `status` shows.
    """
    name = engine.identity.name
    if (refused := await drain(engine, author)) is not None:
        return refused
    reply = await engine.propose(
        RemoveMember(node=name, author=author, wall=wall_time())
    )
    if not isinstance(reply, Refused):
        grace = engine.machine.settings.timing.removal_grace
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(grace):
                await _wait_until_removed(engine)
    return reply


async def drain(engine: AnyEngine, author: str) -> Refused | None:
    """Enter standby, wait until nothing runs here, and release the lease."""
    name = engine.identity.name
    hold = Hold(
        kind=HoldKind.STANDBY,
        node=name,
        author=author,
        message="leaving the cluster",
        since_wall=wall_time(),
    )
    reply = await engine.propose(SetHold(hold=hold))
    if isinstance(reply, Refused):
        return reply
    await engine.wait_until(lambda state: _is_drained(state, name))
    engine.remove_runtime_files()
    engine.release_exclusive()
    return None


async def step_down(engine: Engine) -> None:
    """Transfer leadership before this node stops, if it is the leader.

    Otherwise the cluster has no coordinator until an election timeout has passed.
    """
    own = engine.identity.name
    candidates = [
        each.name
        for each in engine.state().hosts
        if each.state is MemberState.ONLINE and each.name != own and not each.is_remote
    ]
    if not candidates or not engine.machine.facts(steady_time()).is_leader:
        return
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(TRANSFER_TIMEOUT):
            await engine.calls.call(CAMPAIGN, candidates[0], "")
            await engine.wait_until(lambda state: state.coordinator != own)


async def release_alone(engine: AnyEngine, author: str) -> None:
    """Give up the resources of a node whose removal cannot be committed.

    In a split brain it may still have a leader. It then drains first, because the end
    of a lease does not stop every resource, and the leader would start them again.
    """
    facts = engine.machine.facts(steady_time())
    if facts.diverged and facts.leader is not None:
        await drain(engine, author)
    await release_lease(engine)


async def release_lease(engine: AnyEngine) -> None:
    """Release all exclusive resources and wait until the lease has ended.

    For a node without quorum, which cannot drain through the log.
    """
    engine.release_exclusive()
    while True:
        if not engine.machine.facts(steady_time()).lease_valid:
            return
        await asyncio.sleep(POLL_INTERVAL)


async def _wait_until_removed(engine: Engine) -> None:
    """Wait until this node is no longer in the Raft voter configuration.

    Its vote may be needed to commit that very change. The leader stops contacting a
    removed node, so losing the leader also counts as removal.
    """
    while True:
        facts = engine.machine.facts(steady_time())
        if not facts.is_raft_member or facts.leader is None:
            return
        await asyncio.sleep(POLL_INTERVAL)


def _is_drained(state: Replicated, name: NodeName) -> bool:
    return not any(may_be_active(each) for each in state.status.histories_on(name))
