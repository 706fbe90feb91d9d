"""Run work in a detached process that outlives the agent's action."""

import os

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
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
        _detach(keep)
        work()
    finally:
        os._exit(0)


def _detach(keep: "Collection[int]") -> None:
    os.chdir("/")
    null = os.open("/dev/null", os.O_RDWR)
    for standard in range(3):
        os.dup2(null, standard)
    start = 3
    for descriptor in sorted(keep):
        os.closerange(start, descriptor)
        start = descriptor + 1
    os.closerange(start, os.sysconf("SC_OPEN_MAX"))
