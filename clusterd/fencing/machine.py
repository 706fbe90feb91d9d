"""The fencer: requests in, calls of fence agents out, an answer for each request.

Everyday picture: a node is silent and must be off. The fencer asks the devices who
knows it, walks the levels, waits and tries again as configured, believes a switch
only if its status agrees, and says once, for everybody who asked, how it ended. It
runs on the coordinator; agents are called wherever a healthy node is.
"""

from dataclasses import replace
from itertools import count
from typing import assert_never

from clusterd.fencing.backoff import Backoff
from clusterd.fencing.candidates import Candidates
from clusterd.fencing.choice import choose_caller
from clusterd.fencing.effects import Effect, Finished, KillAgent, Mention
from clusterd.fencing.inputs import (
    Adopt,
    Answered,
    Ask,
    Configure,
    Confirm,
    Input,
    Peers,
    Wake,
    Withdraw,
)
from clusterd.fencing.knowledge import Question
from clusterd.fencing.lanes import Flight, Job, Lanes
from clusterd.fencing.operation import Operation, Phase
from clusterd.fencing.queues import Queues
from clusterd.fencing.request import Request, confirmation
from clusterd.fencing.verdict import Answer, has_succeeded
from clusterd.fencing.walk import Call, Proven, Reply, Wait, Walk
from clusterd.model.fencing import FenceAction, FencingState
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.model.random_source import RandomSource


