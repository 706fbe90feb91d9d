"""Detect a Raft log that was rolled back, for example by restoring a VM snapshot.

Such a voter has lost votes and entries it acknowledged, so committed entries could be
lost. At startup a node stays out of Raft until a majority, counting itself, has
acknowledged its renewals without reporting a later log position for it. Peers remember
positions only since their own start, so the check misses a rollback if all of them
restarted or were cut off.

A log from when this node was the only member lists no peers, so the node starts at
once. It stops when it hears from a member whose Raft ID it has not yet assigned.
"""

from clusterd.membership.heartbeat import Saved
from clusterd.membership.machine import MembershipMachine
from clusterd.node.effects import Effect, Stop
from clusterd.node.raft_driver import RaftDriver
from clusterd.raft.message import Message, MessageKind
from clusterd.safety.lease import has_majority
from clusterd.state.replicated import Replicated

_REJOIN_HINT = (
    "hint: on another member run `clusterctl node remove NAME` and `clusterctl cluster"
    " token`; on this node delete the data directory, start clusterd and run"
    " `clusterctl cluster join TOKEN`. The other members have the full Raft log"
)
_UNKNOWN_MEMBER_STOP = Stop(
    reason="this node's Raft log lists no other member, but another member of the"
    f" cluster has contacted it: was the log restored from a backup? {_REJOIN_HINT}",
    restart=False,
)


def verify_log(
    driver: RaftDriver, membership: MembershipMachine, state: Replicated
) -> list[Stop]:
    """Mark the log as verified once a majority reports no rollback.

    Returns a `Stop` as soon as one peer reports a rollback.
    """
    if _is_unassigned_id(membership.newest_id, driver, state):
        return [_UNKNOWN_MEMBER_STOP]
    if driver.is_log_verified:
        return []
    confirmed = [driver.saved.raft_id]
    for peer, remembered in membership.rollback_reports.items():
        if remembered is not None:
            return [_rollback_stop(driver.saved, remembered, peer)]
        confirmed.append(membership.raft_id(peer))
    driver.is_log_verified = has_majority(driver.voters, confirmed)
    return []


def step_unless_rolled_back(
    driver: RaftDriver, message: Message, state: Replicated
) -> list[Effect]:
    """Pass a message to Raft, or return a `Stop` if it reveals a rollback.

    A leader's heartbeat commits only entries that this node has acknowledged.
    """
    if _is_unassigned_id(message.sender, driver, state):
        return [_UNKNOWN_MEMBER_STOP]
    end = driver.saved.last_index
    if message.kind is MessageKind.HEARTBEAT and message.commit > end:
        text = (
            f"this node's Raft log ends at entry {end}, but the node had already"
            f" acknowledged entry {message.commit}: was the log restored from a"
            f" backup? {_REJOIN_HINT}"
        )
        return [Stop(reason=text, restart=False)]
    driver.step(message)
    return []


def _is_unassigned_id(raft_id: int, driver: RaftDriver, state: Replicated) -> bool:
    """Return whether this node is the only member and never assigned that ID."""
    return raft_id >= state.next_raft_id > 1 and not driver.has_peers


def _rollback_stop(saved: Saved, remembered: Saved, peer: str) -> Stop:
    text = (
        f"this node's Raft log ends at entry {saved.last_index} of term {saved.term},"
        f" but {peer} has seen it reach entry {remembered.last_index} of term"
        f" {remembered.term}: was the log restored from a backup? This node has lost"
        f" acknowledged votes or entries and must not vote; {_REJOIN_HINT}"
    )
    return Stop(reason=text, restart=False)
