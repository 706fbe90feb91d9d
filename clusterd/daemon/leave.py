"""Leaving, for good or for a moment, and missed by nobody."""

import asyncio
import contextlib

from clusterd.daemon import peer_commands
from clusterd.daemon.engine import Engine
from clusterd.host.clock import boot_time, wall_time
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.model.status import Hold, HoldKind
from clusterd.safety.timing import parse_timing
from clusterd.state.activity import may_be_active
from clusterd.state.command import RemoveMember, SetHold
from clusterd.state.membership import _check_remaining_voters
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refused, Reply

POLL_INTERVAL = 0.05
TRANSFER_TIMEOUT = 0.3
"""Seconds a stopping coordinator waits at most for another one."""


async def leave_cluster(engine: Engine, author: str) -> Reply:
    """Stand by, wait until nothing runs here, give up the lease, leave the members.

    May be cancelled while it waits; the standby remains and shows in `status`. Who
    would not be let go in the end stops nothing.
    """
    name = engine.identity.name
    left = [each for each in engine.state().members if each.name != name]
    refused = _check_remaining_voters(f"without {name}", left) if left else None
    if refused is not None:
        return refused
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
    while not _is_drained(engine.state(), name):
        await engine.runtime.changed(engine.state().index)
    engine.release_exclusive()
    reply = await engine.propose(
        RemoveMember(node=name, author=author, wall=wall_time())
    )
    if not isinstance(reply, Refused):
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(
                parse_timing(engine.identity.timing).removal_grace
            ):
                await _wait_until_removed(engine)
    return reply


async def step_down(engine: Engine) -> None:
    """Let another node coordinate, if this one does: it is about to stop.

    Else nobody would, until the others had missed it and held an election.
    """
    own = engine.identity.name
    candidates = [
        each.name
        for each in engine.state().hosts
        if each.state is MemberState.ONLINE and each.name != own
    ]
    if not candidates or not engine.machine.facts(boot_time()).is_leader:
        return
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(TRANSFER_TIMEOUT):
            await peer_commands.send(engine, candidates[0], peer_commands.CAMPAIGN)
            while engine.state().coordinator == own:
                await engine.runtime.changed(engine.state().index)


async def release_lease(engine: Engine) -> None:
    """Return when this node holds nothing that may exist only once.

    For a node that nobody hears any more: there is no one to be missed by, and its
    lease has ended or soon will.
    """
    engine.release_exclusive()
    while True:
        if not engine.machine.facts(boot_time()).lease_valid:
            return
        await asyncio.sleep(POLL_INTERVAL)


async def _wait_until_removed(engine: Engine) -> None:
    """Return when the voters go on without this node.

    Until then its vote may be needed for that very decision. The leader falls
    silent towards a node it has dismissed, which is the sign when this node does
    not hear of the decision itself.
    """
    while True:
        facts = engine.machine.facts(boot_time())
        if not facts.is_raft_member or facts.leader is None:
            return
        await asyncio.sleep(POLL_INTERVAL)


def _is_drained(state: Replicated, name: NodeName) -> bool:
    own = [h for h in state.status.history.values() if h.node == name]
    return not any(may_be_active(each) for each in own)
