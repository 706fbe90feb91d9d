"""Detection of real-time priority, which the shortest timing profile needs."""

import subprocess
import sys

# In a child process, because `enable_realtime` cannot be undone.
PROGRAM = """
import os
from clusterd.host.realtime import enable_realtime, has_realtime_priority

os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))
assert not has_realtime_priority()
enable_realtime()
assert has_realtime_priority() == (os.sched_getscheduler(0) == os.SCHED_RR)
"""


def test_realtime_priority_is_reported_only_if_the_kernel_granted_it() -> None:
    subprocess.run([sys.executable, "-c", PROGRAM], check=True, timeout=30)
