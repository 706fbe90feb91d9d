"""Where commands go into the log and their replies come out."""

import math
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
from clusterd.state.command import Admit, Command, Record, StartFencing
from clusterd.state.reply import Refusal, Refused

RETRY_INTERVAL = 0.5
"""Seconds after which a proposal that was not applied is made again; then after as long
as it has waited. It is hardly ever lost, and copies would slow down slow voters."""
PROPOSAL_TIMEOUT = 30.0
"""Seconds after which a petition nobody could carry out is given up."""
MAX_PENDING_PROPOSALS = 1000


@dataclass(slots=True)
class PendingProposal:
    """One command that somebody here wants in the log."""

    request: str
    command: Command
    correlation_id: int | None
    since: float
    next_at: float
    from_coordinator: bool = False
    """A coordinator's own: worth nothing once it does not lead."""


class PendingProposals:
    """Makes request ids; says what is due. `instance` makes ids unique."""

    def __init__(self, prefix: str) -> None:
        """Begin; `prefix` is unique for this start of this node."""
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
        """Take in a command; `ticket` says who waits. None: too many are open."""
        if len(self._proposals) >= MAX_PENDING_PROPOSALS:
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

    def is_pending(self, request: str) -> bool:
        """Tell whether this request was filed and is not applied yet."""
        return request in self._proposals

    def commands(self) -> list[Command]:
        """Return what was filed and is not applied yet."""
        return [each.command for each in self._proposals.values()]

    def pop(self, request: str) -> PendingProposal | None:
        """Close the petition of an applied request; None if it is not ours."""
        return self._proposals.pop(request, None)

    def drop_coordinator_commands(self) -> None:
        """Forget what the coordinator wanted: another one judges by now.

        An eviction that a deposed leader keeps asking for would hit a node that
        everybody else hears.
        """
        self._proposals = {
            k: p for k, p in self._proposals.items() if not p.from_coordinator
        }

    def take_due(self, now: float) -> list[PendingProposal]:
        """Return what must be proposed (again) now, and plan the next time."""
        chosen = [each for each in self._proposals.values() if each.next_at <= now]
        for each in chosen:
            each.next_at = now + max(RETRY_INTERVAL, now - each.since)
        return chosen

    def resend_all(self, now: float) -> None:
        """Let everything be due: what a former leader was told may be gone."""
        for each in self._proposals.values():
            each.next_at = now

    def pop_expired(self, now: float) -> list[PendingProposal]:
        """Close and return what has waited too long."""
        late = [p for p in self._proposals.values() if now - p.since > PROPOSAL_TIMEOUT]
        for each in late:
            del self._proposals[each.request]
        return late

    def deadline(self) -> float | None:
        """Return when the next proposal is due."""
        if not self._proposals:
            return None
        return min(each.next_at for each in self._proposals.values())


MAX_BATCH_WAIT = 0.05
"""Seconds that an answer waits for earlier ones at most: they may have got lost."""
DELAY_PER_RUNNING_AGENT = 0.004
"""Seconds that an answer waits for each agent under way: about what that agent costs.
So nothing is held up for longer than this node is busy anyway."""
MONITOR_RESULT_DELAY = 0.25
"""Seconds that the good answer of a recurring monitor waits: nothing depends on it."""


class ResultBatcher:
    """Gathers answers and files them as petitions."""

    def __init__(self, pending: PendingProposals) -> None:
        """Begin with nothing."""
        self._pending = pending
        self._results: list[OperationResult] = []
        self._submitted: dict[str, list[OperationResult]] = {}
        """What is on its way, by request; the newest last."""
        self._due = math.inf
        self._wait_until = 0.0

    def add(self, result: OperationResult, now: float, under_way: int = 0) -> None:
        """Take in an answer while so many agents run; one that waits is told again."""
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

    def deadline(self) -> float | None:
        """Return when `file` has something to do at the latest."""
        if not self._results:
            return None
        is_open = any(self._pending.is_pending(each) for each in self._submitted)
        return max(self._due, self._wait_until) if is_open else self._due

    def flush(self, now: float) -> None:
        """File what has come, unless it has to wait for more or for what was filed."""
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
    """Return what would end every daemon if this was committed next; empty: nothing.

    It goes the way of an entry: written, read, applied, and every host looks for what
    it then has to look after.
    """
    try:
        data = state_machine.encode("", command)
        after = state_machine.preview(
            (Entry(term=0, index=state_machine.state.index + 1, data=data),)
        )
        if after.configuration != state_machine.state.configuration:
            for host in after.hosts:
                exclusive_on(after, host.name)
    except Exception as error:  # noqa: BLE001  # Whatever it is, it is a bug.
        return f"{type(error).__name__}: {error}"
    return ""


MAX_HISTORY_PER_COMMAND = 20
"""History entries one command can make: those are looked at for the journal."""

_NOTICE_KINDS = frozenset(
    {"node-lost", "node-released", "coordinator", "failed", "configured"}
)


