"""Propose commands to the Raft log, retry them until applied, and route replies.

Each proposal has a request ID, so applying a duplicate has no effect.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass

from clusterd.model.fencing import FenceAction
from clusterd.model.history import HistoryEntry
from clusterd.model.note import Level, Note
from clusterd.model.result import OperationResult
from clusterd.node.effects import Effect, LogNote, Respond
from clusterd.node.inputs import ClientRequest
from clusterd.node.lease import exclusive_on
from clusterd.node.raft_driver import RaftDriver
from clusterd.node.state_machine import Applied, StateMachine
from clusterd.raft.entry import Entry
from clusterd.state.command import (
    Admit,
    Command,
    EndFencing,
    Intend,
    Record,
    StartFencing,
    TakeOver,
    single_commands,
)
from clusterd.state.reply import Refusal, Refused

RETRY_INTERVAL = 0.5
"""Seconds before the first retry; later retries wait as long as the proposal's age.

Proposals are rarely lost, and duplicates add load to voters that are already slow.
"""
PROPOSAL_TIMEOUT = 30.0
"""Seconds after which a proposal that was not applied is abandoned."""
MAX_PENDING_PROPOSALS = 1000
_AWAITED = (TakeOver, Intend, EndFencing)
"""The coordinator proposes these only once and waits for them, so no limit applies."""


@dataclass(slots=True)
class PendingProposal:
    """A command submitted on this node that has not been applied yet."""

    request: str
    command: Command
    correlation_id: int | None
    since: float
    next_at: float
    from_coordinator: bool = False
    """Issued by the local coordinator; dropped when this node loses leadership."""

    @property
    def is_awaited(self) -> bool:
        """Whether it is retried for as long as this node leads."""
        return self.from_coordinator and isinstance(self.command, _AWAITED)


class PendingProposals:
    """Assigns request IDs and schedules the retries of pending proposals."""

    def __init__(self, prefix: str) -> None:
        """`prefix` starts each request ID and must be unique to this daemon start."""
        self._prefix = prefix
        self._serial = 0
        self._proposals: dict[str, PendingProposal] = {}

    def add(
        self,
        command: Command,
        correlation_id: int | None,
        now: float,
        *,
        from_coordinator: bool = False,
        request: str = "",
    ) -> PendingProposal | None:
        """Add a command; return None if too many are pending.

        `correlation_id` identifies the client that waits for the reply, if any.
        """
        is_awaited = from_coordinator and isinstance(command, _AWAITED)
        if len(self._proposals) >= MAX_PENDING_PROPOSALS and not is_awaited:
            return None
        self._serial += 1
        request = request or f"{self._prefix}/{self._serial}"
        proposal = PendingProposal(
            request=request,
            command=command,
            correlation_id=correlation_id,
            since=now,
            next_at=now,
            from_coordinator=from_coordinator,
        )
        self._proposals[request] = proposal
        return proposal

    def __len__(self) -> int:
        """Return the number of pending proposals."""
        return len(self._proposals)

    def is_pending(self, request: str) -> bool:
        """Return whether this request was submitted and is not yet applied."""
        return request in self._proposals

    def commands(self) -> list[Command]:
        """Return the commands that are not yet applied."""
        return [each.command for each in self._proposals.values()]

    def pop(self, request: str) -> PendingProposal | None:
        """Remove and return an applied request; None if it is not pending here."""
        return self._proposals.pop(request, None)

    def drop_coordinator_commands(self) -> None:
        """Drop the commands of the local coordinator after a leadership change.

        An eviction retried by a deposed leader could hit a node that all others can
        reach.
        """
        self._proposals = {
            k: p for k, p in self._proposals.items() if not p.from_coordinator
        }

    def take_due(self, now: float) -> list[PendingProposal]:
        """Return the proposals to send now, and schedule their next retry."""
        chosen = [each for each in self._proposals.values() if each.next_at <= now]
        for each in chosen:
            each.next_at = now + max(
                RETRY_INTERVAL, min(now - each.since, PROPOSAL_TIMEOUT)
            )
        return chosen

    def resend_all(self, now: float) -> None:
        """Make all proposals due; the previous leader may have dropped them."""
        for each in self._proposals.values():
            each.next_at = now

    def pop_expired(self, now: float) -> list[PendingProposal]:
        """Remove and return the proposals that have timed out."""
        expired = [
            p
            for p in self._proposals.values()
            if now - p.since > PROPOSAL_TIMEOUT and not p.is_awaited
        ]
        for each in expired:
            del self._proposals[each.request]
        return expired

    def deadline(self) -> float | None:
        """Return when the next proposal is due."""
        if not self._proposals:
            return None
        return min(each.next_at for each in self._proposals.values())


MAX_BATCH_WAIT = 0.05
"""Maximum seconds a result waits for the previous batch, which may have been lost."""
DELAY_PER_RUNNING_AGENT = 0.004
"""Seconds a result waits per running agent, about the cost of one agent call.

