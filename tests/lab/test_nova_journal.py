"""What `NovaRecovery` logs, such as its evacuations, outlasts a reboot."""

import sys

import pytest

from scripts.lab.cluster import ROOT
from scripts.lab.waiting import wait_until
from tests.lab.howto.debian_cluster import debian_hosts
from tests.lab.howto.page import TIMEOUT, shell

pytestmark = [
    pytest.mark.lab,
    pytest.mark.light,
    pytest.mark.variation,
    pytest.mark.usefixtures("systemd"),
]

START = f"""
export OCF_RESOURCE_INSTANCE=recovery CLUSTERD_RUN=/nowhere
export OCF_RESKEY_auth_url=http://127.0.0.1:1
export OCF_RESKEY_username=u OCF_RESKEY_password=p
{sys.executable} {ROOT}/resource_agents/NovaRecovery start
"""


def test_log_is_in_the_journal_after_a_reboot(tmp_path):
    with debian_hosts(tmp_path, count=1) as hosts:
        (host,) = hosts.rack.hosts

        def logged():
            return shell(host, "journalctl --sync; journalctl -qo cat -t recovery")

        shell(host, START)
        wait_until("a line about the missing daemon", logged, timeout=TIMEOUT)
        before = logged()

        host.power_off()
        host.power_on()
        host.await_boot()

        assert before in logged()
