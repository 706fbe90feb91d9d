"""The README and the tutorial, as printed, on hosts with little more than systemd."""

import re
import shutil
import subprocess
import sys
from functools import cache

import pytest

from scripts.debian_root import CACHE, bootstrap
from scripts.lab.cluster import ROOT
from scripts.lab.rack import NETWORK, Rack, call, cgroup2_root
from scripts.lab.waiting import wait_until
from tests.lab.debian import can_install_packages, index_repository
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
TIMEOUT = 300.0
FIRST_BOOT = """
rm -rf /etc/apt/sources.list.d
. /etc/os-release
echo "deb [trusted=yes] file:/lab/$VERSION_ID ./" >/etc/apt/sources.list
cp /lab/$VERSION_ID/clusterd_*.deb /lab/site.yaml /srv
apt-get update
"""
DOWNLOAD = """
mkdir -p "$1/lists/partial" "$1/partial"
echo "Dir \\"$0\\"; Dir::State::lists \\"$1/lists\\"; Dir::Cache \\"$1\\";
Dir::Cache::archives \\"$1\\"; Debug::NoLocking true;" >"$1/apt.conf"
export APT_CONFIG="$1/apt.conf"
apt-get -qq update
apt-get -qq install --yes --download-only "$1"/clusterd_*.deb haproxy
"""
"""Fetches what the root directory `$0` lacks for the README's first command."""
CLONE = """
mkdir "$0/$2"
cp -a "$0/$1/upper" "$0/$2"
cd "$0/$2/upper"
rm -rf var/lib/clusterd/* var/log/journal/*
echo "$2" >etc/hostname
echo "127.0.0.1 localhost $2" >etc/hosts
tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
"""
FETCH = f"""
import urllib.request as r
for _ in range(6): print(r.urlopen("http://{VIP}/", timeout=2).read().decode())
"""


def minimal_root(release):
    root = CACHE / f"{release}-minimal"
    bootstrap(root, release, ("systemd-sysv", "dbus"), "apt")
    assert not (root / "usr/bin/python3").exists()
    return root


@pytest.fixture(scope="module")
def repository(tmp_path_factory):
    """Return a function that builds a release's package and gets its dependencies."""

    @cache
    def build(release):
        source, found = (tmp_path_factory.mktemp(each) for each in ("source", "debian"))
        deb = [copy_source(source) / "scripts/deb", "--release", release]
        subprocess.run([*deb, "--output", found], check=True)
        subprocess.run(
            ["sh", "-ec", DOWNLOAD, minimal_root(release), found], check=True
        )
        return index_repository(found)

    return build


def shell(host, script):
    script = f"export DEBIAN_FRONTEND=noninteractive; cd /srv; exec 2>&1; {script}"
    return host.run("setsid", "--wait", "sh", "-ec", script, timeout=TIMEOUT)


def clone_disk(rack, source, target):
    """Give a host without power the packages that another one has installed."""
    disks = rack.directory / "disks"
    call(*rack.on_switch, "sh", "-ec", CLONE, disks, source.name, target.name)


def readme_steps():
    """Return the host and the command of each step; the first is the installation."""
    steps = next(each for each in blocks(README) if each.kind == "console")
    return list(map(split_prompt, steps.lines))


def follow_readme(hosts, cut_power):
    steps = "".join(f"{name}# {command}\n" for name, command in readme_steps()[1:])
    follow(f"```console\n{steps}```", hosts, {})
    cut_power()


def follow_tutorial(hosts, cut_power):
    text = TUTORIAL.read_text().replace(
        "```fault\npower-cut\n```", "<!-- test: cut -->"
    )
    follow(text, hosts, {"cut": cut_power})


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


@pytest.mark.parametrize(
    ("follow_page", "releases"),
    [
        (follow_tutorial, ("13", "13", "13")),
        pytest.param(follow_readme, ("12", "13", "12"), marks=pytest.mark.long),
    ],
    ids=["tutorial", "readme"],
)
def test_page_gives_a_service_that_survives_a_power_cut(
    tmp_path, repository, follow_page, releases
):
    with Rack(tmp_path, hosts=3) as rack:
        for release in set(releases):
            shutil.copytree(repository(release), rack.shared / release)
        site = next(each for each in blocks(README) if each.kind == "yaml")
        (rack.shared / "site.yaml").write_text("\n".join(site.lines) + "\n")
        (rack.shared / "install").write_text(FIRST_BOOT)
        call("chmod", "-R", "a+rX", rack.shared)  # APT reads as another user.
        call(*rack.on_switch, "ip", "address", "add", f"{NETWORK}.1/24", "dev", "br0")
        installed = {}
        for host, release in zip(rack.hosts, releases, strict=True):
            host.root = minimal_root(release)
            if release in installed:
                clone_disk(rack, installed[release], host)
            host.power_on()
            host.await_boot()
            route = ("ip", "route", "add", "default", "via", f"{NETWORK}.1")
            call("nsenter", f"--target={host.pid}", "--net", *route)
            if release not in installed:
                shell(host, readme_steps()[0][1])
                installed[release] = host
        for path in (
            "clusterd/prometheus/clusterd.rules.yaml",
            "ansible/collections/ansible_collections/clusterd/ha/meta/runtime.yml",
        ):
            shell(rack.hosts[0], f"test -s /usr/share/{path}")

        def cut_power():
            await_servers(rack, rack.hosts)
            (holder,) = (e for e in rack.hosts if f"{VIP}/" in shell(e, "ip address"))
            holder.power_off()
            await_servers(rack, [each for each in rack.hosts if each is not holder])

        follow_page({each.name: each for each in rack.hosts}, cut_power)