A result is thus delayed no longer than the node is busy anyway.
"""
MONITOR_RESULT_DELAY = 0.25
"""Seconds a successful recurring monitor result waits; nothing depends on it."""


class ResultBatcher:
    """Batches operation results so that many agents need few Raft rounds.

    Results accumulate while other agents run or an earlier batch is pending. A lone
    result or a failure waits only for an earlier batch.
    """

    def __init__(self, pending: PendingProposals) -> None:
        self._pending = pending
        self._results: list[OperationResult] = []
        self._submitted: dict[str, list[OperationResult]] = {}
        """The pending batches by request ID, oldest first."""
        self._due = math.inf
        self._wait_until = 0.0

    def add(self, result: OperationResult, now: float, under_way: int = 0) -> None:
        """Queue a result unless it is pending; `under_way` agents are still running."""
        is_open = self._pending.is_pending
        self._submitted = {r: some for r, some in self._submitted.items() if is_open(r)}
        if any(result in some for some in self._submitted.values()):
            return
        if result not in self._results:
            self._results.append(result)
        wait = (
            MONITOR_RESULT_DELAY
            if result.interval
            else under_way * DELAY_PER_RUNNING_AGENT
        )
        wait = 0.0 if result.is_failure else wait
        self._due = min(self._due, now + wait)

    def withdraw(self, is_outdated: Callable[[OperationResult], bool]) -> None:
        """Drop the batches with such a result; the executor reports the rest again."""
        self._results = [each for each in self._results if not is_outdated(each)]
        for request, results in self._submitted.items():
            if any(map(is_outdated, results)):
                self._pending.pop(request)

    def deadline(self) -> float | None:
        """Return when `flush` must be called next, or None."""
        if not self._results:
            return None
        is_open = any(self._pending.is_pending(each) for each in self._submitted)
        return max(self._due, self._wait_until) if is_open else self._due

    def flush(self, now: float) -> None:
        """Submit the queued results as one command if they are due."""
        due = self.deadline()
        if due is None or now < due:
            return
        record = Record(results=tuple(self._results))
        proposal = self._pending.add(record, None, now)
        if proposal is not None:
            self._submitted[proposal.request] = self._results
            self._wait_until = now + MAX_BATCH_WAIT
            self._results = []
            self._due = math.inf


def _dry_run(state_machine: StateMachine, command: Command) -> str:
    """Encode, decode and apply a command on a copy; return the error, or "".

    A committed command that raises an exception would crash every daemon, again after
    each restart. Trying it first limits such a bug to one failed request.
    """
    try:
        data = state_machine.encode("", command)
        after = state_machine.preview(
            (Entry(term=0, index=state_machine.state.index + 1, data=data),)
        )
        if after.configuration != state_machine.state.configuration:
            for host in (*after.full_members, *after.remotes[:1]):
                exclusive_on(after, host.name)
    except Exception as error:  # noqa: BLE001  # Any exception is a bug.
        return f"{type(error).__name__}: {error}"
    return ""


MAX_HISTORY_PER_COMMAND = 20
"""How many of the newest history entries are checked for logging after a command."""

_DEFECT_TEXT = "internal error while validating the change; nothing was committed ({})"
_FULL_TEXT = "too many changes are waiting to be committed"

_NOTICE_KINDS = frozenset(
    {"node-lost", "node-released", "coordinator", "failed", "configured"}
)


class Proposer:
    """Submits this node's commands to the log and answers the waiting clients.

    `flush` sends all commands that are due in a single Raft proposal.
    """

    def __init__(
        self, pending: PendingProposals, driver: RaftDriver, state_machine: StateMachine
    ) -> None:
        self._pending = pending
        self._driver = driver
        self._state_machine = state_machine
        self._results = ResultBatcher(pending)
        self._last_leader = (0, 0)
        """The leader and term to which the pending proposals were last sent."""

    @property
    def is_idle(self) -> bool:
        """Whether no command and no result is waiting."""
        return not self._pending and self._results.deadline() is None

    def deadline(self) -> float | None:
        """Return when the next proposal is due; None while there is no leader."""
        if not self._driver.leader:
            return None
        proposal, record = self._pending.deadline(), self._results.deadline()
        if proposal is None:
            return record
        return proposal if record is None else min(proposal, record)

    def submit_request(self, client_request: ClientRequest, now: float) -> list[Effect]:
        """Queue a client's command, or refuse it at once."""
        correlation_id, request = client_request.correlation_id, client_request.request
        if self._pending.is_pending(request):
            return _refuse(
                correlation_id,
                f"an earlier request with the same ID ({request}) is still in progress",
                Refusal.BUSY,
            )
        if error := _dry_run(self._state_machine, client_request.command):
            text = _DEFECT_TEXT.format(error)
            note = Note(name="defect", level=Level.ERROR, text=text)
            return [LogNote(note=note), *_refuse(correlation_id, text, Refusal.DEFECT)]
        if (
            self._pending.add(
                client_request.command, correlation_id, now, request=request
            )
            is None
        ):
            return _refuse(correlation_id, _FULL_TEXT)
        return []

    def is_pending(self, request: str) -> bool:
        """Return whether this request was submitted here and is not yet applied."""
        return self._pending.is_pending(request)

    def submit_relayed(
        self, command: Command, request: str, now: float
    ) -> Refused | None:
        """Queue a command of remote members, or return why it cannot be queued."""
        # A relay builds results from checked values, so they need no trial.
        if not isinstance(command, Record) and (
            error := _dry_run(self._state_machine, command)
        ):
            return Refused(why=Refusal.DEFECT, text=_DEFECT_TEXT.format(error))
        if self._pending.add(command, None, now, request=request) is None:
            return Refused(why=Refusal.BUSY, text=_FULL_TEXT)
        return None

    def submit_report(self, command: Command, now: float) -> None:
        """Queue a command of this node for which no client waits."""
        self._pending.add(command, None, now)

    def submit_result(
        self, result: OperationResult, now: float, under_way: int
    ) -> None:
        """Queue an operation result; `under_way` agents are still running."""
        self._results.add(result, now, under_way)

    def withdraw_results(self, is_outdated: Callable[[OperationResult], bool]) -> None:
        """Stop proposing these results; one that is in a log may yet be committed."""
        self._results.withdraw(is_outdated)

    def submit_coordinator_command(self, command: Command, now: float) -> None:
        """Queue a coordinator command unless it conflicts with an uncommitted one.

        The coordinator sees only committed state. It issues a dropped command again if
        that is still needed.
        """
        # An abandoned proposal may still be in the log and get committed.
        under_way = self._pending.commands() + self._state_machine.commands()
        if not any(_conflicts(command, e) or _conflicts(e, command) for e in under_way):
            self._pending.add(command, None, now, from_coordinator=True)

    def drop_coordinator_commands(self) -> None:
        """Drop the commands of the local coordinator after a leadership change."""
        self._pending.drop_coordinator_commands()

    def flush(self, now: float) -> list[Effect]:
        """Send the proposals that are due and fail those that have timed out."""
        self._results.flush(now)
        effects: list[Effect] = []
        for expired in self._pending.pop_expired(now):
            effects.extend(
                _refuse(
                    expired.correlation_id,
                    "timed out waiting for a quorum to commit the change",
                )
            )
        if not self._driver.leader:
            return effects
        leader = (self._driver.leader, self._driver.term)
        if leader != self._last_leader:
            self._last_leader = leader
            self._pending.resend_all(now)
        due = self._pending.take_due(now)
        if not due:
            return effects
        # An entry in the local log will be committed or overwritten. Resending it would
        # only add load to slow voters.
        is_repeated = any(each.since < now for each in due)
        appended = self._state_machine.requests() if is_repeated else frozenset()
        wanted = [
            self._state_machine.encode(each.request, each.command)
            for each in due
            if each.request not in appended
        ]
        if wanted:
            self._driver.propose(*wanted)
        return effects

    def on_applied(self, applied: Applied, *, is_live: bool) -> list[Effect]:
        """Reply to the waiting client and log the command's history entries.

        `is_live` is false during replay at startup: those entries were logged before
        and would reappear with the current time.
        """
        effects: list[Effect] = []
        proposal = self._pending.pop(applied.request)
        if proposal is not None and proposal.correlation_id is not None:
            effects.append(
                Respond(correlation_id=proposal.correlation_id, reply=applied.reply)
            )
        effects.extend(
            LogNote(note=history_note(entry))
            for entry in applied.after.history[-MAX_HISTORY_PER_COMMAND:]
            if is_live and entry.index == applied.after.index
        )
        return effects


def _conflicts(admission: Command, fencing: Command) -> bool:
    """Return whether the two commands together would fence a readmitted node."""
    return (
        isinstance(fencing, StartFencing)
        and fencing.action is not FenceAction.ON
        and any(
            isinstance(each, Admit) and each.node == fencing.target
            for each in single_commands(admission)
        )
    )


def _refuse(
    correlation_id: int | None, text: str, why: Refusal = Refusal.NO_QUORUM
) -> list[Effect]:
    if correlation_id is None:
        return []
    refused = Refused(why=why, text=text)
    return [Respond(correlation_id=correlation_id, reply=refused)]


def history_note(entry: HistoryEntry) -> Note:
    """Return the log line for a history entry."""
    level = Level.NOTICE if entry.kind in _NOTICE_KINDS else Level.INFO
    is_new = entry.cause and entry.cause not in entry.text
    text = f"{entry.text} ({entry.cause})" if is_new else entry.text
    return Note(name=entry.kind, level=level, text=text)
