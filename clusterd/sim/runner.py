"""Simulate the process that runs resource agents and enforces their timeouts.

Like the real one, it outlives the daemon, executes each run ID once and repeats the
result on request. A new runner has a different `boot` and kills the old one's agents,
but not the resources they started.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from clusterd.executor.effects import RunAgent
from clusterd.executor.inputs import AgentExited, Noticed, RunnerAttached
from clusterd.model.names import InstanceName, ResourceName, history_name
from clusterd.model.resource import Release
from clusterd.model.result import ExitCode
from clusterd.model.status import REJOIN
from clusterd.node.inputs import Input
from clusterd.sim.agents import AgentCall, Kind, Script
from clusterd.sim.freezer import Freezer
from clusterd.sim.ground_truth import promoted_role
from clusterd.sim.guard import Guard
from clusterd.sim.host import Host

FORK = 0.001
"""Seconds from the request to the agent's first instruction."""
EXIT_NOTICE_DELAY = 0.003
"""Seconds from a resource's death to its report."""
KILLED = 9
LEFTOVER_REASON = "ocf-exit-reason:the stop has left something behind"
REMEMBERED_REASON = "ocf-exit-reason:its last stop on this node has failed"
_RUNNING = (ExitCode.SUCCESS.value, ExitCode.PROMOTED.value)
_EVIDENCE = {
    Kind.ADDRESS: Release.KERNEL,
    Kind.PROCESS: Release.PROCESS,
    Kind.ROUTE: Release.STOP,
    Kind.MOUNT: Release.FENCE,
}


@dataclass(slots=True, kw_only=True)
class Run:
    """One execution of an agent; `result` is None while it runs."""

    request: RunAgent
    begun: float
    result: AgentExited | None = None
    is_dead: bool = False
    """Killed, though the runner may not have seen that yet."""


