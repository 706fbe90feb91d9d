"""The README and the tutorial, as printed, on hosts with little more than systemd."""

import contextlib
import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from hashlib import sha256

import pytest

from scripts.debian_root import CACHE, bootstrap
from scripts.lab.cluster import ROOT
from scripts.lab.rack import NETWORK, Rack, call, cgroup2_root
from scripts.lab.waiting import wait_until
from tests.lab.debian import (
    can_build_portable_packages,
    can_install_packages,
    index_repository,
    portable_packages,
)
from tests.lab.howto.page import follow
from tests.lab.tutorial import blocks, split_prompt
from tests.source_tree import copy_source

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(
        not can_install_packages() or cgroup2_root() is None,
        reason="needs Debian, systemd and cgroup v2",
    ),
]

README = ROOT / "README.md"
TUTORIAL = ROOT / "docs/tutorial/three-machines.md"
VIP = f"{NETWORK}.10"
GATEWAY = f"{NETWORK}.1"
TIMEOUT = 300.0
FIRST_BOOT = """
rm -rf /etc/apt/sources.list.d
. /etc/os-release
echo "deb [trusted=yes] file:/lab/$VERSION_ID ./" >/etc/apt/sources.list
cp /lab/$VERSION_ID/clusterd[-_]* /lab/site.yaml /srv
apt-get update
"""
DOWNLOAD = """
mkdir -p "$1/lists/partial" "$1/partial"
echo "Dir \\"$0\\"; Dir::State::lists \\"$1/lists\\"; Dir::Cache \\"$1\\";
Dir::Cache::archives \\"$1\\"; Debug::NoLocking true;" >"$1/apt.conf"
export APT_CONFIG="$1/apt.conf"
apt-get -qq update
apt-get -qq install --yes --download-only $(find "$1" -name 'clusterd_*.deb') $2
"""
"""Fetches what the root directory `$0` lacks for the package in `$1` and for `$2`."""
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
firewall-cmd --add-service=clusterd
firewall-cmd --add-port=80/tcp --add-port=8080/tcp
"""
TRUSTS_A_CA = """
clusterd-python -c 'import os, ssl
print(any(e.endswith(".0") for e in os.listdir(ssl.get_default_verify_paths().capath)))'
"""
AGENT = "/usr/lib/clusterd/lib/ocf/resource.d/clusterd/VIP"
SHARED_FILES = (
    "clusterd/prometheus/clusterd.rules.yaml clusterd/sbom.cdx.json"
    " ansible/collections/ansible_collections/clusterd/ha/meta/runtime.yml"
)
FETCH = f"""
import urllib.request as r
for _ in range(6): print(r.urlopen("http://{VIP}/", timeout=2).read().decode())
"""


def minimal_root(release):
    root = CACHE / f"{release}-minimal"
    bootstrap(root, release, ("systemd-sysv", "dbus"), "apt")
    assert not (root / "usr/bin/python3").exists()
    return root


def with_dependencies(directory, release, names):
    """Make a repository of clusterd's package, these others, and what they all need."""
    words = ["sh", "-ec", DOWNLOAD, minimal_root(release), directory, names]
    subprocess.run(words, check=True)
    return index_repository(directory)


def shell(host, script):
    script = f"export DEBIAN_FRONTEND=noninteractive; cd /srv; exec 2>&1; {script}"
    return host.run("setsid", "--wait", "sh", "-ec", script, timeout=TIMEOUT)


def readme_steps():
    """Return the host and the command of each step; the first is the installation."""
    steps = next(each for each in blocks(README) if each.kind == "console")
    return list(map(split_prompt, steps.lines))


