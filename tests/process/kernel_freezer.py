"""Put a process into uninterruptible sleep, in which SIGKILL does not end it."""

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from scripts.lab.waiting import wait_until

FREEZER = Path("/sys/fs/cgroup/freezer")


@contextlib.contextmanager
def blocked_in_kernel(pid: int) -> Iterator[None]:
    """Freeze with cgroup v1; unlike that of v2, its freezer also holds back SIGKILL."""
    if not os.access(FREEZER / "cgroup.procs", os.W_OK):
        pytest.skip("needs root and the freezer of cgroup v1")
    group = FREEZER / f"clusterd-test-{pid}"
    state, members = group / "freezer.state", group / "cgroup.procs"
    group.mkdir()
    try:
        members.write_text(str(pid))
        state.write_text("FROZEN")
        wait_until("the freeze", lambda: state.read_text() == "FROZEN\n")
        yield
    finally:
        state.write_text("THAWED")
        with contextlib.suppress(ProcessLookupError):
            (FREEZER / "cgroup.procs").write_text(str(pid))
        wait_until("an empty cgroup", lambda: not members.read_text())
        group.rmdir()
