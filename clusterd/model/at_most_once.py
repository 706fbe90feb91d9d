"""The at-most-once rule: which nodes prevent the start or promotion of a resource.

An exclusive resource starts only if no other member may have it active, and an instance
is promoted only if fewer than `promoted-max` others may be promoted. The log enforces
this, the scheduler's adapter plans by it, and `status` lists what it holds back.

A member counts until its own results show otherwise (`model.activity`), so one that was
never probed counts too. These are all the exceptions:

- A resource that is not exclusive (`model.exclusive`) has no limit. The instances of an
  anonymous clone have none for their starts, unless the clone has only one.
- An offline or pending member runs no exclusive resource.
- A lost member is cleared of one release class after another.
- A remote member has never run a resource that may not run there and has no history.
- The source of a live migration does not prevent the arrival on its target.
- A primary that is down does not prevent a promotion, although its stop has failed; see
  `is_crashed_primary`.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace

from clusterd.model.activity import may_be_active, may_be_promoted
from clusterd.model.cluster import ClusterState
from clusterd.model.configuration import Configuration
from clusterd.model.exclusive import release_in_force, release_of
from clusterd.model.format_changes import OBSERVED_STOPS_FORMAT
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.promotion import Promotion
from clusterd.model.protection import Suspension
from clusterd.model.remote_placement import may_run_on
from clusterd.model.resource import Clone, Release
from clusterd.model.result import Outcome
from clusterd.model.status import NodeHistory, Status

STARTS = frozenset({"start", "migrate_from"})


@dataclass(frozen=True, slots=True, kw_only=True)
class Holder:
    """A member on which a primitive may be active, or promoted."""

    member: Member
    name: ResourceName
    history: NodeHistory | None

    @property
    def is_pending(self) -> bool:
        """Whether an operation on that member is yet to report its result."""
        return self.history is not None and bool(self.history.pending)

    @property
    def reason(self) -> str:
        """Why the member counts: `its stop failed`."""
        history = self.history
        if self.member.state is MemberState.LOST:
            return "the node is lost"
        if history is not None and history.pending:
            return f"its {history.pending[0].operation} is in progress"
        if history is None or history.last is None:
            return "it has not been probed"
        result = history.failure or history.last
        action = "probe" if result.is_probe else result.operation
        if result.leftovers:
            return f"its stop left {', '.join(result.leftovers)}"
        if history.failure is not None:
            return f"its {action} failed"
        if action == "stop":
            return f"its stop returned {result.code.value}"
        return "it has not been stopped"


@dataclass(frozen=True, slots=True, kw_only=True)
class Conflict:
    """The holders that together use up the limit of a start or promotion."""

    name: ResourceName
    holders: tuple[Holder, ...]
    is_promotion: bool = False
    limit: int = 1

    @property
    def text(self) -> str:
        """The conflict in words: `vip may still be active on n1`."""
        role = "promoted" if self.is_promotion else "active"
        nodes = ", ".join(each.member.name for each in self.holders)
        return f"{self.name} may still be {role} on {nodes or 'no node'}"

    def without(self, is_resolved: Callable[[Holder], bool]) -> "Conflict | None":
        """Return the conflict that the other holders cause, or None."""
        left = tuple(each for each in self.holders if not is_resolved(each))
        return replace(self, holders=left) if len(left) >= self.limit else None


@dataclass(frozen=True, slots=True, kw_only=True)
class AtMostOnce:
    """The rule, applied to one state of the cluster."""

    configuration: Configuration
    status: Status
    log_format: int
    hosts: Callable[[ResourceName], Iterable[Member]]
    """The members to examine for a primitive; any other has never run it."""

    @classmethod
    def of(cls, state: ClusterState) -> "AtMostOnce":
        """Return the rule for the scheduler's input."""
        return cls(
            configuration=state.configuration,
            status=state.status,
            log_format=state.log_format,
            hosts=lambda _: state.members,
        )

    def conflict(
        self, operation: str, name: ResourceName, node: NodeName | None
    ) -> Conflict | None:
        """Return what prevents `operation` on primitive `name`, or None.

        `node` None asks about any node on which the primitive is stopped.
        """
        is_limited = operation in STARTS or operation == "promote"
        if not is_limited or release_of(self.configuration, name) is None:
            return None
        top = self.configuration.top_of(name)
        clone = top if isinstance(top, Clone) else None
        if operation == "promote":
            return self._promotion_conflict(clone, name, node) if clone else None
        if clone is not None and not clone.copies and clone.maximum != 1:
            return None
        holders = tuple(
            each
            for each in self._candidates(name)
            if each.member.name != node and _may_be_active(each.history)
            if operation == "start" or not _has_migrated_to(each.history, node)
            if self._counts(each)
        )
        return Conflict(name=name, holders=holders) if holders else None

    def may_hold(self, name: ResourceName, member: Member) -> bool:
        """Tell whether `name` is exclusive and may be active on `member`."""
        history = self.status.of(member.name, name)
        return (
            _may_be_active(history)
            and release_of(self.configuration, name) is not None
            and self._counts(Holder(member=member, name=name, history=history))
        )

    def is_crashed_primary(self, history: NodeHistory | None) -> bool:
        """Tell whether this is a primary that is down, although its stop has failed.

        Agents refuse to stop a primary that has crashed, or hang. It is down if it
        consists only of processes, and its node sees nothing left after the stop. A
        former primary was released before its successor was promoted, so it is down
        unless it has been seen since.
        """
        stop = None if history is None else history.last
        if history is None or stop is None:
            return False
        if stop.operation != "stop" or not stop.is_failure:
            return False
        top = self.configuration.top_of(history_name(history.instance))
        last = None if top is None else self.status.promotion_of(top.name)
        is_former = last is not None and (
            history.node in last.outdated and history.node not in last.still_promoted
        )
        if self.log_format < OBSERVED_STOPS_FORMAT:
            is_killed = _has_crashed(history, last) and stop.outcome is Outcome.DONE
            return is_former or is_killed
        if stop.leftovers or any(e.operation == "promote" for e in history.pending):
            return False
        if is_former or stop.leftovers is None:
            return is_former
        observed = is_only_processes(history)
        # A probe that finds nothing running brings no evidence. The class is then the
        # one that the primary had before, if its agent agrees that it has crashed.
        return _has_crashed(history, last) if observed is None else observed

    def _promotion_conflict(
        self, clone: Clone, name: ResourceName, node: NodeName | None
    ) -> Conflict | None:
        # Another named instance may be promoted on the same node.
        names = (name, *(each.name for each in clone.copies if each.name != name))
        holders = tuple(
            each
            for other in names
            for each in self._candidates(other)
            if (other, each.member.name) != (name, node)
            if may_be_promoted(each.history) and self._counts(each)
            if not self.is_crashed_primary(each.history)
        )
        limit = 1 if clone.promoted_maximum is None else clone.promoted_maximum
        if len(holders) < limit:
            return None
        return Conflict(name=name, holders=holders, is_promotion=True, limit=limit)

    def _candidates(self, name: ResourceName) -> Iterator[Holder]:
        for member in self.hosts(name):
            history = self.status.of(member.name, name)
            yield Holder(member=member, name=name, history=history)

    def _counts(self, holder: Holder) -> bool:
        """Tell whether the member's state leaves open that it runs the primitive."""
        member, name, history = holder.member, holder.name, holder.history
        if member.state in (MemberState.OFFLINE, MemberState.PENDING):
            return False
        if history is None and is_excluded(
            self.configuration, self.status, member, name
        ):
            return False
        return release_in_force(self.configuration, name, history) not in member.cleared


