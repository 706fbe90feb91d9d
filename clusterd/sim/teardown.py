"""Simulate killing and stopping a node's resources after its lease expires.

`Teardown` is a model of `runner.teardown`, whose code is tied to real processes.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial

from clusterd.model.guard_rule import StopStep
from clusterd.model.names import InstanceName, ResourceName, history_name
from clusterd.netlink.addresses import Address
from clusterd.sim.ground_truth import promoted_role
from clusterd.sim.host import Host

DYING_MAX = 0.6
"""Seconds that a process may outlive SIGKILL. With a restart of the guard this is
still within `safety.timing.BOUNDS.process`."""
RESET_MAX = 1.0
"""Seconds that a reset may take. With a restart of the guard this is still within
`BOUNDS.self_reset`."""
STARTUP = (0.05, 0.6)
"""Seconds until the teardown process runs; see `BOUNDS.stop_startup`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Stop:
    name: ResourceName
    version: int
    is_promoted: bool
    step: StopStep


class Teardown:
    """One teardown process: it stops resources level by level, dependents first."""

    def __init__(self, host: Host, steps: Mapping[str, StopStep], start: float) -> None:
        self._host = host
        self._steps = steps
        self._start = start
        self._waiting: dict[str, _Stop] = {}
        self._unfinished: dict[str, int] = {}
        """The level of each stop that is waiting or running."""
        self.is_done = False
        self.on_done: Callable[[], None] = lambda: None

    def run(self) -> None:
        """Read the stop records and begin."""
        host = self._host
        for name, version in host.records.versions(self._steps).items():
            record, step = host.records.read(name), self._steps[name]
            self._waiting[name] = _Stop(
                name=ResourceName(name),
                version=version,
                is_promoted=record is not None and record.is_promoted,
                step=step,
            )
            self._unfinished[name] = step.level
            latest = self._start + step.within - step.stop_timeout - step.demote_timeout
            delay = host.clock.real(latest) - host.loop.now
            host.after(delay, partial(self._begin, name))
        self._begin_lowest_level()

    def _begin_lowest_level(self) -> None:
        if not self._unfinished:
            self.is_done = True
            self.on_done()
            return
        lowest = min(self._unfinished.values())
        for name, level in self._unfinished.items():
            if level == lowest:
                self._begin(name)

    def _begin(self, name: str) -> None:
        stop = self._waiting.pop(name, None)
        if stop is None:
            return
        if stop.is_promoted and stop.step.demote_timeout:
            self._call(stop, "demote", lambda _: self._stop(stop))
        else:
            self._stop(stop)

    def _stop(self, stop: _Stop) -> None:
        self._call(stop, "stop", partial(self._after_first_stop, stop))

    def _after_first_stop(self, stop: _Stop, has_succeeded: bool) -> None:  # noqa: FBT001  # A callback.
        if has_succeeded:
            self._finish(stop, has_succeeded)
            return
        host = self._host
        host.on_failed_stop(stop.name)
        host.kill_agents(stop.name)
        if host.is_killable(stop.name):
            host.end_resource(stop.name)
        elif host.has_process(stop.name):
            host.on_survivor()
        self._call(stop, "stop", partial(self._finish, stop))

    def _finish(self, stop: _Stop, has_succeeded: bool) -> None:  # noqa: FBT001  # A callback.
        records = self._host.records
        is_same = records.versions([stop.name]).get(stop.name) == stop.version
        if has_succeeded and is_same:
            records.remove(stop.name)
        del self._unfinished[stop.name]
        self._begin_lowest_level()

    def _call(self, stop: _Stop, action: str, then: Callable[[bool], None]) -> None:
        """Run an agent; `then` gets whether it succeeded."""
        host, is_stop = self._host, action == "stop"
        timeout = stop.step.stop_timeout if is_stop else stop.step.demote_timeout
        timeout /= host.clock.rate
        script = host.agents.script(host.node, stop.name, action, timeout)
        if script.effect_at is not None:
            ended = stop.name if is_stop else promoted_role(stop.name)
            host.after(script.effect_at, partial(host.end_resource, ended))

        def end() -> None:
            has_succeeded = script.ends_at is not None and not script.status
            has_succeeded &= not (is_stop and host.leftovers(stop.name))
            outcome = "succeeded" if has_succeeded else "failed"
            host.log(f"teardown: {action} of {stop.name} {outcome}")
            then(has_succeeded)

        host.after(timeout if script.ends_at is None else script.ends_at, end)


