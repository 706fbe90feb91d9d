"""The simulated fence devices report "off" as soon as `Host.power_off` returns."""

import os
import time

import pytest

from scripts.lab.topology import lab
from scripts.lab.waiting import wait_until

pytestmark = [pytest.mark.lab, pytest.mark.light]

WRITER = "i=0; while [ $((i += 1)) -lt 9000000 ]; do echo; done >/srv/writes"


def _late_writes(host):
    writes, cpu = host.disk / "srv/writes", min(os.sched_getaffinity(0))
    command = ["taskset", "-c", str(cpu), "sh", "-c", WRITER]
    host.spawn(command, host.disk / "writer.log")
    wait_until("a write", lambda: writes.exists() and writes.stat().st_size)
    # PID 1 has to wait for the writer's CPU before it can exit.
    os.sched_setaffinity(host.pid, {cpu})
    os.sched_setscheduler(host.pid, os.SCHED_IDLE, os.sched_param(0))

    host.power_off()
    size = writes.stat().st_size
    time.sleep(0.1)
    return writes.stat().st_size - size


def test_no_process_writes_after_a_power_cut():
    with lab() as built:
        assert [_late_writes(each) for each in built.nodes] == [0, 0, 0]
