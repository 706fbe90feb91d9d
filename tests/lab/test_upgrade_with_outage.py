"""Follow docs/howto/upgrade-from-old-versions.md, from a release before the latest."""

import pytest

from clusterd import __version__
from scripts.lab.topology import VIP
from tests.compat.release import RELEASES, released_package
from tests.lab.debian import can_install_packages, clusterd_package
from tests.lab.howto.debian_cluster import (
    debian_cluster,
    form_cluster,
    running_versions,
    use_package,
)
from tests.lab.howto.page import shell

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long,
    pytest.mark.skipif(not can_install_packages(), reason="needs systemd and apt"),
]

SERVER = "/usr/bin/python3 -m http.server 80 --directory /srv"
CONFIGURATION = f"""\
resources:
  ip: {{agent: "clusterd:VIP", params: {{ip: {VIP}}}}}
  page: {{agent: "clusterd:Process", params: {{command: {SERVER}}}}}
groups:
  web: {{members: [ip, page]}}
"""


@pytest.fixture(scope="module")
def package(tmp_path_factory):
    return clusterd_package(tmp_path_factory.mktemp("package"))


def test_stopped_cluster_starts_on_its_data_and_fails_over(package, tmp_path):
    def prepare(rack):
        use_package(rack, released_package(RELEASES[-2]))
        (rack.shared / "next.deb").write_bytes(package.read_bytes())
        (rack.shared / "cluster.yaml").write_text(CONFIGURATION)

    with debian_cluster(tmp_path, prepare=prepare) as cluster:
        first = cluster.rack.hosts[0]
        form_cluster(cluster)
        shell(first, "clusterctl config apply /lab/cluster.yaml --yes --wait")

        shell(first, "clusterctl cluster stop --yes --wait")
        cluster.on_all("systemctl stop clusterd")
        cluster.on_all("apt-get install --yes /lab/next.deb")
        for host in cluster.rack.hosts:  # The old guard and runner are still there.
            cluster.power_off(host)
            host.power_on()
            host.reconnect()
            cluster.holders.watch(host.name, host.pid)
            host.await_boot()
        for host in cluster.rack.hosts:
            shell(first, f"clusterctl wait {host.name} --for online")
        shell(first, "clusterctl cluster upgrade finalize --yes --wait")
        shell(first, "clusterctl cluster start --yes --wait")

        assert running_versions(first) == {__version__}
        shell(first, "clusterctl cluster upgrade")
        cluster.begin_measurement()
        holder = cluster.holder()
        cluster.power_off(holder)
        cluster.end_measurement("power cut")
        assert cluster.holder() is not holder