class Proposer:
    """Proposes what somebody here wants, again until it is applied.

    What is filed leaves with the next `press`, all of it in one proposal.
    """

    def __init__(
        self, pending: PendingProposals, driver: RaftDriver, state_machine: StateMachine
    ) -> None:
        """Begin with nothing filed."""
        self._pending = pending
        self._driver = driver
        self._state_machine = state_machine
        self._results = ResultBatcher(pending)
        self._last_leader = (0, 0)
        """The leader, and its term, who was last told of what waits here."""

    def deadline(self) -> float | None:
        """Return when the next proposal is due; None without a leader to hear it."""
        if not self._driver.leader:
            return None
        proposal, record = self._pending.deadline(), self._results.deadline()
        if proposal is None:
            return record
        return proposal if record is None else min(proposal, record)

    def submit_request(self, asked: ClientRequest, now: float) -> list[Effect]:
        """Take in what a user wants; whoever has the ticket gets the reply."""
        correlation_id, request = asked.correlation_id, asked.request
        if self._pending.is_pending(request):
            return _refuse(
                correlation_id, f"{request} is waiting already", Refusal.BUSY
            )
        if defect := _dry_run(self._state_machine, asked.command):
            text = f"no node could bear this, so it was not committed ({defect})"
            note = Note(name="defect", level=Level.ERROR, text=text)
            return [LogNote(note=note), *_refuse(correlation_id, text, Refusal.DEFECT)]
        if (
            self._pending.add(asked.command, correlation_id, now, request=request)
            is None
        ):
            return _refuse(correlation_id, "too many changes are waiting")
        return []

    def submit_report(self, command: Command, now: float) -> None:
        """Take in what this node has to tell the cluster."""
        self._pending.add(command, None, now)

    def submit_result(
        self, result: OperationResult, now: float, under_way: int
    ) -> None:
        """Take in what an agent answered while so many others run."""
        self._results.add(result, now, under_way)

    def submit_coordinator_command(self, command: Command, now: float) -> None:
        """Take in what the coordinator here wants, while it is the coordinator.

        It judges by what is committed. So a duty is dropped that contradicts what is
        on its way there; if it is still due afterwards, it is wanted again.
        """
        # A petition that was given up may still be in the log, and be committed.
        under_way = self._pending.commands() + self._state_machine.commands()
        if not any(_conflicts(command, e) or _conflicts(e, command) for e in under_way):
            self._pending.add(command, None, now, from_coordinator=True)

    def drop_coordinator_commands(self) -> None:
        """Forget what the coordinator wanted: another one judges by now."""
        self._pending.drop_coordinator_commands()

    def flush(self, now: float) -> list[Effect]:
        """Propose what is due; give up what has waited too long."""
        self._results.flush(now)
        effects: list[Effect] = []
        for late in self._pending.pop_expired(now):
            effects.extend(_refuse(late.correlation_id, "nothing was committed"))
        if not self._driver.leader:
            return effects
        leader = (self._driver.leader, self._driver.term)
        if leader != self._last_leader:
            self._last_leader = leader
            self._pending.resend_all(now)
        due = self._pending.take_due(now)
        if not due:
            return effects
        # What our own log has is committed or replaced: while the voters are slow,
        # copies would only give them more to do.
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

    def on_applied(self, applied: Applied, *, is_news: bool) -> list[Effect]:
        """Answer whoever waited for this command; tell the journal what it did.

        `is_news`: not replayed at a start. The journal has had that already, and
        would show it with today's time.
        """
        effects: list[Effect] = []
        proposal = self._pending.pop(applied.request)
        if proposal is not None and proposal.correlation_id is not None:
            effects.append(
                Respond(correlation_id=proposal.correlation_id, reply=applied.reply)
            )
        effects.extend(
            LogNote(note=_history_note(entry))
            for entry in applied.after.history[-MAX_HISTORY_PER_COMMAND:]
            if is_news and entry.index == applied.after.index
        )
        return effects


def _conflicts(admission: Command, fencing: Command) -> bool:
    """Tell whether both together would switch off a node that is back and well."""
    return (
        isinstance(admission, Admit)
        and isinstance(fencing, StartFencing)
        and fencing.target == admission.node
        and fencing.action is not FenceAction.ON
    )


def _refuse(
    correlation_id: int | None, text: str, why: Refusal = Refusal.NO_QUORUM
) -> list[Effect]:
    if correlation_id is None:
        return []
    refused = Refused(why=why, text=text)
    return [Respond(correlation_id=correlation_id, reply=refused)]


def _history_note(entry: HistoryEntry) -> Note:
    level = Level.NOTICE if entry.kind in _NOTICE_KINDS else Level.INFO
    is_new = entry.cause and entry.cause not in entry.text
    text = f"{entry.text} ({entry.cause})" if is_new else entry.text
    return Note(name=entry.kind, level=level, text=text)
