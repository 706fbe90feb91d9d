"""The runner as a whole: orders in, results and notices out."""

import secrets
from collections import deque
from typing import assert_never

from clusterd.host.clock import wall_time
from clusterd.host.process import machine_start
from clusterd.host.runner_protocol import (
    Answer,
    Collected,
    End,
    Exited,
    Hello,
    Kill,
    List,
    Measure,
    Measured,
    Message,
    Noticed,
    Run,
    Trouble,
    Unwatch,
    Used,
)
from clusterd.host.stop_records import StopRecords
from clusterd.runner.door import Door
from clusterd.runner.loop import Loop
from clusterd.runner.orphans import end_orphans
from clusterd.runner.runs import Runs
from clusterd.runner.settings import Settings
from clusterd.runner.stop_recorder import after_run, before_run
from clusterd.runner.usage import eldest, measure
from clusterd.runner.vacancies import Vacancies
from clusterd.runner.warm import WarmStart
from clusterd.runner.watch import Watch

_SUCCESSES = (0, 8, 190, 191)
"""Exit codes after which the resource is up, so that there is something to watch."""
_RENEWALS = ("start", "stop")
_FIRST_WITHIN = 10.0
"""Seconds in which whoever started a lone runner has to connect."""
_LOOK_AGAIN = 0.1
"""Seconds between two looks whether it is time to leave."""


