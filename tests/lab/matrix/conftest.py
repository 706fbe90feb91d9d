"""Skip the matrix on a machine that cannot run it."""

import os
from pathlib import Path

import pytest

from scripts.lab.rack import cgroup2_root
from tests.lab.matrix.kinds import OCF_ROOT, POSTGRES

PROGRAMS = (
    "/lib/systemd/systemd",
    "/usr/bin/dbus-daemon",
    "/usr/bin/podman",
    "/usr/sbin/runc",
    "/usr/sbin/mkfs.ext4",
    "/dev/loop-control",
    f"{OCF_ROOT}/resource.d/heartbeat/IPaddr2",
    f"{POSTGRES}/initdb",
)


@pytest.fixture(scope="session")
def prerequisites():
    if os.geteuid() != 0 or cgroup2_root() is None:
        pytest.skip("the matrix needs root and cgroup v2")
    if missing := [each for each in PROGRAMS if not Path(each).exists()]:
        pytest.skip(f"the matrix needs {', '.join(missing)}")
