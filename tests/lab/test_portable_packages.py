"""The portable packages in one cluster: the .deb on Debian 11 and 13, and the .rpm."""

import contextlib
import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from scripts.lab.cluster import ROOT
from scripts.lab.rack import call, cgroup2_root
from scripts.lab.testbed import boot_now, wall_now
from scripts.packages.cpython import MINOR_VERSION
from tests.lab.debian import (
    PortablePackages,
    can_build_portable_packages,
    can_install_packages,
    portable_packages,
)
from tests.lab.howto.debian_cluster import Entry, SwitchTraffic
from tests.lab.howto.page import follow
from tests.lab.minimal_hosts import (
    GATEWAY,
    TUTORIAL,
    VIP,
    await_servers,
    boot,
    cut_power,
    follow_readme,
    rack_with,
    shell,
    with_dependencies,
)
from tests.lab.tutorial import blocks
from tests.source_tree import copy_source

pytestmark = [
    pytest.mark.lab,
    pytest.mark.variation,
    pytest.mark.skipif(
        not can_install_packages() or cgroup2_root() is None,
        reason="needs Debian, systemd and cgroup v2",
    ),
    pytest.mark.skipif(
        not can_build_portable_packages(), reason="needs x86-64, micromamba and rpm"
    ),
]

LIKE_RHEL = """
printf '[keyfile]\\nunmanaged-devices=none\\n[device]\\nmanaged=1\\n' \\
    >/etc/NetworkManager/conf.d/lab.conf
systemctl restart NetworkManager firewalld
nmcli connection add type ethernet con-name lab ifname eth0 ipv6.method ignore \\
    ipv4.method manual ipv4.addresses {address}/24 ipv4.gateway {gateway}
nmcli connection up lab
for each in /var /tmp /dev/shm /run; do
    mountpoint -q $each || mount --rbind $each $each
    mount -o remount,bind,noexec,nosuid,nodev $each
done
mount -o remount,hidepid=2 /proc
sysctl net.ipv4.conf.all.rp_filter=1 net.ipv6.conf.all.disable_ipv6=1
"""
"""NetworkManager, firewalld, and hardening in the style of the CIS benchmarks."""
OPEN_PORTS = """
until firewall-cmd --state; do sleep 0.5; done
firewall-cmd --reload
firewall-cmd --permanent --add-service=clusterd
firewall-cmd --permanent --add-port=80/tcp --add-port=8080/tcp
firewall-cmd --reload
"""
TRUSTS_A_CA = """
clusterd-python -c 'import os, ssl
print(any(e.endswith(".0") for e in os.listdir(ssl.get_default_verify_paths().capath)))'
"""
AGENT = "/usr/lib/clusterd/lib/ocf/resource.d/clusterd/VIP"
SHARED_FILES = (
    "clusterd/prometheus/clusterd.rules.yaml clusterd/sbom.cdx.json"
    " doc/clusterd/clusterd/ocf/README.md"
    " ansible/collections/ansible_collections/clusterd/ha/meta/runtime.yml"
)
PACKAGES = {
    "11": "haproxy python3 ca-certificates procps",
    "12": "haproxy python3 rpm firewalld netbase network-manager procps iproute2",
    "13": "haproxy python3 procps",
}
"""What each release gets beside clusterd. Debian 12 stands in for RHEL."""
WEB_PAGE = ROOT / "docs/howto/use-the-dashboard.md"
WEB_WITH_TLS = """
mount --make-shared /run  # As on a real host, where systemd mounts credentials there.
mkdir -p /etc/clusterd /etc/systemd/system/clusterd-web.service.d
cp /lab/web.pem /etc/clusterd
cp /lab/tls.conf /etc/systemd/system/clusterd-web.service.d
systemctl start clusterd-web
is_ready() {
    python3 -c 'import ssl, urllib.request as r
context = ssl.create_default_context(cafile="/lab/web.pem")
r.urlopen("https://localhost:7440/readyz", context=context)'
}
for _ in $(seq 60); do is_ready 2>/dev/null && break; sleep 1; done
is_ready || { journalctl -u clusterd-web; exit 1; }
systemctl stop clusterd-web
rm -r /etc/systemd/system/clusterd-web.service.d
"""
OWN_PROXY = "^[^ ]*haproxy .*/run/resource-agents/"
"""Not the one of haproxy.service, which Debian starts."""
RESOURCE_PIDS = f"pgrep -f '^python3 -m http.server'; pgrep -of '{OWN_PROXY}'"
LEFTOVERS = f"""
ls -d /usr/lib/clusterd* /usr/share/clusterd /usr/bin/cluster[dc]* 2>/dev/null || :
find /etc/systemd /usr/lib/systemd /lib/systemd -name 'clusterd*'
pgrep -a clusterd || :
pgrep -af '^/usr/lib/clusterd|^clusterd|{OWN_PROXY}' || :
"""


@contextlib.contextmanager
def mixed_hosts(new_directory, packages):
    """Provide the three hosts, with clusterd installed."""

    def download(release):
        package = packages.rpm if release == "12" else packages.deb
        shutil.copy(package, found := new_directory("debian"))
        return release, with_dependencies(found, release, PACKAGES[release])

    def install(host, release):
        boot(rack, host, release)
        shell(host, f"apt-get install -y --no-install-recommends {PACKAGES[release]}")
        if release == "12":
            shell(host, LIKE_RHEL.format(address=host.address, gateway=GATEWAY))
            shell(host, "rpm --install --nodeps clusterd-*.rpm")
            shell(host, OPEN_PORTS)
        else:
            shell(host, "apt-get install -y ./clusterd_*.deb")

    # The first use of mmdebstrap installs it, so these do not overlap.
    repositories = dict(map(download, PACKAGES))
    with rack_with(new_directory("rack"), repositories) as rack:
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(install, rack.hosts, PACKAGES))
        yield rack


