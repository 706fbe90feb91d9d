"""Standing still: guard, runner or a whole machine, and what may be late for it.

A frozen guard cannot kill; a machine that stood still goes on with what it had.
The release classes say what that costs (`safety`): the law excuses exactly that,
for exactly so long, and then looks again.
"""

from functools import partial

from clusterd.model.resource import Release
from clusterd.safety.timing import BOUNDS
from clusterd.sim.computers import Computer
from clusterd.sim.fault import Heal

LATE = BOUNDS.process + 0.05
"""Seconds after which a guard that goes on has killed what it had to."""
LATE_KERNEL = BOUNDS.kernel_lifetime + 0.05


def freeze_guard(computer: Computer) -> Heal:
    """Stop the guard's process. Processes live on; the kernel's clocks run."""
    guard, judge, name = computer.guard, computer.judge, computer.name
    if guard is None:
        return _nothing
    judge.excuse(name, Release.PROCESS)
    guard.process.freeze()
    guard.watchdog.starve()

    def thaw() -> None:
        guard.watchdog.feed()
        guard.process.thaw()
        computer.world.after(LATE, lambda: judge.hold_to(name, Release.PROCESS))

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
    guard, runner, daemon = computer.guard, computer.runner, computer.daemon
    judge, world, name = computer.judge, computer.world, computer.name
    if guard is None or runner is None:
        return _nothing
    late = (
        [Release.PROCESS] if computer.has_filter else [Release.PROCESS, Release.KERNEL]
    )
    for release in late:
        judge.excuse(name, release)
    still = (guard.kernel, guard.process, runner.machine, runner.process)
    for each in still:
        each.freeze()
    guard.watchdog.starve()
    cause = object()
    computer.reality.darken(name, cause)
    if daemon is not None:
        daemon.pause()

    def thaw() -> None:
        guard.watchdog.feed()
        for each in still:
            each.thaw()
        computer.reality.light(name, cause)
        if daemon is not None and daemon is computer.daemon:
            computer.resume()
        for release in late:
            world.after(LATE_KERNEL, partial(judge.hold_to, name, release))

    return thaw


def _nothing() -> None:
    """There was nobody to freeze."""
