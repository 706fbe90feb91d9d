"""Convert node heartbeats and their acknowledgements to and from protobuf.

A heartbeat (`Renew`) also asks to renew the sending node's lease.
"""

from collections.abc import Sequence

from clusterd.membership.heartbeat import Refusal, Renew, RenewAck, Saved
from clusterd.model.helper import Helper
from clusterd.model.lineage import Lineage
from clusterd.model.membership import WatchdogCaveat
from clusterd.model.names import NodeName
from clusterd.model.tiebreaker import TiebreakerReport
from clusterd.wire.raft import takeovers_from_wire, takeovers_to_wire
from clusterd.wire.v1 import peers_pb2

_CAVEATS = {each.value: each for each in WatchdogCaveat}


def renew_to_wire(renew: Renew) -> peers_pb2.Renew:
    """Return a renewal as protobuf."""
    return peers_pb2.Renew(
        sender=renew.sender,
        session=renew.session,
        sequence=renew.sequence,
        sent_at=renew.sent_at,
        boot=renew.boot,
        instance=renew.instance,
        heard={str(name): age for name, age in renew.heard.items()},
        refusals=map(_refusal_to_wire, renew.refusals),
        forfeited=renew.forfeited,
        released=renew.released,
        has_filter=renew.has_filter,
        watchdog=renew.watchdog,
        watchdog_caveat=renew.watchdog_caveat.value if renew.watchdog_caveat else "",
        version=renew.version,
        saved=_saved_to_wire(renew.saved),
        raft_id=renew.raft_id,
        covers_remotes=renew.covers_remotes,
        stalled=renew.stalled,
        has_stale_view=renew.has_stale_view,
        overdue=sorted(each.value for each in renew.overdue),
        lineage=lineage_to_wire(renew.lineage),
        write_time=renew.write_time,
        idle_voters=renew.idle_voters,
        idle_peers=renew.idle_peers,
        tiebreaker=_tiebreaker_to_wire(renew.tiebreaker),
        evicted=renew.evicted,
        has_stopped_unleased=renew.has_stopped_unleased,
        is_exiting=renew.is_exiting,
    )


def renew_from_wire(wire: peers_pb2.Renew) -> Renew:
    """Return the renewal in a protobuf message."""
    return Renew(
        sender=NodeName(wire.sender),
        session=wire.session,
        sequence=wire.sequence,
        sent_at=wire.sent_at,
        boot=wire.boot,
        instance=wire.instance,
        heard={NodeName(name): age for name, age in wire.heard.items()},
        refusals=tuple(map(_refusal_from_wire, wire.refusals)),
        forfeited=wire.forfeited,
        released=wire.released,
        has_filter=wire.has_filter,
        watchdog=wire.watchdog,
        watchdog_caveat=_CAVEATS.get(wire.watchdog_caveat),
        version=wire.version,
        saved=_saved_from_wire(wire.saved) if wire.HasField("saved") else None,
        raft_id=wire.raft_id,
        covers_remotes=wire.covers_remotes,
        stalled=tuple(map(NodeName, wire.stalled)),
        has_stale_view=wire.has_stale_view,
        overdue=_helpers_from_wire(wire.overdue),
        lineage=lineage_from_wire(wire),
        write_time=wire.write_time,
        idle_voters=tuple(wire.idle_voters),
        idle_peers=tuple(map(NodeName, wire.idle_peers)),
        tiebreaker=_tiebreaker_from_wire(wire),
        evicted=tuple(map(NodeName, wire.evicted)),
        has_stopped_unleased=wire.has_stopped_unleased,
        is_exiting=wire.is_exiting,
    )


def ack_to_wire(ack: RenewAck) -> peers_pb2.RenewAck:
    """Return an acknowledgement as protobuf."""
    return peers_pb2.RenewAck(
        sender=ack.sender,
        session=ack.session,
        sequence=ack.sequence,
        sent_at=ack.sent_at,
        granted=ack.granted,
        remembered=_saved_to_wire(ack.remembered),
        raft_id=ack.raft_id,
        voters=[peers_pb2.VoterSet(raft_ids=sorted(each)) for each in ack.voters],
        leader=ack.leader,
        applied=ack.applied,
        view=ack.view,
        has_diverged=ack.has_diverged,
    )