def await_servers(rack, hosts):
    """Wait until six requests in a row succeed and reach these hosts equally."""

    def is_served():
        fetch = [*rack.on_switch, "env", "-i", sys.executable, "-c", FETCH]
        pages = subprocess.run(
            fetch, capture_output=True, text=True, check=False
        ).stdout
        servers = re.findall(r"served by (\w+)", pages)
        return sorted(servers) == sorted([e.name for e in hosts] * (6 // len(hosts)))

    wait_until("every host serves the page", is_served, timeout=TIMEOUT, interval=1.0)


def test_readme_has_the_steps_of_the_tutorial_with_options_for_its_answers():
    typed = (e.lines[0] for e in blocks(TUTORIAL) if e.kind == "console")
    tutorial = list(map(split_prompt, typed))
    readme = [
        (name, re.sub(r" --cluster web$| --yes$", "", command))
        for name, command in readme_steps()[1:]
    ]

    assert readme == tutorial[:6]
    assert readme[-1] == ("n1", "clusterctl status")


def boot(rack, host, release):
    host.root = minimal_root(release)
    host.power_on()
    host.await_boot()
    route = ("ip", "route", "add", "default", "via", GATEWAY)
    call("nsenter", f"--target={host.pid}", "--net", *route)


@contextlib.contextmanager
def rack_with(directory, repositories):
    """Provide three hosts without power, and an APT repository for each release."""
    with Rack(directory, hosts=3) as rack:
        for release, found in repositories.items():
            shutil.copytree(found, rack.shared / release)
        site = next(each for each in blocks(README) if each.kind == "yaml")
        (rack.shared / "site.yaml").write_text("\n".join(site.lines) + "\n")
        (rack.shared / "install").write_text(FIRST_BOOT)
        call("chmod", "-R", "a+rX", rack.shared)  # APT reads as another user.
        call(*rack.on_switch, "ip", "address", "add", f"{GATEWAY}/24", "dev", "br0")
        yield rack


def cut_power(rack):
    await_servers(rack, rack.hosts)
    (holder,) = (e for e in rack.hosts if f"{VIP}/" in shell(e, "ip address"))
    holder.power_off()
    await_servers(rack, [each for each in rack.hosts if each is not holder])


@pytest.mark.skipif(
    not can_build_portable_packages(), reason="needs x86-64, micromamba and rpm"
)
def test_tutorial_survives_a_power_cut_with_the_portable_packages(tmp_path_factory):
    new = tmp_path_factory.mktemp
    deb, rpm = portable_packages(new("source"))
    wanted = {
        "11": (deb, "haproxy python3 ca-certificates"),
        "12": (
            rpm,
            "haproxy python3 rpm firewalld netbase network-manager procps iproute2",
        ),
        "13": (deb, "haproxy python3"),
    }

    def download(release):
        package, names = wanted[release]
        shutil.copy(package, found := new("debian"))
        return release, with_dependencies(found, release, names)

    def install(host, release):
        boot(rack, host, release)
        shell(host, f"apt-get install -y --no-install-recommends {wanted[release][1]}")
        if release == "12":
            shell(host, LIKE_RHEL.format(address=host.address, gateway=GATEWAY))
            shell(host, "rpm --install --nodeps clusterd-*.rpm")
            shell(host, OPEN_PORTS)
        else:
            shell(host, "apt-get install -y ./clusterd_*.deb")

    with ThreadPoolExecutor(2) as pool:
        # The first use of mmdebstrap installs it, so these do not overlap.
        repositories = dict(map(download, wanted))
        with rack_with(new("rack"), repositories) as rack:
            list(pool.map(install, rack.hosts, wanted))
            oldest, by_rpm, _ = rack.hosts
            assert shell(oldest, TRUSTS_A_CA) == "True\n"
            for host in rack.hosts:
                shell(host, f"{AGENT} meta-data; cd /usr/share; ls -L {SHARED_FILES}")

            def refuse_removal_and_cut_power():
                shell(by_rpm, "rpm --upgrade --force --nodeps clusterd-*.rpm")
                assert "standby" in shell(by_rpm, "! rpm --erase clusterd")
                cut_power(rack)

            text = TUTORIAL.read_text().replace(
                "```fault\npower-cut\n```", "<!-- test: cut -->"
            )
            hosts = {each.name: each for each in rack.hosts}
            follow(text, hosts, {"cut": refuse_removal_and_cut_power})


@pytest.mark.long
def test_readme_survives_a_power_cut_with_the_package_of_each_release(tmp_path_factory):
    new, repositories = tmp_path_factory.mktemp, {}
    for release in ("12", "13"):
        deb = [copy_source(new("source")) / "scripts/deb", "--release", release]
        subprocess.run([*deb, "--output", found := new("debian")], check=True)
        repositories[release] = with_dependencies(found, release, "haproxy")
    (_, installation), *steps = readme_steps()

    with rack_with(new("rack"), repositories) as rack:
        for host, release in zip(rack.hosts, ("12", "13", "12"), strict=True):
            boot(rack, host, release)
            shell(host, installation)
        text = "".join(f"{name}# {command}\n" for name, command in steps)
        follow(f"```console\n{text}```", {e.name: e for e in rack.hosts}, {})
        cut_power(rack)


@pytest.mark.long
@pytest.mark.parametrize("script", ["deb", "package"])
def test_two_builds_of_one_commit_are_identical(tmp_path, script):
    first = copy_source(tmp_path / "first")
    second = tmp_path / "in another place"
    subprocess.run(["git", "clone", "-q", first, second], check=True, umask=0o077)
    digests = []
    for source in (first, second):
        subprocess.run([source / "scripts" / script], check=True)
        built = (source / "dist").iterdir()
        digests.append({e.name: sha256(e.read_bytes()).hexdigest() for e in built})

    assert digests[0] == digests[1] != {}