class TeardownLock:
    """Runs a host's teardowns in turn: one may outlive the guard that started it."""

    def __init__(self) -> None:
        self._last: Teardown | None = None

    def run(self, teardown: Teardown) -> None:
        """Run a teardown as soon as the earlier ones have ended."""
        earlier, self._last = self._last, teardown
        if earlier is None or earlier.is_done:
            teardown.run()
        else:
            earlier.on_done = teardown.run


class SimulatedHost:
    """Implements `guard.release.Host` for one guard process."""

    def __init__(self, host: Host, lock: TeardownLock) -> None:
        self._host = host
        self._lock = lock
        self._teardown: Teardown | None = None
        self._signalled: set[int] = set()
        """The activations (`GroundTruth.activation`) that were sent SIGKILL."""

    def kill(self, instances: Iterable[str]) -> Sequence[str]:
        """Send SIGKILL; return the instances that still had something."""
        return [e for e in instances if self._kill(history_name(InstanceName(e)))]

    def freeze(self, instances: Collection[str], has_time: Callable[[], bool]) -> None:
        """Freeze the known processes of these instances. Raises OSError."""
        host = self._host
        if not has_time() or host.rng.chance(0.1):
            raise OSError("a process is outside its cgroup")
        for name in dict.fromkeys(history_name(InstanceName(e)) for e in instances):
            if host.has_process(name):
                host.log(f"guard freezes {name}")
                host.truth.freeze(name, host.node)

    def thaw(self, addresses: Iterable[Address]) -> None:
        """Let the frozen processes run again."""
        del addresses
        self._host.log("guard thaws")
        self._host.truth.thaw(self._host.node)

    def unstopped(self, resources: Iterable[str]) -> Mapping[str, int]:
        """Return the version of the stop record of each resource that has one."""
        return self._host.records.versions(resources)

    def start_teardown(self, steps: Mapping[str, StopStep], start: float) -> None:
        """Start a teardown process."""
        host = self._host
        teardown = self._teardown = Teardown(host, steps, start)
        host.after(host.rng.between(*STARTUP), partial(self._lock.run, teardown))

    def is_tearing_down(self) -> bool:
        """Return whether the teardown that this guard started is still running."""
        return self._teardown is not None and not self._teardown.is_done

    def ends_by_force(self, instance: str) -> bool:
        """Return False: no simulated resource of class `stop` owns an address."""
        del instance
        return False

    def reset(self, resources: Sequence[str]) -> None:
        """Reset the machine, which takes a moment."""
        host = self._host
        assert host.reboot is not None, "a reset needs --self-reset"
        host.log(f"guard calls reboot for {', '.join(resources)}")
        host.after(host.rng.between(0.001, RESET_MAX), host.reboot)

    def _kill(self, name: ResourceName) -> bool:
        host = self._host
        had_agents = host.kill_agents(name)
        if not host.has_process(name):
            return had_agents
        if not host.is_killable(name):
            host.on_survivor()
            return True
        activation = host.truth.activation(name, host.node)

        def die() -> None:
            if host.truth.activation(name, host.node) == activation:
                host.end_resource(name)

        if activation not in self._signalled:
            self._signalled.add(activation)
            host.log(f"guard kills {name}")
            host.after(host.rng.between(0.001, DYING_MAX), die)
        return True
