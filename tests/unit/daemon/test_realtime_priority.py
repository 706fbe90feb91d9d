"""Real-time priority, which the shortest timing profile needs, and locked memory."""

import subprocess
import sys

import pytest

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


LOCKING = """
import ctypes, mmap, os, re, sys
from clusterd.host.realtime import enable_realtime

def usage(mapped):
    address = ctypes.addressof(ctypes.c_char.from_buffer(mapped))
    for part in re.split(r"\\n(?=\\w+-)", open("/proc/self/smaps").read()):
        begin, end = (int(each, 16) for each in part.split()[0].split("-"))
        if begin <= address < end:
            assert " lo " in part, part
            return {k: int(v) << 10 for k, v in re.findall(r"(\\w+): +(\\d+) kB", part)}

size, shares_memory = 8 << 20, sys.argv[1] == "True"
heap = mmap.mmap(-1, size, mmap.MAP_PRIVATE)
heap.write(b"x" * size)
code = mmap.mmap(os.open(os.__file__, os.O_RDONLY), 0, mmap.MAP_PRIVATE)
reader, writer = os.pipe()
if not os.fork():
    os.close(writer)
    os._exit(len(os.read(reader, 1)))
if any("locked" in each for each in enable_realtime(shares_memory=shares_memory)):
    sys.exit(77)
os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))
stack = mmap.mmap(-1, 8 * size, mmap.MAP_PRIVATE)

assert usage(code)["Rss"] == usage(code)["Size"]
assert (usage(heap)["Shared_Dirty"] >= size) == shares_memory
assert usage(stack)["Rss"] < 4 * size
"""


@pytest.mark.parametrize("shares_memory", [True, False])
def test_all_memory_is_locked_but_unused_stacks_take_none(shares_memory):
    command = [sys.executable, "-c", LOCKING, str(shares_memory)]
    status = subprocess.run(command, check=False, timeout=60).returncode
    if status == 77:
        pytest.skip("needs the right to lock memory")

    assert status == 0