def ack_from_wire(wire: peers_pb2.RenewAck) -> RenewAck:
    """Return the acknowledgement in a protobuf message."""
    has_saved = wire.HasField("remembered")
    return RenewAck(
        sender=NodeName(wire.sender),
        session=wire.session,
        sequence=wire.sequence,
        sent_at=wire.sent_at,
        granted=wire.granted,
        remembered=_saved_from_wire(wire.remembered) if has_saved else None,
        raft_id=wire.raft_id,
        voters=tuple([frozenset(each.raft_ids) for each in wire.voters]),
        leader=wire.leader,
        applied=wire.applied,
        view=wire.view,
        has_diverged=wire.has_diverged,
    )


def lineage_to_wire(lineage: Lineage | None) -> peers_pb2.Lineage | None:
    """Return a log's lineage as protobuf."""
    if lineage is None:
        return None
    takeovers = takeovers_to_wire(lineage.takeovers)
    return peers_pb2.Lineage(
        takeovers=takeovers,
        leader_term=lineage.leader_term,
        is_waiting=lineage.is_waiting,
        served_wall=lineage.served_wall,
    )


def lineage_from_wire(wire: peers_pb2.Renew | peers_pb2.Hello) -> Lineage | None:
    """Return the lineage in a protobuf message, if it has one."""
    if not wire.HasField("lineage"):
        return None
    found = wire.lineage
    return Lineage(
        takeovers=takeovers_from_wire(found.takeovers),
        leader_term=found.leader_term,
        is_waiting=found.is_waiting,
        served_wall=found.served_wall if found.HasField("served_wall") else None,
    )


def _tiebreaker_to_wire(
    report: TiebreakerReport | None,
) -> peers_pb2.TiebreakerReport | None:
    if report is None:
        return None
    return peers_pb2.TiebreakerReport(
        token=report.token,
        has_won_test=report.has_won_test,
        is_used_up=report.is_used_up,
        fault=report.fault,
    )


def _tiebreaker_from_wire(renew: peers_pb2.Renew) -> TiebreakerReport | None:
    if not renew.HasField("tiebreaker"):
        return None
    wire = renew.tiebreaker
    return TiebreakerReport(
        token=wire.token,
        has_won_test=wire.has_won_test if wire.HasField("has_won_test") else None,
        is_used_up=wire.is_used_up,
        fault=wire.fault,
    )


def _saved_to_wire(saved: Saved | None) -> peers_pb2.Saved | None:
    if saved is None:
        return None
    return peers_pb2.Saved(
        raft_id=saved.raft_id,
        term=saved.term,
        vote=saved.vote,
        last_term=saved.last_term,
        last_index=saved.last_index,
    )


def _saved_from_wire(wire: peers_pb2.Saved) -> Saved:
    return Saved(
        raft_id=wire.raft_id,
        term=wire.term,
        vote=wire.vote,
        last_term=wire.last_term,
        last_index=wire.last_index,
    )


def _refusal_to_wire(refusal: Refusal) -> peers_pb2.Refusal:
    return peers_pb2.Refusal(
        node=refusal.node,
        session=refusal.session,
        index=refusal.index,
        ack_age=refusal.ack_age,
    )


def _refusal_from_wire(wire: peers_pb2.Refusal) -> Refusal:
    return Refusal(
        node=NodeName(wire.node),
        session=wire.session,
        index=wire.index,
        ack_age=wire.ack_age,
    )


def _helpers_from_wire(names: Sequence[str]) -> frozenset[Helper]:
    """Return the helpers that this version knows."""
    return frozenset(e for e in Helper if e.value in names) if names else frozenset()