def held_class(
    configuration: Configuration, name: ResourceName, history: NodeHistory | None
) -> Release | None:
    """Return the release class in which a node holds a primitive; None if it does not.

    The node's guard releases it by that class, and its successor waits for it.
    """
    if not _may_be_active(history):
        return None
    return release_in_force(configuration, name, history)


def is_excluded(
    configuration: Configuration, status: Status, member: Member, name: ResourceName
) -> bool:
    """Tell whether `member` is a remote member on which `name` may not run."""
    return member.is_remote and not may_run_on(configuration, status, member.name, name)


def is_only_processes(history: NodeHistory) -> bool | None:
    """Tell whether the node has found that an instance is of class `process`.

    None: it has reported no evidence. `release: process` is no substitute for it.
    """
    record = history.protection
    if record is None or record.evidence is None:
        return None
    is_leased = record.suspension is Suspension.NONE
    return is_leased and record.release is record.evidence is Release.PROCESS


def _may_be_active(history: NodeHistory | None) -> bool:
    return history is None or may_be_active(history)


def _has_crashed(history: NodeHistory, last: Promotion | None) -> bool:
    """Tell whether this is the last primary, of class `process`, reported as failed."""
    if last is None or last.node != history.node:
        return False
    return last.has_crashed and last.ends_by_kill


def _has_migrated_to(history: NodeHistory | None, node: NodeName | None) -> bool:
    """Tell whether a live migration to `node` has succeeded on its source."""
    if history is None or history.last is None or history.pending:
        return False
    last = history.last
    return (last.operation, last.peer) == ("migrate_to", node) and not last.is_failure
