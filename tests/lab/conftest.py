"""Skip the tests that need systemd on a machine that cannot boot it."""

import pytest

from scripts.lab.rack import cgroup2_root
from tests.lab.systemd_host import can_boot_systemd


@pytest.fixture
def systemd():
    if cgroup2_root() is None or not can_boot_systemd():
        pytest.skip("needs systemd and cgroup v2")
