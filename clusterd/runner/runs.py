"""The agents under way: started once, ended in time, their results kept."""

import socket
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext, suppress
from functools import partial
from pathlib import Path

from clusterd.host.belongings import Belongings
from clusterd.host.cgroups import enter_cgroup, own_cgroup, visit_cgroup
from clusterd.host.clock import boot_time, wall_time
from clusterd.host.killing import kill_pass
from clusterd.host.process import file_name, fork, kill_group, launch
from clusterd.host.runner_protocol import Answer, Exited, Run, Trouble
from clusterd.host.secret_files import NoSecret
from clusterd.runner import orphans
from clusterd.runner.active import Active, Job, Started
from clusterd.runner.confidential import Secrets, refusal
from clusterd.runner.environment import complete
from clusterd.runner.evidence.inspector import Inspector
from clusterd.runner.foreign_addresses import ForeignAddresses
from clusterd.runner.loop import Loop
from clusterd.runner.output import Output
from clusterd.runner.results import Results
from clusterd.runner.settings import Settings
from clusterd.runner.warm import Program, Start, WarmStart
from clusterd.runner.workers import Worker, Workers

_START = 0.1
"""Seconds that a start may take on a busy machine; with less left it is not begun."""
_STUCK_AFTER = 5.0
"""Seconds after SIGKILL at which a process that is still there gets a mention."""


