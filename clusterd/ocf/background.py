"""Run work in a detached process that outlives the agent's action."""

import os

TYPE_CHECKING = False  # `typing` costs 5 ms; type checkers know this name by heart.
if TYPE_CHECKING:
    from collections.abc import Callable, Collection


def in_background(work: "Callable[[], None]", *, keep: "Collection[int]" = ()) -> None:
    """Run `work` in a new session, detached from the runner.

    All descriptors except `keep` are closed, so that the runner does not wait for the
    agent's pipes. Errors in `work` are not reported.
    """
    child = os.fork()
    if child:
        os.waitpid(child, 0)
        return
    try:
        os.setsid()
        if os.fork():  # Double fork: the agent need not reap the grandchild.
            return
        _let_go(keep)
        work()
    finally:
        os._exit(0)


def _let_go(keep: "Collection[int]") -> None:
    os.chdir("/")
    nowhere = os.open("/dev/null", os.O_RDWR)
    for standard in range(3):
        os.dup2(nowhere, standard)
    start = 3
    for descriptor in sorted(keep):
        os.closerange(start, descriptor)
        start = descriptor + 1
    os.closerange(start, os.sysconf("SC_OPEN_MAX"))
