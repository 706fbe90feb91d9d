"""Simulate killing and stopping a node's resources after its lease expires.

`Teardown` stands in for `runner.teardown`, whose code is tied to real processes.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import partial

from clusterd.model.guard_rule import StopStep
from clusterd.model.names import InstanceName, ResourceName, history_name
from clusterd.netlink.addresses import Address
from clusterd.runner.stop_sequence import AgentCall, StopSequence
from clusterd.sim.ground_truth import promoted_role
from clusterd.sim.host import Host
from clusterd.sim.invariants.checkers import InvariantError

DYING_MAX = 0.6
"""Seconds that a process may outlive SIGKILL. With a restart of the guard this is
still within `safety.timing.BOUNDS.process`."""
STARTUP = (0.05, 0.6)
"""Seconds until the teardown process runs; see `BOUNDS.stop_startup`."""


class Teardown:
    """One teardown process: it runs simulated agents for the real `StopSequence`."""

    def __init__(self, host: Host, steps: Mapping[str, StopStep], start: float) -> None:
        self._host = host
        self._steps = steps
        self._start = start
        self._versions: Mapping[str, int] = {}
        self.is_connected = self.is_done = False
        self.on_done: Callable[[], None] = lambda: None

    def run(self) -> None:
        """Read the stop records and begin."""
        records = self._host.records
        self._versions = records.versions(self._steps)
        steps = {name: self._steps[name] for name in self._versions}
        promoted = [e for e in steps if (own := records.read(e)) and own.is_promoted]
        sequence = StopSequence(self, steps, promoted, self._start)
        sequence.is_connected = lambda: self.is_connected
        sequence.begin()

    def now(self) -> float:
        """Return the boot-time clock."""
        return self._host.now()

    def after(self, delay: float, action: Callable[[], None]) -> None:
        """Call `action` in `delay` seconds of the host's clock."""
        self._host.after(delay / self._host.clock.rate, action)

    def call(self, call: AgentCall, then: Callable[[bool], None]) -> None:
        """Run an agent; `then` gets whether it succeeded."""
        host, name, is_stop = self._host, ResourceName(call.name), call.action == "stop"
        if call.is_forced:
            self._kill(name)
        if is_stop:
            host.stops.stopping(name)
        timeout = call.timeout / host.clock.rate
        script = host.agents.script(host.node, name, call.action, timeout)
        if script.effect_at is not None:
            ended = name if is_stop else promoted_role(name)
            host.after(script.effect_at, partial(self._end, ended))

        def end() -> None:
            has_succeeded = script.ends_at is not None and not script.status
            has_succeeded &= not (is_stop and host.leftovers(name))
            outcome = "succeeded" if has_succeeded else "failed"
            host.log(f"teardown: {call.action} of {name} {outcome}")
            if is_stop and not has_succeeded:
                host.records.write_error(name, outcome)
            then(has_succeeded)

        host.after(timeout if script.ends_at is None else script.ends_at, end)

    def finish(self, name: str, *, has_stopped: bool) -> None:
        """Remove the record of a resource that has stopped."""
        records = self._host.records
        if has_stopped and records.versions([name]).get(name) == self._versions[name]:
            records.remove(name)
            self._host.stops.ended(name)

    def end(self) -> None:
        """End the process."""
        self.is_done = True
        self.on_done()

    def _end(self, name: ResourceName) -> None:
        """Apply a stop or demote. Raises InvariantError if it lacks what it needs."""
        host = self._host
        needed = host.agents.needs.get((host.node, name))
        if needed and host.is_active(name) and not host.is_usable(needed):
            text = f"{needed} on {host.node} has ended before the stop of {name}"
            raise InvariantError("stops-in-order", text)
        host.end_resource(name)

    def _kill(self, name: ResourceName) -> None:
        host = self._host
        host.on_failed_stop(name)
        host.kill_agents(name)
        if host.is_killable(name):
            host.end_resource(name)
        elif host.has_process(name):
            host.on_survivor()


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

    def disconnect(self, instances: Collection[str], seconds: float) -> None:
        """Raise OSError: the simulated resources have no sockets."""
        del instances, seconds
        raise OSError("sockets are not simulated")

    def spare(self, instances: Collection[str]) -> None:
        """Thaw these for their stops, if they are frozen."""
        for name in dict.fromkeys(history_name(InstanceName(e)) for e in instances):
            self._host.truth.thaw(self._host.node, name)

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

    def stop_errors(self, resources: Iterable[str]) -> Mapping[str, str]:
        """Return the last error of each of these whose stop has failed."""
        return self._host.records.errors(resources)

    def start_teardown(self, steps: Mapping[str, StopStep], start: float) -> None:
        """Start a teardown process."""
        host = self._host
        teardown = self._teardown = Teardown(host, steps, start)
        host.after(host.rng.between(*STARTUP), partial(self._lock.run, teardown))

    def is_tearing_down(self) -> bool:
        """Return whether the teardown that this guard started is still running."""
        return self._teardown is not None and not self._teardown.is_done

    def announce_connection(self) -> None:
        """Tell the teardown that the majority responds again."""
        if self._teardown is not None:
            self._teardown.is_connected = True

    def ends_by_force(self, instance: str) -> bool:
        """Return False: no simulated resource of class `stop` owns an address."""
        del instance
        return False

    def expect_reset(self, resources: Sequence[str], *, is_class_fence: bool) -> None:
        """Note the stops for which the watchdog is starved."""
        self._host.starved_for[:] = () if is_class_fence else resources

    def reset(self, resources: Sequence[str]) -> None:
        """Reset the machine."""
        host = self._host
        assert host.reboot is not None, "a reset needs --self-reset"
        host.log(f"guard calls reboot for {', '.join(resources)}")
        host.reboot(resources)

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