class Fencer:
    """Fences; `now` is boot-time seconds of the coordinator.

    `name` makes the ids of its calls unique: the coordinator's term.
    """

    def __init__(self, name: str, dice: RandomSource) -> None:
        self._dice = dice
        self._candidates = Candidates()
        self._peers = Peers(alive=frozenset())
        self._lanes = Lanes(f"fence-{name}")
        self._queues = Queues()
        self._backoff = Backoff()
        self._numbers = count(1)
        self._effects: list[Effect] = []

    @property
    def candidates(self) -> Candidates:
        """What is configured and known: for views."""
        return self._candidates

    def deadline(self) -> float | None:
        """Return when `Wake` is wanted; None: not before something else happens."""
        times = [self._lanes.deadline()]
        times += [each.resume_at for each in self._queues.all()]
        return min((each for each in times if each is not None), default=None)

    def handle(self, what: Input, now: float) -> list[Effect]:
        """Take one input in; return what is to be done, in this order."""
        self._effects = []
        self._dispatch(what, now)
        self._look(now)
        return self._effects

    def _dispatch(self, what: Input, now: float) -> None:
        match what:
            case Configure() | Peers() | Adopt():
                self._learn_fact(what, now)
            case Ask(request=request):
                self._ask(request, now)
            case Withdraw(target=target, why=why):
                self._withdraw(target, why, now)
            case Answered(run=run, answer=answer):
                self._answered(run, answer, now)
            case Confirm(target=target, by=by):
                self._confirm(target, by, now)
            case Wake():
                pass  # `_look` does it.
            case _:
                assert_never(what)

    # What is known.

    def _learn_fact(self, what: Configure | Peers | Adopt, now: float) -> None:
        match what:
            case Configure():
                self._configure(what, now)
            case Peers():
                self._meet(what, now)
            case Adopt(past=past, wall=wall):
                self._backoff.recall(past, now - wall)

    def _configure(self, what: Configure, now: float) -> None:
        if self._candidates.configure(what):
            self._backoff.forgive_failures()
        for operation in self._queues.all():
            if operation.phase is Phase.HELD:
                self._hold(operation, now)

    def _meet(self, peers: Peers, now: float) -> None:
        self._peers = peers
        for flight in self._lanes.flights():
            if flight.node not in peers.alive:
                fault = f"{flight.node} was lost while it called the agent"
                self._answered(flight.job.run, Answer(error=fault), now)

    # Requests.

    def _ask(self, request: Request, now: float) -> None:
        joined = self._queues.join(request)
        if joined is None:
            self._queues.add(self._new(request, now))
        elif joined.phase is Phase.HELD and joined.is_urgent:
            joined.resume_at = now

    def _new(self, request: Request, now: float) -> Operation:
        return Operation(
            number=next(self._numbers), request=request, began=now, requests=[request]
        )

    def _withdraw(self, target: NodeName, why: str, now: float) -> None:
        for operation in self._queues.of(target):
            if operation.calls == 0 and not operation.is_urgent:
                operation.detail = why
                self._finish(operation, FencingState.WITHDRAWN, "", now)

    def _confirm(self, target: NodeName, by: str, now: float) -> None:
        waiting = [
            each
            for each in self._queues.of(target)
            if each.action is not FenceAction.ON and each.phase is not Phase.TIDYING
        ]
        if not waiting:
            waiting = [self._new(confirmation(target, by), now)]
        for operation in waiting:
            self._finish(operation, FencingState.SUCCEEDED, f"a human: {by}", now)
        self._backoff.pardon(target)

    # Time.

    def _look(self, now: float) -> None:
        for flight in self._lanes.flights():
            if flight.overdue_at <= now:
                self._effects.append(KillAgent(run=flight.job.run, node=flight.node))
                late = Answer(timed_out=True, duration=now - flight.began)
                self._answered(flight.job.run, late, now)
        for job in self._lanes.stale(now):
            waited = f"busy too long with {self._lanes.busy_with(job.device.name)}"
            self._unable(job, waited, now)
        while self._move(now):
            pass

    def _move(self, now: float) -> bool:
        """Do everything that is due; tell whether there was anything."""
        moved = False
        while (operation := self._queues.next_to_begin()) is not None:
            self._begin(operation, now)
            moved = True
        for operation in self._queues.all():
            if operation.resume_at is not None and operation.resume_at <= now:
                operation.resume_at = None
                self._resume(operation, now)
                moved = True
        return self._launch(now) or moved

    def _resume(self, operation: Operation, now: float) -> None:
        if operation.phase is Phase.HELD:
            operation.detail = ""
            self._question(operation, now)
        elif operation.steps is not None:
            self._advance(operation, Reply(now=now), now)

    def _launch(self, now: float) -> bool:
        moved = False
        for job in self._lanes.ready():
            moved = True
            node = choose_caller(
                job.device, job.action, job.target, self._peers, job.attempt
            )
            if node is None:
                self._unable(job, "no node is there to call its agent", now)
                continue
            grace = self._candidates.settings.answer_grace
            flight = Flight(job, node, now, now + job.timeout + grace)
            self._lanes.fly(flight)
            self._effects.append(flight.call())
            operation = self._queues.by_number(job.owner)
            if operation is not None and job.action is not FenceAction.STATUS:
                operation.calls += 1
        return moved

    # One fencing.

    def _begin(self, operation: Operation, now: float) -> None:
        hindrance = self._candidates.hindrance(operation.request)
        if hindrance is not None:
            self._fail(operation, hindrance, now)
            return
        operation.phase = Phase.HELD
        self._hold(operation, now)

    def _hold(self, operation: Operation, now: float) -> None:
        settings = self._candidates.settings
        until, why = now, ""
        if not operation.is_urgent and operation.action is not FenceAction.ON:
            until, why = self._backoff.hold(operation.target, now, settings)
        operation.resume_at, operation.detail = until, why
        if why:
            self._mention("fencing-held-back", Level.WARNING, why)

    def _question(self, operation: Operation, now: float) -> None:
        operation.phase = Phase.ASKING
        for question in self._candidates.questions(operation.request, now):
            operation.questions.add(question)
            self._put(question, now)
        self._walk_if_known(operation, now)

    def _put(self, question: Question, now: float) -> None:
        name, action, target = question
        device = self._candidates.device(name)
        if device is not None and not self._lanes.is_asked(name, action, target):
            settings = self._candidates.settings
            self._lanes.add_question(device, action, target, settings, now)

    def _walk_if_known(self, operation: Operation, now: float) -> None:
        if operation.phase is not Phase.ASKING or operation.questions:
            return
        request = operation.request
        chain = self._candidates.chain(request, frozenset(operation.statuses))
        if not chain.tiers:
            self._fail(operation, self._candidates.nobody(request), now)
            return
        if chain.misfit is not None:
            self._mention("fencing-chain", Level.WARNING, chain.misfit)
        walk = Walk(
            chain,
            self._candidates.settings,
            self._dice,
            delay=request.delay,
            now=now,
        )
        operation.phase = Phase.WALKING
        operation.walk, operation.steps = walk, walk.steps()
        self._advance(operation, None, now)

    def _advance(self, operation: Operation, reply: Reply | None, now: float) -> None:
        """Send a reply into the walk and carry out what it wishes next."""
        assert operation.steps is not None
        try:
            wish = (
                next(operation.steps) if reply is None else operation.steps.send(reply)
            )
        except StopIteration as end:
            self._arrive(operation, str(end.value), now)
            return
        match wish:
            case Wait(until=until):
                operation.resume_at = until
            case Call():
                patience = self._candidates.settings.timeout
                self._lanes.add_call(
                    wish, operation.number, operation.target, now + patience
                )
            case Proven(delegate=delegate):
                operation.phase = Phase.TIDYING
                self._tell(operation, FencingState.SUCCEEDED, delegate, now)
                self._advance(operation, Reply(now=now), now)
            case _:
                assert_never(wish)

    def _arrive(self, operation: Operation, fault: str, now: float) -> None:
        if operation.phase is not Phase.TIDYING:
            self._fail(operation, fault, now)
            return
        assert operation.walk is not None
        for leftover in operation.walk.leftovers:
            text = f"{operation.target} stays off: {leftover}"
            self._mention("not-switched-on", Level.WARNING, text)
        self._remove(operation)

    # Answers.

    def _answered(self, run: str, answer: Answer, now: float) -> None:
        flight = self._lanes.land(run)
        if flight is None:
            return  # Given up before; or from another coordinator's time.
        job = flight.job
        if job.owner is None:
            self._learn(job, answer, now)
            return
        operation = self._queues.by_number(job.owner)
        if operation is not None:
            reply = Reply(now=now, answer=answer, node=flight.node, began=flight.began)
            self._advance(operation, reply, now)

    def _unable(self, job: Job, why: str, now: float) -> None:
        operation = self._queues.by_number(job.owner)
        if operation is not None:
            self._advance(operation, Reply(now=now, why=why), now)
        elif job.owner is None:
            self._learn(job, Answer(error=why), now)

    def _learn(self, job: Job, answer: Answer, now: float) -> None:
        device, question = job.device, (job.device.name, job.action, job.target)
        if job.action is FenceAction.LIST:
            self._candidates.knowledge.learn_list(device, answer, now)
        for operation in self._queues.all():
            if question not in operation.questions:
                continue
            operation.questions.discard(question)
            if job.action is FenceAction.STATUS and has_succeeded(job.action, answer):
                operation.statuses.add(device.name)
            if job.action is FenceAction.LIST:
                self._ask_instead(operation, device.name, now)
            self._walk_if_known(operation, now)

    def _ask_instead(self, operation: Operation, name: str, now: float) -> None:
        """Ask for the status where the list failed."""
        for question in self._candidates.questions(operation.request, now):
            if question[0] == name and question[1] is FenceAction.STATUS:
                operation.questions.add(question)
                self._put(question, now)

    # Ends.

    def _fail(self, operation: Operation, why: str, now: float) -> None:
        operation.detail = why
        self._finish(operation, FencingState.FAILED, "", now)

    def _finish(
        self, operation: Operation, state: FencingState, delegate: str, now: float
    ) -> None:
        self._tell(operation, state, delegate, now)
        self._remove(operation)

    def _tell(
        self, operation: Operation, state: FencingState, delegate: str, now: float
    ) -> None:
        if state is FencingState.SUCCEEDED:
            operation.detail = ""
        entry = replace(operation.entry(state), ended=now, delegate=delegate)
        if operation.action is not FenceAction.ON:
            self._backoff.note(operation.target, now, state)
        numbers = tuple(each.number for each in operation.requests if each.number)
        self._effects.append(Finished(entry=entry, requests=numbers))

    def _remove(self, operation: Operation) -> None:
        """End it: what it called is killed, what it wanted is forgotten."""
        self._effects += self._lanes.abandon(operation.number)
        self._queues.remove(operation)

    def _mention(self, name: str, level: Level, text: str) -> None:
        self._effects.append(Mention(note=Note(name=name, level=level, text=text)))
