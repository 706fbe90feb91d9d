"""Decide whether a promotion is refused because the instance may lack data.

There are two reasons. A former primary lacks what its successor has committed. And with
N synchronous replicas, a commit is only known to be on N + 1 servers, so it may be
on none of the running ones if more than N are missing. Otherwise one of those has every
commit, and the agent must choose it. See docs/explanation/promotable-clones.md.
"""

from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace
from typing import Protocol

from clusterd.model.activity import may_be_promoted
from clusterd.model.configuration import Configuration
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName
from clusterd.model.promotion import Promotion, promotion_score
from clusterd.model.resource import Clone, names_within, primitives_of
from clusterd.model.result import ExitCode, Outcome
from clusterd.model.status import HoldKind, NodeHistory, Status

_RUNNING = (
    ExitCode.SUCCESS,
    ExitCode.PROMOTED,
    ExitCode.DEGRADED,
    ExitCode.PROMOTED_DEGRADED,
)


class ClusterFacts(Protocol):
    """What the replicated state and the scheduler's input have in common."""

    @property
    def configuration(self) -> Configuration:
        """The configuration in force."""

    @property
    def members(self) -> tuple[Member, ...]:
        """The members, whatever their state."""

    @property
    def status(self) -> Status:
        """The operation histories, holds, attributes and promotions."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DataRefusal:
    """Why only an operator may promote an instance."""

    reason: str
    """Completes the sentence `NODE is ...`."""
    missing: tuple[NodeName, ...] = ()
    """The servers that may have the only copies of a commit, if that is the reason."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CommitCopies:
    """Each commit is on `primary`, and on `tolerated` more of the `servers`."""

    primary: NodeName
    servers: tuple[NodeName, ...]
    followers: tuple[NodeName, ...]
    """The servers whose data an agent can compare."""
    tolerated: int
    is_recorded: bool = False
    """The agent has recorded this, and a demoted primary may run no server."""
    replica_kind: str = "replica"
    outdated: tuple[NodeName, ...] = ()
    """The servers that no longer have their commits."""

    def refusal(self, node: NodeName, running: set[NodeName]) -> DataRefusal | None:
        """Say why `node` may not be promoted beside the `running` instances."""
        if node in self.outdated:
            return DataRefusal(reason="outdated after a restore of data")
        if node == self.primary:
            return None
        compared = (*self.followers, *([] if self.is_recorded else [self.primary]))
        present = running.intersection(compared).difference(self.outdated)
        if node not in present:
            kind = self.replica_kind
            return DataRefusal(reason=f"not known to run as a {kind} of {self.primary}")
        missing = tuple(each for each in self.servers if each not in present)
        if self.primary in present or len(missing) <= self.tolerated:
            return None
        reason = f"a replica that may lack commits held by {', '.join(missing)}"
        return DataRefusal(reason=reason, missing=missing)


def data_refusals(
    state: ClusterFacts,
    clone: Clone,
    nodes: Iterable[NodeName],
    *,
    without: Collection[NodeName] = (),
) -> dict[NodeName, DataRefusal]:
    """Return those of `nodes` on which a promotion could lose data, with the reason.

    The instances on the nodes `without` are assumed to have failed.
    """
    last = state.status.promotion_of(clone.name)
    if last is None:
        return {}
    copies = commit_copies(state, clone, last)
    running = staying_instances(state, clone).difference(without) if copies else set()
    accepted = forced_promotions(state, clone)
    found = {}
    for node in nodes:
        if node in last.outdated:
            found[node] = DataRefusal(reason="a former primary that may lack data")
        elif copies and node not in accepted and (why := copies.refusal(node, running)):
            found[node] = why
    return found


def commit_copies(
    state: ClusterFacts, clone: Clone, last: Promotion
) -> CommitCopies | None:
    """Return where the commits are; None if the replication is asynchronous."""
    if (record := state.status.replication_of(clone.name)) is not None:
        return CommitCopies(
            primary=record.primary,
            servers=tuple(sorted((record.primary, *record.synchronous))),
            followers=record.synchronous,
            tolerated=record.copies,
            is_recorded=True,
            replica_kind=record.replica_kind,
            outdated=record.outdated,
        )
    if not clone.synchronous_replicas:
        return None
    return CommitCopies(
        primary=last.node,
        servers=last.servers,
        followers=last.followers,
        tolerated=clone.synchronous_replicas,
    )


