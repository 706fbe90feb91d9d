"""Execute the how-tos on agents and managed files, after `clusterd install`."""

import compileall
import sys
from pathlib import Path

import pytest

import clusterd
from scripts.lab.cluster import ROOT
from scripts.lab.forming import form_on_rack
from scripts.lab.rack import Rack
from tests.lab.howto.page import TIMEOUT, follow, section, shell
from tests.lab.systemd_host import can_boot_systemd

pytestmark = [pytest.mark.lab, pytest.mark.long]

BY_HAND = "env -i PATH=/usr/bin:/bin ./MyService meta-data"
"""Without the virtual environment that the pages' commands have in their PATH."""
LEFT_OVER = "find /usr/lib/ocf/resource.d/acme /etc/shop -type f ! -name '.*'"


@pytest.fixture
def hosts(tmp_path):
    """Yield three fresh hosts by name, installed and joined to a cluster."""
    if not can_boot_systemd():
        pytest.skip("needs systemd and cgroup v2")
    # The hosts see the sources read-only and would compile them for every process.
    compileall.compile_dir(Path(clusterd.__file__).parent, quiet=1)
    visible = (ROOT, sys.prefix, sys.base_prefix)
    with Rack(tmp_path, hosts=3, read_only=visible) as rack:
        (rack.shared / "install").touch()
        for host in rack.hosts:
            host.power_on()
        for host in rack.hosts:
            host.await_boot()
            host.run(f"{sys.prefix}/bin/clusterd", "install", timeout=TIMEOUT)
        form_on_rack(rack.hosts, "--cluster=prod", "--timing=default")
        yield {each.name: each for each in rack.hosts}


def test_agent_and_configuration_file_reach_all_nodes(hosts):
    for page in ("write-an-agent.md", "distribute-files.md"):
        follow(section(page), hosts, {})

    assert 'name="MyService"' in shell(hosts["n1"], BY_HAND)
    assert [shell(each, LEFT_OVER) for each in hosts.values()] == ["", "", ""]