@dataclass(slots=True)
class Runner:
    """One runner process."""

    host: Host
    guard: Guard
    notify: Callable[[Input], None]
    """Sends an input to the daemon, if it is running."""
    boot: str
    runs: dict[str, Run] = field(default_factory=dict)
    begun: set[str] = field(default_factory=set)
    """The IDs of all its runs, including collected ones."""
    watched: dict[ResourceName, InstanceName] = field(default_factory=dict)
    process: Freezer = field(default_factory=Freezer)
    """The runner's own process."""

    def die(self) -> None:
        """Terminate with all agents; their completed effects remain."""
        self.runs.clear()
        self.process.kill()

    def attach(self) -> list[Input]:
        """Return the inputs for a daemon that has just connected."""
        finished = [run.result for run in self.runs.values() if run.result]
        running = (name for name, run in self.runs.items() if not run.result)
        hello = RunnerAttached(
            boot=self.boot,
            running=tuple(running),
            finished=tuple(each.run for each in finished),
        )
        return [hello, *finished]

    def run(self, request: RunAgent) -> None:
        """Run an agent, or repeat the result of a known run."""
        self.process.do(lambda: self._run(request))

    def _run(self, request: RunAgent) -> None:
        known = self.runs.get(request.run)
        if known is not None:
            if known.result is not None:
                self.notify(known.result)
            return
        name = history_name(request.instance)
        if request.leased:
            self.host.records.before_run(request)
        if request.action in ("start", "promote"):
            self.host.stops.started.add(name)
        elif request.action == "stop":
            self.host.stops.stopping(name)
        if request.forced:
            self.kill_agents(name)
            if self.host.is_killable(name):
                self.vanish(name)
        run = Run(request=request, begun=self.host.loop.now + FORK)
        self.runs[request.run] = run
        self.begun.add(request.run)
        if request.action in ("start", "stop"):
            self.unwatch(request.instance)
        self._plan(run)

    def kill(self, name: str) -> None:
        """Kill a run."""
        self.process.do(lambda: self._kill(name))

    def _kill(self, name: str) -> None:
        run = self.runs.get(name)
        if run is not None:
            self._end(run, signal=KILLED)

    def collected(self, name: str) -> None:
        """Forget a result."""
        self.process.do(lambda: self._forget(name))

    def _forget(self, name: str) -> None:
        self.runs.pop(name, None)

    def unwatch(self, instance: InstanceName) -> None:
        """Stop reporting the death of this instance."""
        self.watched.pop(history_name(instance), None)

    def kill_agents(self, name: ResourceName) -> bool:
        """Kill the running agents of a resource; return whether there were any."""
        victims = [
            run
            for run in self.runs.values()
            if run.result is None
            and not run.is_dead
            and history_name(run.request.instance) == name
        ]
        for run in victims:
            run.is_dead = True
            self._end(run, signal=KILLED)
        return bool(victims)

    def vanish(self, name: ResourceName) -> None:
        """Stop a resource without an agent, and report that if it is watched."""
        host = self.host
        if host.truth.vanish(name, host.node) and name in self.watched:
            instance = self.watched[name]
            news = Noticed(instance=instance, what="it is gone")
            host.loop.after(
                EXIT_NOTICE_DELAY, lambda: self.process.do(lambda: self.notify(news))
            )

    def _plan(self, run: Run) -> None:
        host, request = self.host, run.request
        name = history_name(request.instance)
        script = host.agents.script(host.node, name, request.action, request.timeout)
        status = [script.status]

        def act() -> None:
            if self._is_alive(run):
                host.on_agent(request)
                status[0] = max(status[0], self._act(request, name))

        def leave(failure: int = 0) -> None:
            if not self._is_alive(run):
                return
            if request.action == "monitor":
                host.on_agent(request)
            seen = self._final_status(request, name, failure or status[0])
            is_lie = script.lies and seen != ExitCode.PROMOTED.value
            self._end(run, status=0 if is_lie else seen)

        loop = host.loop
        begun = host.clock.boot_time(run.begun)
        if request.not_after is not None and begun >= request.not_after:
            loop.at(run.begun, lambda: self._end(run, too_late=True))
            return
        if self._plan_steps(run, script, act, leave):
            return
        if script.effect_at is not None and request.action != "monitor":
            loop.at(run.begun + script.effect_at, lambda: host.kernel.do(act))
        if script.ends_at is not None and script.ends_at < request.timeout:
            loop.at(run.begun + script.ends_at, lambda: host.kernel.do(leave))
        else:
            limit = run.begun + request.timeout
            loop.at(limit, lambda: self._end(run, timed_out=True))

    def _plan_steps(
        self,
        run: Run,
        script: Script,
        act: Callable[[], None],
        leave: Callable[[int], None],
    ) -> bool:
        """Schedule an action that has several steps; return False for any other."""
        if script.effect_at is None:
            return False
        host, request, limit = self.host, run.request, run.begun + run.request.timeout
        call = AgentCall(action=request.action, act=act, deadline=limit)
        steps = host.steps(history_name(request.instance), call)
        if steps is None:
            return False

        def advance() -> None:
            if not self._is_alive(run):
                return
            if (pause := next(steps, None)) is not None:
                host.after(pause, advance)
            elif script.ends_at is not None:
                leave(call.status)

        host.after(FORK + script.effect_at, advance)
        host.loop.at(limit, lambda: self._end(run, timed_out=True))
        return True

    def _is_alive(self, run: Run) -> bool:
        return run.result is None and self._is_mine(run) and not run.is_dead

    def _is_mine(self, run: Run) -> bool:
        return self.runs.get(run.request.run) is run

    def _act(self, request: RunAgent, name: ResourceName) -> int:
        """Apply the effect of an agent's action and return its exit code."""
        host = self.host
        if request.leased and host.kind_of(name) is Kind.ADDRESS:
            if request.action == "start":
                return 0 if self.guard.hold(name, _session(request)) else 1
            if request.action == "stop":
                return 0 if self.guard.release(name) else 1
        if request.action in ("start", REJOIN) and host.refuses(request):
            return 1
        if request.action == "start":
            host.truth.appear(name, host.node)
        elif request.action == "stop":
            host.truth.vanish(name, host.node)
        elif request.action == "promote":
            if not host.is_active(name) or host.refuses(request):
                return 1
            host.truth.appear(promoted_role(name), host.node)
        elif request.action == "demote":
            host.truth.vanish(promoted_role(name), host.node)
        return 0

    def _final_status(self, request: RunAgent, name: ResourceName, status: int) -> int:
        if request.action != "monitor" or status:
            return status
        truth, node = self.host.truth, self.host.node
        if request.leased and self.guard.addresses.is_permanent(name):
            self.guard.hold(name, _session(request))  # The agent ignores a refusal.
        if truth.is_active(promoted_role(name), node):
            return ExitCode.PROMOTED.value
        return 0 if truth.is_active(name, node) else ExitCode.NOT_RUNNING.value

    def _inspect(self, name: ResourceName) -> Release:
        """Return the evidence for a resource that its agent reports as running."""
        kind = self.host.kind_of(name)
        is_unheld = kind is Kind.ADDRESS and not self.guard.holds(name)
        is_unknown = kind is Kind.PROCESS and not self.host.has_process(name)
        if is_unheld or is_unknown or not self.host.is_active(name):
            return Release.STOP
        return _EVIDENCE[kind]

    def _end(
        self,
        run: Run,
        *,
        status: int | None = None,
        signal: int | None = None,
        timed_out: bool = False,
        too_late: bool = False,
    ) -> None:
        if self.process.is_frozen:
            # A frozen runner collects the exit status when it resumes.
            again = partial(self._end, run)
            self.process.do(
                lambda: again(
                    status=status, signal=signal, timed_out=timed_out, too_late=too_late
                )
            )
            return
        host = self.host
        if run.result is not None or not self._is_mine(run):
            return
        request, real = run.request, host.loop.now
        name = history_name(request.instance)
        is_lowered = request.recheck and not host.has_process(name)
        is_inspected = (request.inspect or is_lowered) and status in _RUNNING
        is_exclusive = request.leased or request.release is not None
        is_checked = is_exclusive and request.action == "stop"
        leftovers = host.leftovers(name) if is_checked else None
        is_false = bool(leftovers) and status == 0
        is_absent = request.inspect and status == ExitCode.NOT_RUNNING.value
        if is_absent and not request.waives_failed_stop:
            is_false = host.stops.hides_failed_stop(name)
        reason = REMEMBERED_REASON if is_absent else LEFTOVER_REASON
        has_exited = host.kind_of(name) is Kind.PROCESS and not host.has_process(name)
        run.result = AgentExited(
            run=run.request.run,
            status=1 if is_false else status,
            stderr=reason if is_false else "",
            leftovers=leftovers,
            signal=signal,
            timed_out=timed_out,
            is_resource_gone=timed_out and is_exclusive and has_exited,
            too_late=too_late,
            duration=max(0.0, real - run.begun),
            wall=host.clock.wall(real),
            evidence=self._inspect(name) if is_inspected else None,
        )
        if request.leased:
            host.records.after_run(request, run.result)
        if (evidence := run.result.evidence) is not None:
            host.stops.started.add(name)
            host.stops.found(name, evidence, request.release)
        elif not is_false and (is_absent or (request.action, status) == ("stop", 0)):
            host.stops.ended(name)
        is_watchable = host.kind_of(name) in (Kind.ADDRESS, Kind.PROCESS)
        if request.watch and status == 0 and is_watchable:
            self.watched[name] = request.instance
        self.notify(run.result)


def _session(request: RunAgent) -> int | None:
    session = request.environment.get("CLUSTERD_SESSION")
    return None if session is None else int(session)