def required_replicas(state: ClusterFacts, clone: Clone) -> int:
    """Return the number of replicas without which commits do not return."""
    record = state.status.replication_of(clone.name)
    return (clone.synchronous_replicas or 0) if record is None else record.required


def forced_promotions(state: ClusterFacts, clone: Clone) -> set[NodeName]:
    """Return the target of the clone's `move --override outdated`, if any."""
    moves = (each for each in state.status.moves if each.resource == clone.name)
    return {each.node for each in moves if each.accepts_outdated and each.node}


def staying_instances(state: ClusterFacts, clone: Clone) -> set[NodeName]:
    """Return the nodes whose instance runs without a failure and is not to stop.

    A transition stops instances before it promotes, so the agent would not compare one
    that is banned or in standby.
    """
    return _healthy_instances(state, clone) - leaving_nodes(state, clone)


def leaving_nodes(state: ClusterFacts, clone: Clone) -> set[NodeName]:
    """Return the nodes that are in standby, or from which the clone is banned."""
    status, names = state.status, names_within(clone)
    leaving = {each.name for each in state.configuration.nodes if each.standby}
    leaving.update(
        each.node
        for each in status.holds
        if each.node and not each.is_promotion
        if each.kind is HoldKind.STANDBY
        or (each.kind is HoldKind.BAN and each.resource in names)
    )
    return leaving


def track_replicas(
    state: ClusterFacts, clone: Clone, last: Promotion | None
) -> Promotion | None:
    """Return the clone's updated record `last` with its `servers` and `followers`.

    `state` still has the previous record. A server is never dropped, not even by a
    promotion: no result shows that the others have since received its commits.
    """
    if last is None:
        return None
    last = _without_recorded_servers(state, last)
    if not clone.synchronous_replicas:
        return replace(last, servers=(), followers=()) if last.servers else last
    status, healthy = state.status, _healthy_instances(state, clone)
    before = status.promotion_of(clone.name) or last
    # A replica can acknowledge a commit before the result of its start is recorded.
    started = (
        node
        for part in primitives_of(clone)
        for node in status.nodes_with(part.name)
        if _has_started(status.of(node, part.name))
    )
    servers = {*before.servers, last.node, *started}
    # A node that joins under the name of a removed one has other data.
    followers = {each.name for each in state.members if each.name in last.followers}
    primary = (status.of(last.node, each.name) for each in primitives_of(clone))
    if last.node in healthy and all(map(may_be_promoted, primary)):
        # Only the agent of a running primary can tell which replicas are connected.
        followers -= healthy
        for node in healthy.difference(last.outdated, [last.node]):
            score = promotion_score(clone, status.attributes_on(node))
            if score is not None and score >= 0:
                followers.add(node)
    return replace(
        last, servers=tuple(sorted(servers)), followers=tuple(sorted(followers))
    )


def _without_recorded_servers(state: ClusterFacts, last: Promotion) -> Promotion:
    """Drop the servers from `outdated` that the replication record shows as current.

    Otherwise each of the two could refuse the only instance that the other allows.
    """
    record = state.status.replication_of(last.clone)
    if record is None or not last.outdated:
        return last
    current = {record.primary, *set(record.synchronous).intersection(record.connected)}
    return replace(last, outdated=tuple(e for e in last.outdated if e not in current))


def _healthy_instances(state: ClusterFacts, clone: Clone) -> set[NodeName]:
    parts = [each.name for each in primitives_of(clone)]
    return {
        each.name
        for each in state.members
        if each.state is MemberState.ONLINE
        and all(_is_healthy(state.status.of(each.name, name)) for name in parts)
    }


def _is_healthy(history: NodeHistory | None) -> bool:
    return (
        history is not None
        and _was_running(history)
        and history.failure is None
        and all(each.operation not in ("start", "stop") for each in history.pending)
    )


def _has_started(history: NodeHistory | None) -> bool:
    return history is not None and (
        _was_running(history)
        or history.started is not None
        or any(each.operation == "start" for each in history.pending)
    )


def _was_running(history: NodeHistory) -> bool:
    """Tell whether the last one-off operation left the primitive running."""
    last = history.last
    return (
        last is not None
        and last.operation != "stop"
        and last.outcome is Outcome.DONE
        and last.code in _RUNNING
    )
