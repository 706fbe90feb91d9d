"""Installation, upgrade and removal under a real systemd."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.compat.release import RELEASES
from tests.lab.debian import (
    attempt,
    can_install_packages,
    clusterd_package,
    path_on,
    shell,
)
from tests.lab.installation import install_service
from tests.lab.systemd_host import SystemdHost, systemd_host

pytestmark = [
    pytest.mark.lab,
    pytest.mark.variation,
    pytest.mark.skipif(not can_install_packages(), reason="needs Debian and systemd"),
]

BIND_MOUNTS = (Path(sys.prefix), Path(sys.base_prefix))
CLUSTERD = f"{sys.prefix}/bin/clusterd"
FORM_CLUSTER = """
ip link set lo up
clusterctl cluster init --cluster trial --name n1 --address 127.0.0.1
clusterctl config apply "$(clusterd examples)/trial.yaml" --yes --wait
"""
RESOURCES = "pgrep -fx 'sleep infinity'"
NO_HELPER = "! pgrep -f 'clusterd[.-](guard|runner|planner|supervisor)'"


def processes(host: SystemdHost) -> list[str]:
    """Return the PIDs of the daemon, then those of the two resources."""
    pids = shell(host, f"systemctl show -P MainPID clusterd; {RESOURCES}").split()
    assert len(pids) >= 3
    return pids


def assert_removed(host: SystemdHost) -> None:
    host.wait_until(NO_HELPER)
    places = "/usr/bin /etc/systemd /lib/systemd/ /usr/local/share /usr/share/man"
    assert shell(host, f"find {places} -name 'cluster[dc]*' ! -name 'clusterdb*'") == ""
    assert host.state("clusterd") == "inactive"
    assert attempt(host, RESOURCES)[0] == 1
    assert path_on(host, "/var/lib/clusterd/log.db").is_file()


def test_install_takes_over_and_uninstall_protects_resources() -> None:
    with systemd_host(BIND_MOUNTS) as host:
        units = path_on(host, "/etc/systemd/system")
        shutil.copytree(RELEASES[0].fixtures / "systemd", units, dirs_exist_ok=True)
        shell(host, f"ln -s {CLUSTERD} {sys.prefix}/bin/clusterctl /usr/bin/")
        shell(host, "systemctl enable --now clusterd clusterd-drain")
        shell(host, FORM_CLUSTER)
        before = processes(host)

        assert "edited" not in install_service(host)
        assert "nothing to change" in install_service(host)
        code, output = attempt(host, "clusterd uninstall")

        assert code == 1
        assert "resources are running on this node: job, workers" in output
        assert "boot-block" in shell(host, "systemctl show -P Wants clusterd")
        assert processes(host) == before

        assert "n1 remains a member" in shell(host, "clusterd uninstall --force")
        assert_removed(host)

        assert "clusterd is running" in install_service(host)
        shell(host, "clusterctl online n1 --wait")
        assert processes(host) != before

        shell(host, "systemctl stop clusterd")
        assert "resources may be running" in attempt(host, "clusterd uninstall")[1]
        assert "may still be running" in shell(host, "clusterd uninstall --force")


def next_version(package: Path, directory: Path) -> Path:
    """Repack with a higher version and with every module changed."""
    tree, newer = directory / "unpacked", directory / "newer.deb"
    subprocess.run(["dpkg-deb", "--raw-extract", package, tree], check=True)
    control = tree / "DEBIAN/control"
    control.write_text(re.sub(r"(?m)^Version: .*", r"\g<0>.1", control.read_text()))
    for file in tree.glob("usr/lib/clusterd/lib/*/site-packages/clusterd/**/*.py"):
        file.write_text(f"{file.read_text()}# Newer.\n")
    subprocess.run(["dpkg-deb", "-Znone", "--build", tree, newer], check=True)
    return newer


@pytest.mark.long
def test_debian_package_installs_upgrades_and_is_removed(tmp_path: Path) -> None:
    package = clusterd_package(tmp_path / "source")
    with systemd_host(()) as host:  # It has no network.
        shutil.copy(package, path_on(host, "/srv/older.deb"))
        shutil.copy(next_version(package, tmp_path), path_on(host, "/srv/newer.deb"))
        shell(host, "rm -f /usr/sbin/policy-rc.d; dpkg --install older.deb")
        shell(host, "systemctl is-enabled clusterd clusterd-drain")
        assert host.state("clusterd-web") == "inactive"
        for name in ("clusterctl", "clusterd", "clusterd-web"):
            assert path_on(host, f"/usr/share/man/man1/{name}.1.gz").is_file()
        agent = "/usr/lib/clusterd/lib/ocf/resource.d/clusterd/VIP"
        assert "<resource-agent" in shell(host, f"{agent} meta-data")
        as_nobody = "setpriv --reuid=nobody --regid=nogroup --clear-groups"
        trial = f"{as_nobody} clusterd try --nodes=1 -- clusterctl status"
        # A user may mount /proc only if it is fully visible, which the host's is not.
        trial = shell(host, f"unshare --mount-proc {trial}")
        assert "trial  " in trial
        shell(host, FORM_CLUSTER)
        before = processes(host)
        assert shell(host, f"readlink /proc/{before[0]}/exe").startswith("/usr/bin/py")

        shell(host, "systemctl disable clusterd-drain; dpkg --install newer.deb")
        assert processes(host) == before
        assert attempt(host, "systemctl is-enabled clusterd-drain")[0] == 1
        shell(host, "systemctl reload clusterd")
        host.wait_until(f"! test -e /proc/{before[0]}")
        shell(host, "clusterctl wait")
        assert processes(host)[1:] == before[1:]

        code, output = attempt(host, "dpkg --remove clusterd")
        assert code == 1
        assert "clusterctl standby n1 --wait" in output
        assert "ok installed" in shell(host, "dpkg --status clusterd")
        assert processes(host)[1:] == before[1:]

        shell(host, "clusterctl standby n1 --override=last-home --yes --wait")
        shell(host, "dpkg --remove clusterd")
        assert_removed(host)
        assert not path_on(host, "/usr/lib/clusterd").exists()

        shell(host, "dpkg --install newer.deb; clusterctl online n1 --wait")
        assert processes(host) != before

        shell(host, "clusterd install --web")
        host.wait_until("curl -sS http://127.0.0.1:7440/api/v1/status")
