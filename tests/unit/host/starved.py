"""Call `launch` with only `argv[1]` free descriptors; exit 0 if none leaks.

A separate program, because other libraries do not survive descriptor exhaustion.
"""

import contextlib
import os
import resource
import sys
from pathlib import Path

from clusterd.host.process import launch, reap

NEEDED = 7
"""Four for the output pipes, one for stdin, two for subprocess's error pipe."""


def open_descriptors() -> set[int]:
    """Return the open descriptors, except the one used to list them."""
    listed = {int(each) for each in os.listdir("/proc/self/fd")}  # noqa: PTH208  # Names are wanted.
    return {each for each in listed if Path(f"/proc/self/fd/{each}").exists()}


def starve(left: int) -> None:
    """Use up all but `left` descriptors, launch, and check for leaks."""
    before = open_descriptors()
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(before) + 16, hard))
    taken: list[int] = []
    with contextlib.suppress(OSError):
        while True:
            taken.append(os.open(os.devnull, os.O_RDONLY))
    for _ in range(left):
        os.close(taken.pop())
    refused = False
    try:
        child = launch(["/bin/true"], {})
    except OSError as error:
        refused = "Too many open files" in str(error)
    else:
        reap(child)
        for each in (child.pidfd, child.stdout, child.stderr):
            os.close(each)
    for each in taken:
        os.close(each)
    resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
    assert refused == (left < NEEDED)
    assert open_descriptors() == before


if __name__ == "__main__":
    starve(int(sys.argv[1]))