class Runs:
    """Runs agents for one daemon. `tell` takes what it has to know."""

    def __init__(
        self,
        loop: Loop,
        settings: Settings,
        warm: WarmStart,
        tell: Callable[[Answer], None],
        on_end: Callable[[Run, Exited], None],
        before_report: Callable[[Run, Exited], None] = lambda _order, _result: None,
    ) -> None:
        self._loop = loop
        self._settings = settings
        self._warm = warm
        self._tell = tell
        self._on_end = on_end
        self._before_report = before_report
        self._active: dict[str, Active] = {}
        self._draining: list[Output] = []
        self._workers = Workers(loop, partial(orphans.erase, settings.runs))
        self._waiting: set[str] = set()
        """What was asked for and waits for one of the workers."""
        self._doomed: set[str] = set()
        """What of that is to be killed as soon as it has begun."""
        self._belongings = Belongings.beside(settings.socket)
        self._foreign = ForeignAddresses(settings.guard, loop)
        self._inspector = Inspector(loop, settings, self._belongings.descent)
        self._inspected: set[str] = set()
        """Runs whose agent has answered and whose result waits for its evidence."""
        self.results = Results()

    def running(self) -> tuple[str, ...]:
        """Return the ids of what is under way."""
        return (*self._active, *self._waiting, *self._inspected)

    def groups(self) -> frozenset[int]:
        """Return the process groups of what is under way."""
        return frozenset(each.child.pid for each in self._active.values())

    def kin(self) -> Mapping[int, str]:
        """Return by which timer slack the processes of each instance are known."""
        return self._belongings.descent.known()

    def is_draining(self) -> bool:
        """Tell whether a daemon that kept an agent's pipe may still write to it."""
        self._draining = [each for each in self._draining if each.is_open]
        return bool(self._draining)

    def knows(self, run: str) -> bool:
        """Tell whether this run was started before."""
        return self._is_under_way(run) or self.results.get(run) is not None

    def _is_under_way(self, run: str) -> bool:
        return run in self._active or run in self._waiting or run in self._inspected

    def start(self, order: Run) -> None:
        """Run an agent; one that is known already is only reported (again)."""
        if self._is_under_way(order.run):
            return
        known = self.results.get(order.run)
        if known is not None:
            self._tell(known)
            return
        secrets = Secrets(self._settings.secrets)
        try:
            told = secrets.reveal(order)
        except NoSecret as fault:
            self._finish(order, refusal(order, fault, wall_time()))
            return
        # Whoever reads something there is executed: a fork has no stdin.
        start = Start(order.argv) if order.stdin else self._warm.choose(order.argv)
        job = Job(order, told, start, secrets)
        if start.program is None:
            self._begin(job, None)
        else:
            self._waiting.add(order.run)
            self._workers.ask(start.program, partial(self._assign, job))

    def _assign(self, job: Job, worker: Worker | None) -> None:
        """Begin what waited until a worker is free, or may be made."""
        run = job.order.run
        self._waiting.remove(run)
        self._begin(job, worker)
        if run in self._doomed:
            self._doomed.remove(run)
            self.kill(run)

    def _begin(self, job: Job, worker: Worker | None) -> None:
        order = job.order
        if order.not_after is not None and boot_time() + _START >= order.not_after:
            # A runner that was frozen must not bring up now what may by now run
            # on another node.
            late = Exited(run=order.run, too_late=True, wall=wall_time())
            self._forgo(order, worker, late)
            return
        if refused := self._foreign.refuse(order):
            self._forgo(order, worker, refused)
            return
        if order.forced:
            kill_pass([order.instance], self._settings.cgroup, self._belongings)
        try:
            self._belongings.note(order.instance, order.argv, order.environment)
            if refused := self._foreign.expect(order):
                self._forgo(order, worker, refused)
                return
            self._inspector.begin(order)
            started = self._spawn(job, worker)
        except OSError as fault:
            self._finish(order, _unstarted(order, fault))
            return
        timer = self._loop.after(order.timeout, partial(self._time_is_up, order.run))
        active = Active(self._loop, job, started, timer)
        self._active[order.run] = active
        if order.not_after is not None and boot_time() >= order.not_after:
            active.too_late = True  # Frozen just between the look and the start.
            kill_group(active.child)
        self._loop.on_readable(active.child.pidfd, partial(self._exited, order.run))
        if active.worker is not None:
            answered = partial(self._answered, order.run)
            self._loop.on_readable(active.worker.channel.fileno(), answered)

    def _forgo(self, order: Run, worker: Worker | None, result: Exited) -> None:
        self._finish(order, result)
        if worker is not None:
            self._workers.keep(worker)

    def kill(self, run: str) -> None:
        """End a run at once, with all of its group; it still ends with `Exited`."""
        if run in self._waiting:
            self._doomed.add(run)
        active = self._active.get(run)
        if active is not None:
            self._hang_up(active)
            kill_group(active.child)
            self._loop.after(_STUCK_AFTER, partial(self._mention_stuck, active))

    def _time_is_up(self, run: str) -> None:
        self._active[run].timed_out = True
        self.kill(run)

    def _mention_stuck(self, active: Active) -> None:
        if self._active.get(active.order.run) is active:
            pid, run = active.child.pid, active.order.run
            self._tell(Trouble(text=f"process {pid} of `{run}` survives SIGKILL"))

    def _spawn(self, job: Job, worker: Worker | None) -> Started:
        """Start an agent in the cgroup of its resource, or have a worker be it."""
        environment, start = complete(job.told, self._settings), job.start
        cgroup = self._cgroup_of(job)
        if worker is not None:
            try:
                if cgroup is not None:
                    enter_cgroup(cgroup, worker.child.pid)
                child = worker.ask(job.order.argv, environment)
                return Started(child, worker.record, cgroup, worker)
            except OSError:
                self._workers.retire(worker)
        with nullcontext() if cgroup is None else visit_cgroup(cgroup):
            if start.program is not None:
                hired = self._hire(start, start.program, environment)
                return Started(hired.child, hired.record, cgroup, hired)
            if start.body is not None:
                body = partial(start.body, environment, None)
                child = fork(body, orphans.recorder(self._settings.runs))
                return Started(child, str(child.pid), cgroup)
            mark = orphans.mark(self._settings.runs)
            marked = {**environment, orphans.MARK: mark}
            try:
                with self._descent_of(job.order):
                    child = launch(start.argv, marked, stdin=job.told.stdin)
            except OSError:
                orphans.erase(self._settings.runs, mark)
                raise
            return Started(child, mark, cgroup)

    def _descent_of(self, order: Run) -> AbstractContextManager[None]:
        """Return the context in which a new process gets its resource's timer slack.

        The teardown's agents get none. The guard spares them by their environment,
        and would kill a child that clears it, such as `runuser -l`.
        """
        if order.environment.get("CLUSTERD_TEARDOWN") == "1":
            return nullcontext()
        return self._belongings.descent.handed_down(order.instance)

    def _cgroup_of(self, job: Job) -> Path | None:
        """Return where the processes of a run belong; None: where the runner is."""
        if self._settings.cgroup is None:
            return None
        if job.start.program is not None and job.order.argv[-1] == "monitor":
            return None  # It leaves nothing behind, and to move it costs more.
        return self._settings.cgroup / file_name(job.order.instance)

    def _hire(
        self, start: Start, program: Program, environment: Mapping[str, str]
    ) -> Worker:
        """Start an agent in a process that is going to answer more than once."""
        assert start.body is not None, "programs are run in forks"
        ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        try:
            child = fork(
                partial(start.body, environment, theirs),
                orphans.recorder(self._settings.runs),
                keep=theirs.fileno(),
            )
        except OSError:
            ours.close()
            raise
        finally:
            theirs.close()
        worker = Worker(
            child=child, channel=ours, program=program, record=str(child.pid)
        )
        self._workers.add(worker)
        return worker

    def _answered(self, run: str) -> None:
        """Take in what a worker says; if it ends instead, `_exited` tells that."""
        active = self._active[run]
        assert active.worker is not None, "only workers have a channel"
        status = active.worker.answer()
        if status is None:
            self._hang_up(active)
            return
        del self._active[run]
        self._loop.forget(active.worker.channel.fileno())
        self._loop.forget(active.child.pidfd)
        if active.cgroup is not None:
            enter_cgroup(own_cgroup(active.cgroup), active.child.pid)
            _remove(active.cgroup)
        self._finish(active.order, active.answered(status), active.child.pid)
        self._workers.keep(active.worker)

    def _hang_up(self, active: Active) -> None:
        """Hear no answer any more, only the end."""
        worker = active.worker
        if worker is not None and worker.is_open:
            self._loop.forget(worker.channel.fileno())
            worker.channel.close()

    def _exited(self, run: str) -> None:
        active = self._active.pop(run)
        self._loop.forget(active.child.pidfd)
        result = active.exited()
        self._draining = [
            each
            for each in (*self._draining, active.stdout, active.stderr)
            if each.is_open
        ]
        orphans.erase(self._settings.runs, active.record)
        if active.cgroup is not None:
            _remove(active.cgroup)
        self._finish(active.order, result, active.child.pid)
        if active.worker is not None:
            self._hang_up(active)
            self._workers.lose(active.worker)

    def _finish(self, order: Run, result: Exited, group: int = 0) -> None:
        """Report the end of a run; `group` is its agent's process group, if any."""
        result = self._foreign.begin(order, result)
        self._inspected.add(order.run)
        self._inspector.finish(order, result, group, partial(self._report, order))

    def _report(self, order: Run, result: Exited) -> None:
        self._inspected.remove(order.run)
        self._before_report(order, result)
        self.results.add(result)
        self._tell(result)
        self._on_end(order, result)


def _remove(cgroup: Path) -> None:
    with suppress(OSError):  # The resource lives in there.
        cgroup.rmdir()


def _unstarted(order: Run, fault: OSError) -> Exited:
    why = "" if fault.filename else f"no process could be made: {fault.strerror}"
    return Exited(
        run=order.run,
        error=why,
        errno=fault.errno,
        wall=wall_time(),
    )
