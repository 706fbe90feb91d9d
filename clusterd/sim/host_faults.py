"""Freeze the guard, the runner or a whole machine. `excuses` says what may be late."""

from clusterd.model.resource import Release
from clusterd.sim.computer import Computer
from clusterd.sim.fault import Fault, Heal
from clusterd.sim.rng import SeededRandom


def freeze_guard(computer: Computer) -> Heal:
    """Stop the guard's process. Resources, a teardown and the kernel's timers go on."""
    guard = computer.guard
    if guard is None:
        return _nothing
    end_exemption = computer.exempt_guard()
    guard.process.freeze()

    def thaw() -> None:
        guard.process.thaw()
        end_exemption()

    return thaw


def freeze_runner(computer: Computer) -> Heal:
    """Stop the runner's process: nothing begins, nothing is ended in time."""
    runner = computer.runner
    if runner is None:
        return _nothing
    runner.process.freeze()
    return runner.process.thaw


def freeze_machine(computer: Computer) -> Heal:
    """Stop a whole machine (a paused guest); its clocks count on meanwhile.

    Until it has noticed, what it had is there again: an address without a filter,
    and processes. With a filter not even that.
    """
    host, guard, runner = computer.host, computer.guard, computer.runner
    daemon, name = computer.daemon, computer.name
    if host is None or guard is None or runner is None:
        return _nothing
    exemptions = [computer.exempt_guard()]
    if not computer.has_filter:
        exemptions.append(computer.exempt(Release.KERNEL))
    still = (host.kernel, guard.process, runner.process)
    for each in still:
        each.freeze()
    cause = object()
    computer.truth.pause_node(name, cause)
    if daemon is not None:
        daemon.pause()

    def thaw() -> None:
        for each in still:
            each.thaw()
        computer.truth.resume_node(name, cause)
        if daemon is not None and daemon is computer.daemon:
            computer.resume()
        for end_exemption in exemptions:
            end_exemption()

    return thaw


def _nothing() -> None:
    """There was nobody to freeze."""


def slow_disk(victim: Computer, rng: SeededRandom) -> Fault:
    """Let every save take much longer."""
    victim.disk.slowness = rng.pick((20.0, 200.0, 1000.0))
    text = f"disk of {victim.name} {victim.disk.slowness:g} times slower"

    def heal() -> None:
        victim.disk.slowness = 1.0

    return Fault(text=text, heal=heal)


def full_disk(victim: Computer) -> Fault:
    """Let the next save fail; somebody makes room and starts the daemon again."""
    victim.disk.is_full = True

    def heal() -> None:
        victim.disk.is_full = False
        victim.start_daemon()
        # One that has yet to hear of a failed save ends only then.
        victim.loop.after(victim.disk.behavior.fastest, victim.start_daemon)

    return Fault(text=f"disk of {victim.name} is full", heal=heal)
