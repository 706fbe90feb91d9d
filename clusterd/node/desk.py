"""Where commands go into the log and their replies come out."""

from clusterd.model.fencing import FenceAction
from clusterd.model.history import HistoryEntry
from clusterd.model.note import Level, Note
from clusterd.model.result import OperationResult
from clusterd.node.consensus import Consensus
from clusterd.node.effects import Answer, Effect, Tell
from clusterd.node.inputs import Asked
from clusterd.node.ledger import Applied, Ledger
from clusterd.node.petitions import Petitions
from clusterd.node.records import Records
from clusterd.node.rehearsal import defect_in
from clusterd.state.command import Admit, Command, StartFencing
from clusterd.state.reply import Refusal, Refused

NEWEST = 20
"""History entries one command can make: those are looked at for the journal."""

_LOUD = frozenset({"node-lost", "node-released", "coordinator", "failed", "configured"})


class Desk:
    """Proposes what somebody here wants, again until it is applied.

    What is filed leaves with the next `press`, all of it in one proposal.
    """

    def __init__(
        self, petitions: Petitions, consensus: Consensus, ledger: Ledger
    ) -> None:
        """Begin with nothing filed."""
        self._petitions = petitions
        self._consensus = consensus
        self._ledger = ledger
        self._records = Records(petitions)
        self._asked = (0, 0)
        """The leader, and its term, who was last told of what waits here."""

    def deadline(self) -> float | None:
        """Return when the next proposal is due; None without a leader to hear it."""
        if not self._consensus.leader:
            return None
        petition, record = self._petitions.deadline(), self._records.deadline()
        if petition is None:
            return record
        return petition if record is None else min(petition, record)

    def ask(self, asked: Asked, now: float) -> list[Effect]:
        """Take in what a user wants; whoever has the ticket gets the reply."""
        ticket, request = asked.ticket, asked.request
        if self._petitions.is_open(request):
            return _refuse(ticket, f"{request} is waiting already", Refusal.BUSY)
        if defect := defect_in(self._ledger, asked.command):
            text = f"no node could bear this, so it was not committed ({defect})"
            note = Note(name="defect", level=Level.ERROR, text=text)
            return [Tell(note=note), *_refuse(ticket, text, Refusal.DEFECT)]
        if self._petitions.file(asked.command, ticket, now, request=request) is None:
            return _refuse(ticket, "too many changes are waiting")
        return []

    def report(self, command: Command, now: float) -> None:
        """Take in what this node has to tell the cluster."""
        self._petitions.file(command, None, now)

    def record(self, result: OperationResult, now: float, under_way: int) -> None:
        """Take in what an agent answered while so many others run."""
        self._records.add(result, now, under_way)

    def duty(self, command: Command, now: float) -> None:
        """Take in what the coordinator here wants, while it is the coordinator.

        It judges by what is committed. So a duty is dropped that contradicts what is
        on its way there; if it is still due afterwards, it is wanted again.
        """
        # A petition that was given up may still be in the log, and be committed.
        under_way = self._petitions.commands() + self._ledger.commands()
        if not any(_clash(command, e) or _clash(e, command) for e in under_way):
            self._petitions.file(command, None, now, is_duty=True)

    def drop_duties(self) -> None:
        """Forget what the coordinator wanted: another one judges by now."""
        self._petitions.drop_duties()

    def press(self, now: float) -> list[Effect]:
        """Propose what is due; give up what has waited too long."""
        self._records.file(now)
        effects: list[Effect] = []
        for late in self._petitions.given_up(now):
            effects.extend(_refuse(late.ticket, "nothing was committed"))
        if not self._consensus.leader:
            return effects
        leader = (self._consensus.leader, self._consensus.term)
        if leader != self._asked:
            self._asked = leader
            self._petitions.hasten(now)
        due = self._petitions.due(now)
        if not due:
            return effects
        # What our own log has is committed or replaced: while the voters are slow,
        # copies would only give them more to do.
        is_repeated = any(each.since < now for each in due)
        appended = self._ledger.requests() if is_repeated else frozenset()
        wanted = [
            self._ledger.encode(each.request, each.command)
            for each in due
            if each.request not in appended
        ]
        if wanted:
            self._consensus.propose(*wanted)
        return effects

    def answer(self, applied: Applied, *, is_news: bool) -> list[Effect]:
        """Answer whoever waited for this command; tell the journal what it did.

        `is_news`: not replayed at a start. The journal has had that already, and
        would show it with today's time.
        """
        effects: list[Effect] = []
        petition = self._petitions.settle(applied.request)
        if petition is not None and petition.ticket is not None:
            effects.append(Answer(ticket=petition.ticket, reply=applied.reply))
        effects.extend(
            Tell(note=_journal(entry))
            for entry in applied.after.history[-NEWEST:]
            if is_news and entry.index == applied.after.index
        )
        return effects


def _clash(admission: Command, fencing: Command) -> bool:
    """Tell whether both together would switch off a node that is back and well."""
    return (
        isinstance(admission, Admit)
        and isinstance(fencing, StartFencing)
        and fencing.target == admission.node
        and fencing.action is not FenceAction.ON
    )


def _refuse(
    ticket: int | None, text: str, why: Refusal = Refusal.NO_QUORUM
) -> list[Effect]:
    if ticket is None:
        return []
    refused = Refused(why=why, text=text)
    return [Answer(ticket=ticket, reply=refused)]


def _journal(entry: HistoryEntry) -> Note:
    level = Level.NOTICE if entry.kind in _LOUD else Level.INFO
    is_new = entry.cause and entry.cause not in entry.text
    text = f"{entry.text} ({entry.cause})" if is_new else entry.text
    return Note(name=entry.kind, level=level, text=text)
