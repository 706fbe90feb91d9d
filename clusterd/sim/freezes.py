"""Freeze the guard, the runner or a whole machine. `excuses` says what may be late."""

from clusterd.model.resource import Release
from clusterd.sim.computers import Computer
from clusterd.sim.fault import Heal


def freeze_guard(computer: Computer) -> Heal:
    """Stop the guard's process. Resources, a teardown and the kernel's timers go on."""
    guard = computer.guard
    if guard is None:
        return _nothing
    end_excuse = computer.excuse_guard()
    guard.process.freeze()

    def thaw() -> None:
        guard.process.thaw()
        end_excuse()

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
    excuses = [computer.excuse_guard()]
    if not computer.has_filter:
        excuses.append(computer.excuse(Release.KERNEL))
    still = (host.kernel, guard.process, runner.process)
    for each in still:
        each.freeze()
    cause = object()
    computer.reality.darken(name, cause)
    if daemon is not None:
        daemon.pause()

    def thaw() -> None:
        for each in still:
            each.thaw()
        computer.reality.light(name, cause)
        if daemon is not None and daemon is computer.daemon:
            computer.resume()
        for end_excuse in excuses:
            end_excuse()

    return thaw


def _nothing() -> None:
    """There was nobody to freeze."""
