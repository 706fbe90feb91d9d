"""Skip the tests that need systemd on a machine that cannot boot it."""

import pytest

from tests.lab.systemd_host import can_boot_systemd


@pytest.fixture
def systemd():
    if not can_boot_systemd():
        pytest.skip("needs systemd and cgroup v2")