def check_web_process(rack):
    """Start it on each host with the how-to's drop-in, and see it reach the daemon."""
    (drop_in,) = (e for e in blocks(WEB_PAGE) if e.kind == "ini")
    (rack.shared / "tls.conf").write_text("\n".join(drop_in.lines) + "\n")
    pem = rack.shared / "web.pem"
    request = ("openssl", "req", "-x509", "-nodes", "-subj", "/CN=localhost")
    call(*request, "-newkey", "rsa:2048", "-keyout", pem, "-out", pem)
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda host: shell(host, WEB_WITH_TLS), rack.hosts))


def check_removal(rack):
    """Remove both formats, which must leave only the node's data."""
    by_deb, by_rpm, _ = rack.hosts
    removals = {by_rpm: "rpm --erase clusterd", by_deb: "apt-get remove -y clusterd"}
    for host, removal in removals.items():
        assert "standby" in shell(host, f"! {removal}")
        assert "haproxy" in shell(host, LEFTOVERS)
    for host in removals:
        shell(host, f"clusterctl standby {host.name} --yes --wait")
    for host, removal in removals.items():
        shell(host, removal)
        assert shell(host, LEFTOVERS) == ""
        shell(host, "test -s /var/lib/clusterd/log.db")
    shell(by_rpm, "firewall-cmd --reload; firewall-cmd --query-port=80/tcp")


def test_tutorial_survives_a_power_cut_and_the_packages_can_be_removed(
    tmp_path_factory,
):
    new = tmp_path_factory.mktemp
    with mixed_hosts(new, portable_packages(new("source"))) as rack:
        oldest, by_rpm, _ = rack.hosts
        assert shell(oldest, TRUSTS_A_CA) == "True\n"
        shell(oldest, "test -L /usr/lib/clusterd/bin/python")  # dpkg replaces it last.
        for host in rack.hosts:
            shell(host, f"{AGENT} meta-data; cd /usr/share; ls -L {SHARED_FILES}")
        failed = []

        def reinstall_and_cut_power():
            shell(by_rpm, "rpm --upgrade --force --nodeps clusterd-*.rpm")
            failed.append(cut_power(rack))

        text = TUTORIAL.read_text().replace(
            "```fault\npower-cut\n```", "<!-- test: cut -->"
        )
        follow(text, {e.name: e for e in rack.hosts}, {"cut": reinstall_and_cut_power})
        failed[0].power_on()
        failed[0].await_boot()
        await_servers(rack, rack.hosts)

        check_web_process(rack)
        check_removal(rack)


def packages_with_python(directory, version):
    """Build the portable packages of this checkout with another CPython."""
    source = copy_source(directory, date=f"@{int(wall_now())} +0000")
    module = source / "scripts/packages/cpython.py"
    text, count = re.subn(
        r"(?m)^MINOR_VERSION = .*", f"MINOR_VERSION = {version!r}", module.read_text()
    )
    assert count == 1
    module.write_text(text)
    lock = "from scripts.packages.cpython import write_lock; write_lock()"
    subprocess.run([sys.executable, "-c", lock], cwd=source, check=True)
    subprocess.run([source / "scripts/package"], check=True)
    return PortablePackages(*source.glob("dist/*.deb"), *source.glob("dist/*.rpm"))


@pytest.mark.long
def test_upgrade_to_another_python_loses_no_request(tmp_path_factory):
    new = tmp_path_factory.mktemp
    older = packages_with_python(new("source"), "3.13")
    # The version of the later build sorts higher.
    newer = packages_with_python(new("source"), MINOR_VERSION)

    with mixed_hosts(new, older) as rack, contextlib.ExitStack() as stack:
        first, by_rpm, _ = rack.hosts
        follow_readme(rack)
        await_servers(rack, rack.hosts)
        for name, package in newer._asdict().items():
            shutil.copy(package, rack.shared / f"next.{name}")
        traffic = SwitchTraffic(Entry("client", lambda: rack.on_switch), VIP, 80, 10.0)
        stack.callback(traffic.stop)
        start, pids = boot_now(), [shell(each, RESOURCE_PIDS) for each in rack.hosts]

        for host in rack.hosts:
            upgrade = "rpm --upgrade --nodeps /lab/next.rpm"
            shell(host, upgrade if host is by_rpm else "dpkg --install /lab/next.deb")
        # The old processes run the agents, although their Python has been deleted.
        for verb in ("drain", "enable"):
            shell(first, f"clusterctl lb {verb} web n3:8080 --yes --wait")
        shell(first, "clusterctl cluster upgrade apply --pause 1s")
        await_servers(rack, rack.hosts)

        assert traffic.is_served(start)
        assert [each for each in traffic.since(start) if not each.is_ok] == []
        assert [shell(each, RESOURCE_PIDS) for each in rack.hosts] == pids
        assert shell(first, "clusterctl cluster upgrade").count("current") == 9
        for host in rack.hosts:
            assert shell(host, "cd /usr/lib/clusterd/lib; echo python3*") == (
                f"python{MINOR_VERSION}\n"
            )
            shell(host, "! grep -s 'clusterd/lib/python3.13' /proc/[0-9]*/maps")
        shell(first, "clusterctl status --check")
        check_removal(rack)
