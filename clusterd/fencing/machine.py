"""`Fencer`: turns fencing requests into agent calls and reports each outcome.

It queries which devices can fence the target, tries the levels in order with the
configured delays and retries, and verifies `off` with `status`. It runs on the
coordinator; agents can run on any healthy node.
"""

from dataclasses import replace
from itertools import count
from typing import assert_never

from clusterd.fencing.agent_result import Answer, has_succeeded
from clusterd.fencing.backoff import Backoff
from clusterd.fencing.call_queue import CallQueues, Job, RunningCall, choose_caller
from clusterd.fencing.effects import Effect, Finished, KillAgent, LogNote
from clusterd.fencing.execution import Call, Execution, Reply, Wait
from clusterd.fencing.inputs import (
    Adopt,
    AgentFinished,
    Configure,
    Confirm,
    Input,
    Peers,
    Submit,
    Wake,
    Withdraw,
)
from clusterd.fencing.operation import Operation, OperationQueues, Phase
from clusterd.fencing.registry import DeviceRegistry
from clusterd.fencing.request import Request, confirmation
from clusterd.fencing.target_cache import Query
from clusterd.model.fencing import CONFIRMED_BY, FenceAction, FencingState
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.model.random_source import RandomSource


class Fencer:
    """The fencing state machine. `now` is the coordinator's boot time in seconds.

    `name`, the coordinator's term, makes the run IDs unique.
    """

    def __init__(self, name: str, rng: RandomSource) -> None:
        self._rng = rng
        self._registry = DeviceRegistry()
        self._peers = Peers(alive=frozenset())
        self._calls = CallQueues(f"fence-{name}")
        self._queues = OperationQueues()
        self._backoff = Backoff()
        self._numbers = count(1)
        self._effects: list[Effect] = []
        self._deadline: float | None = None

    @property
    def registry(self) -> DeviceRegistry:
        """The configured devices, for status views."""
        return self._registry

    def deadline(self) -> float | None:
        """Return when the next `Wake` is due, or None."""
        return self._deadline

    def kill_calls(self) -> list[KillAgent]:
        """Return the effects that kill all running agents; discard the fencer then."""
        calls = self._calls.running_calls()
        return [KillAgent(run=each.job.run, node=each.node) for each in calls]

    def handle(self, event: Input, now: float) -> list[Effect]:
        """Process one input and return the effects to perform, in order."""
        self._effects = []
        self._dispatch(event, now)
        self._run_due_work(now)
        times = [self._calls.deadline(), *(e.resume_at for e in self._queues.all())]
        self._deadline = min((each for each in times if each is not None), default=None)
        return self._effects

    def _dispatch(self, event: Input, now: float) -> None:
        match event:
            case Configure() | Peers() | Adopt():
                self._update(event, now)
            case Submit(request=request):
                self._submit(request, now)
            case Withdraw(target=target, why=why):
                self._withdraw(target, why, now)
            case AgentFinished(run=run, answer=answer):
                self._on_agent_result(run, answer, now)
            case Confirm(target=target, by=by):
                self._confirm(target, by, now)
            case Wake():
                pass  # Handled by `_run_due_work`.
            case _:
                assert_never(event)

    # Configuration and peers.

    def _update(self, event: Configure | Peers | Adopt, now: float) -> None:
        match event:
            case Configure():
                self._configure(event, now)
            case Peers():
                self._set_peers(event, now)
            case Adopt(past=past, wall=wall):
                self._backoff.load_history(past, now, wall)

    def _configure(self, event: Configure, now: float) -> None:
        if self._registry.configure(event):
            self._backoff.clear_failures()
        for operation in self._queues.all():
            if operation.phase is Phase.BACKING_OFF:
                self._apply_backoff(operation, now)

    def _set_peers(self, peers: Peers, now: float) -> None:
        self._peers = peers
        for running in self._calls.running_calls():
            if running.node not in peers.alive:
                error = f"{running.node} was lost while it was running the fence agent"
                self._on_agent_result(running.job.run, Answer(error=error), now)

    # Requests.

    def _submit(self, request: Request, now: float) -> None:
        joined = self._queues.join(request)
        if joined is None:
            self._queues.add(self._new(request, now))
        elif joined.phase is Phase.BACKING_OFF and joined.is_urgent:
            joined.resume_at = now

    def _new(self, request: Request, now: float) -> Operation:
        return Operation(
            number=next(self._numbers), request=request, began=now, requests=[request]
        )

    def _withdraw(self, target: NodeName, why: str, now: float) -> None:
        for operation in self._queues.of(target):
            is_power_on = operation.request.fenced_by is not None
            if operation.calls == 0 and not operation.is_urgent and not is_power_on:
                operation.detail = why
                self._finish(operation, FencingState.WITHDRAWN, "", now)

    def _confirm(self, target: NodeName, by: str, now: float) -> None:
        waiting = [e for e in self._queues.of(target) if e.action is not FenceAction.ON]
        if not waiting:
            waiting = [self._new(confirmation(target, by), now)]
        for operation in waiting:
            self._finish(operation, FencingState.SUCCEEDED, CONFIRMED_BY + by, now)
        self._backoff.reset(target)

    # Time.

    def _run_due_work(self, now: float) -> None:
        for running in self._calls.running_calls():
            if running.overdue_at <= now:
                self._effects.append(KillAgent(run=running.job.run, node=running.node))
                late = Answer(timed_out=True, duration=now - running.began)
                self._on_agent_result(running.job.run, late, now)
        for job in self._calls.pop_expired(now):
            waited = (
                "timed out waiting for the fence device, which is still running"
                f" {self._calls.busy_with(job.device.name)}"
            )
            self._on_call_impossible(job, waited, now)
        while self._make_progress(now):
            pass

    def _make_progress(self, now: float) -> bool:
        """Run everything that is due; return whether there was anything."""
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
        if operation.phase is Phase.BACKING_OFF:
            operation.detail = ""
            self._query_devices(operation, now)
        elif operation.steps is not None:
            self._advance(operation, Reply(now=now), now)

    def _launch(self, now: float) -> bool:
        moved = False
        for job in self._calls.ready(self._peers.remotes):
            moved = True
            node = choose_caller(
                job.device, job.action, job.target, self._peers, job.attempt
            )
            if node is None:
                self._on_call_impossible(
                    job, "no node is available to run the fence agent", now
                )
                continue
            grace = self._registry.settings.answer_grace
            running = RunningCall(job, node, now, now + job.timeout + grace)
            self._calls.mark_running(running)
            self._effects.append(running.call())
            operation = self._queues.by_number(job.owner)
            if operation is not None and job.action is not FenceAction.STATUS:
                operation.calls += 1
        return moved

    # One fencing.

    def _begin(self, operation: Operation, now: float) -> None:
        problem = self._registry.check_request(operation.request)
        if problem is not None:
            self._fail(operation, problem, now)
            return
        operation.phase = Phase.BACKING_OFF
        self._apply_backoff(operation, now)

    def _apply_backoff(self, operation: Operation, now: float) -> None:
        settings = self._registry.settings
        until, why = now, ""
        if not operation.is_urgent and operation.action is not FenceAction.ON:
            until, why = self._backoff.hold(operation.target, now, settings)
        operation.resume_at, operation.detail = until, why
        if why:
            self._log("fencing-held-back", Level.WARNING, why)

    def _query_devices(self, operation: Operation, now: float) -> None:
        operation.phase = Phase.QUERYING
        for query in self._registry.needed_queries(operation.request, now):
            operation.queries.add(query)
            self._enqueue_query(query, now)
        self._execute_if_ready(operation, now)

    def _enqueue_query(self, query: Query, now: float) -> None:
        name, action, target = query
        device = self._registry.device(name)
        if device is not None and not self._calls.has_query(name, action, target):
            settings = self._registry.settings
            self._calls.add_query(device, action, target, settings, now)

    def _execute_if_ready(self, operation: Operation, now: float) -> None:
        if operation.phase is not Phase.QUERYING or operation.queries:
            return
        request = operation.request
        chain = self._registry.chain(request, frozenset(operation.statuses))
        if not chain.tiers:
            self._fail(operation, self._registry.explain_no_device(request), now)
            return
        if chain.overrun is not None:
            self._log("fencing-chain", Level.WARNING, chain.overrun)
        execution = Execution(
            chain,
            self._registry.settings,
            self._rng,
            delay=request.delay,
            now=now,
            race=request.race,
        )
        operation.phase = Phase.EXECUTING
        operation.execution = execution
        if request.fenced_by is None:
            operation.steps = execution.steps()
        else:
            operation.steps = execution.power_on(request.fenced_by)
        self._advance(operation, None, now)

    def _advance(self, operation: Operation, reply: Reply | None, now: float) -> None:
        """Resume the execution with a reply and perform its next action."""
        assert operation.steps is not None
        try:
            requested = (
                next(operation.steps) if reply is None else operation.steps.send(reply)
            )
        except StopIteration as end:
            self._end_execution(operation, str(end.value), now)
            return
        match requested:
            case Wait(until=until):
                operation.resume_at = until
            case Call():
                timeout = self._registry.settings.timeout
                self._calls.add_call(
                    requested, operation.number, operation.target, now + timeout
                )
            case _:
                assert_never(requested)

    def _end_execution(self, operation: Operation, error: str, now: float) -> None:
        assert operation.execution is not None
        if error:
            self._fail(operation, error, now)
        else:
            delegate = operation.execution.delegate
            self._finish(operation, FencingState.SUCCEEDED, delegate, now)

    # Agent results.

    def _on_agent_result(self, run: str, answer: Answer, now: float) -> None:
        running = self._calls.finish(run)
        if running is None:
            return  # Abandoned, or started by an earlier coordinator.
        job = running.job
        if job.owner is None:
            self._on_query_result(job, answer, now)
            return
        operation = self._queues.by_number(job.owner)
        if operation is not None:
            reply = Reply(
                now=now, answer=answer, node=running.node, began=running.began
            )
            self._advance(operation, reply, now)

    def _on_call_impossible(self, job: Job, why: str, now: float) -> None:
        operation = self._queues.by_number(job.owner)
        if operation is not None:
            self._advance(operation, Reply(now=now, why=why), now)
        elif job.owner is None:
            self._on_query_result(job, Answer(error=why), now)

    def _on_query_result(self, job: Job, answer: Answer, now: float) -> None:
        device, query = job.device, (job.device.name, job.action, job.target)
        if job.action is FenceAction.LIST:
            self._registry.target_cache.record_list(device, answer, now)
        for operation in self._queues.all():
            if query not in operation.queries:
                continue
            operation.queries.discard(query)
            if job.action is FenceAction.STATUS and has_succeeded(job.action, answer):
                operation.statuses.add(device.name)
            if job.action is FenceAction.LIST:
                self._fall_back_to_status(operation, device.name, now)
            self._execute_if_ready(operation, now)

    def _fall_back_to_status(self, operation: Operation, name: str, now: float) -> None:
        """Query `status` on a device whose `list` failed."""
        for query in self._registry.needed_queries(operation.request, now):
            if query[0] == name and query[1] is FenceAction.STATUS:
                operation.queries.add(query)
                self._enqueue_query(query, now)

    # Completion.

    def _fail(self, operation: Operation, why: str, now: float) -> None:
        operation.detail = why
        self._finish(operation, FencingState.FAILED, "", now)

    def _finish(
        self, operation: Operation, state: FencingState, delegate: str, now: float
    ) -> None:
        """Report a fencing, kill its running calls and drop its queued ones."""
        if state is FencingState.SUCCEEDED:
            operation.detail = ""
        entry = replace(operation.entry(state), ended=now, delegate=delegate)
        if operation.action is not FenceAction.ON:
            self._backoff.record(operation.target, now, state)
        numbers = tuple(each.number for each in operation.requests if each.number)
        self._effects.append(Finished(entry=entry, requests=numbers))
        self._effects += self._calls.abandon(operation.number)
        self._queues.remove(operation)

    def _log(self, name: str, level: Level, text: str) -> None:
        self._effects.append(LogNote(note=Note(name=name, level=level, text=text)))
