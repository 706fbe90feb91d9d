"""Faults of a node's HAProxy, and CPU starvation, for tests and benchmarks."""

import contextlib
import os
import signal
import subprocess
import tempfile
from pathlib import Path

from scripts.lab.demo.faults import HAPROXY
from scripts.lab.rack import cgroup2_root
from scripts.lab.waiting import wait_until

_CPU_V1 = Path("/sys/fs/cgroup/cpu")
_PERIOD = 100_000
"""Microseconds."""
_BUSY_LOOP = "while :; do :; done"


def kill_proxy(node):
    node.send_signal(signal.SIGKILL, HAPROXY)


def suspend_proxy(node):
    node.send_signal(signal.SIGSTOP, HAPROXY)


def suspend_worker(node):
    worker = node.run(["pgrep", "--newest", "-x", "haproxy"]).stdout.strip()
    node.run(["kill", "-STOP", worker])


def cpu_hierarchy():
    """Return the root of the cgroups that can limit CPU time, or None."""
    if (_CPU_V1 / "cpu.cfs_quota_us").exists():
        return _CPU_V1
    root = cgroup2_root()
    has_cpu = root and "cpu" in (root / "cgroup.subtree_control").read_text().split()
    return root if has_cpu else None


@contextlib.contextmanager
def starved(node, *, cores, loops, only=""):
    """Let a host's processes, or those named `only`, compete with busy loops.

    Together they get `cores`, so that the rest of the machine is not loaded. Real-time
    processes are left out; busy loops do not delay them on a real host either.
    """
    root = cpu_hierarchy()
    cgroup = Path(tempfile.mkdtemp(prefix="clusterd-starved-", dir=root))
    origins = {}
    try:
        quota = round(cores * _PERIOD)
        if root == _CPU_V1:
            (cgroup / "cpu.cfs_quota_us").write_text(str(quota))
        else:
            (cgroup / "cpu.max").write_text(f"{quota} {_PERIOD}")
        for pid in _ordinary_processes(node, only):
            with contextlib.suppress(ProcessLookupError, FileNotFoundError):
                origins[pid] = _cgroup_of(pid, root)
                (cgroup / "cgroup.procs").write_text(str(pid))
        with _busy_loops(cgroup, loops):
            yield
    finally:

        def is_empty():
            pids = (cgroup / "cgroup.procs").read_text().split()
            for pid in map(int, pids):
                origin = origins.get(pid) or _cgroup_of(os.getpid(), root)
                with contextlib.suppress(ProcessLookupError):
                    (origin / "cgroup.procs").write_text(str(pid))
            return not pids

        wait_until("an empty cgroup", is_empty)
        cgroup.rmdir()


@contextlib.contextmanager
def _busy_loops(cgroup, count):
    script = f'echo $$ >"$0" || exit; {_BUSY_LOOP}'
    command = ["setpriv", "--pdeathsig=KILL", "sh", "-c", script]
    procs = cgroup / "cgroup.procs"
    loops = [subprocess.Popen([*command, procs]) for _ in range(count)]
    try:
        yield
        assert all(each.poll() is None for each in loops), "a busy loop has ended"
    finally:
        for each in loops:
            each.kill()
        for each in loops:
            each.wait()


def _ordinary_processes(node, name):
    namespace = Path(f"/proc/{node.pid}/ns/pid").readlink()
    found = []
    for each in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (
                (each / "ns/pid").readlink() == namespace
                and name in ("", (each / "comm").read_text().strip())
                and not os.sched_getparam(int(each.name)).sched_priority
            ):
                found.append(int(each.name))
    return found


def _cgroup_of(pid, root):
    controller = "cpu" if root == _CPU_V1 else ""
    lines = Path(f"/proc/{pid}/cgroup").read_text().splitlines()
    rows = (line.split(":", 2) for line in lines)
    return next(root / e[2][1:] for e in rows if controller in e[1].split(","))