class Service:
    """One runner, told from its predecessors by its `boot`.

    The first half of that changes only with the machine's (`membership.machine_of`).
    """

    def __init__(self, loop: Loop, settings: Settings, warm: WarmStart) -> None:
        self._loop = loop
        self._boot = f"{machine_start()}.{secrets.token_hex(8)}"
        self._is_leaving = False
        self._cgroups = settings.cgroup
        self._stops = StopRecords.beside(settings.socket)
        self._orphans = end_orphans(settings.runs)
        self._watch = Watch(loop, settings.watch, self._notice)
        self._vacancies: Vacancies | None = None
        if settings.cgroup is not None:
            self._vacancies = Vacancies(settings.cgroup, self._emptied)
            loop.on_readable(self._vacancies.fileno(), self._vacancies.read)
        self._backlog: deque[str] = deque()
        self._door = Door(
            loop,
            settings.socket,
            self._greet,
            self._obey,
            self._catch_up,
            self._daemon_left,
        )
        self._runs = Runs(loop, settings, warm, self._tell, self._ended, self._record)
        self._watch.resume()  # It may have to say that something is gone.
        self._is_lone = settings.lone
        self._patience = settings.patience
        self._forsaken = loop.after(self._patience, self._end_if_forsaken)
        self._has_met = False
        if self._is_lone:
            loop.after(_FIRST_WITHIN, self._end_unless_met)

    def _end_unless_met(self) -> None:
        if not self._has_met:
            self._loop.stop()

    def _end_if_forsaken(self) -> None:
        """End when no daemon came back for long; the next one starts a runner anew."""
        is_needed = self._runs.running() or any(self._watch.pids().values())
        if is_needed or (self._vacancies is not None and self._vacancies.is_watching):
            self._forsaken = self._loop.after(self._patience, self._end_if_forsaken)
        else:
            self._loop.stop()

    def _daemon_left(self) -> None:
        """End, with all that runs, when whoever has this runner to itself is gone."""
        self._forsaken.cancel()
        self._forsaken = self._loop.after(self._patience, self._end_if_forsaken)
        if self._is_lone and not self._is_leaving:
            for run in self._runs.running():
                self._runs.kill(run)
            self._loop.stop()

    def _greet(self) -> None:
        self._has_met = True
        self._forsaken.cancel()
        self._say_hello()
        self._backlog = deque(each.run for each in self._runs.results)
        self._catch_up()
        for pid in self._orphans:
            text = f"killed process {pid}: its runner had died"
            self._door.say(Trouble(text=text))
        self._orphans.clear()

    def _tell(self, answer: Answer) -> None:
        if isinstance(answer, Exited) and (self._backlog or self._door.is_clogged):
            self._backlog.append(answer.run)
        else:
            self._door.say(answer)

    def _catch_up(self) -> None:
        """Send the results that wait, as fast as the daemon reads them.

        All at once could be more than is kept for it, again and again.
        """
        while self._backlog and not self._door.is_clogged:
            result = self._runs.results.get(self._backlog.popleft())
            if result is not None:
                self._door.say(result)

    def _say_hello(self) -> None:
        hello = Hello(
            boot=self._boot,
            running=self._runs.running(),
            finished=tuple(each.run for each in self._runs.results),
            watched=self._watch.instances(),
        )
        self._door.say(hello)

    def _say_usage(self) -> None:
        groups, kin = self._runs.groups(), self._runs.kin()
        found = measure(self._watch.pids(), groups, self._cgroups, kin)
        for each in found:
            self._door.say(each)
        self._door.say(Measured())

    def _obey(self, message: Message) -> None:
        match message:
            case Run():
                self._begin(message)
            case Kill(run=run):
                self._runs.kill(run)
            case Collected(run=run):
                self._runs.results.drop(run)
            case Unwatch(instance=instance):
                self._forget(instance)
            case List():
                self._say_hello()
            case Measure():
                self._say_usage()
            case End():
                self._is_leaving = True
            case Hello() | Exited() | Noticed() | Used() | Measured() | Trouble():
                name = type(message).__name__
                self._door.say(Trouble(text=f"`{name}` is mine to say"))
            case _:
                assert_never(message)
        self._leave_if_idle()

    def _begin(self, order: Run) -> None:
        if not order.argv:
            self._door.say(Trouble(text=f"run `{order.run}` has no argv"))
            return
        if order.argv[-1] in _RENEWALS and not self._runs.knows(order.run):
            # What an earlier start wrote down is gone, or is about to go.
            self._forget(order.instance)
        try:
            if not self._runs.knows(order.run):
                before_run(self._stops, order)
        except OSError as error:
            # Without its record nobody would stop it after a lost lease.
            text = f"cannot record how to stop it: {error.strerror}"
            result = Exited(run=order.run, error=text, wall=wall_time())
            self._runs.results.add(result)
            self._tell(result)
        else:
            self._runs.start(order)

    def _record(self, order: Run, result: Exited) -> None:
        """Update the stop record first: the cluster relies on it once it is told."""
        try:
            after_run(self._stops, order, result)
        except OSError as error:
            text = f"cannot record how to stop `{order.instance}`: {error.strerror}"
            self._door.say(Trouble(text=text))

    def _ended(self, order: Run, result: Exited) -> None:
        if order.watch and result.status in _SUCCESSES:
            self._look(order)
        self._leave_if_idle()

    # A full disk must not end the runner: events are lost, monitors are not.

    def _look(self, order: Run) -> None:
        ip = order.environment.get("OCF_RESKEY_ip", "")
        try:
            self._watch.look(order.instance, ip)
            if not self._watch.pids().get(order.instance):
                self._look_around(order)
        except OSError as fault:
            text = f"cannot watch `{order.instance}`: {fault}"
            self._door.say(Trouble(text=text))

    def _look_around(self, order: Run) -> None:
        """Watch what an agent started which does not say what that is.

        Not at a monitor: one that leaves a child for a moment would, with the monitor
        to which this event leads, go round for ever.
        """
        if order.argv[-1] == "monitor":
            return
        if self._vacancies is not None and self._vacancies.watch(order.instance):
            return
        main = eldest(order.instance, self._runs.kin())
        if main is not None:
            self._watch.look_at(order.instance, main)

    def _forget(self, instance: str) -> None:
        try:
            self._watch.forget(instance)
            if self._vacancies is not None:
                self._vacancies.forget(instance)
        except OSError as fault:
            text = f"cannot forget `{instance}`: {fault}"
            self._door.say(Trouble(text=text))

    def _emptied(self, instance: str) -> None:
        self._notice(Noticed(instance=instance, what="its last process exited"))

    def _notice(self, noticed: Noticed) -> None:
        self._door.say(noticed)

    def _leave_if_idle(self) -> None:
        if not self._is_leaving or self._runs.running():
            return
        if self._runs.is_draining():
            # Without a reader those daemons would die of SIGPIPE.
            self._loop.after(_LOOK_AGAIN, self._leave_if_idle)
        else:
            self._loop.stop()
