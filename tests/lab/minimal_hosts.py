"""Hosts of several Debian releases with little more than systemd."""

import contextlib
import re
import shutil
import subprocess
import sys

from scripts.debian_root import CACHE, bootstrap
from scripts.lab.cluster import ROOT
from scripts.lab.rack import NETWORK, Rack, call
from scripts.lab.waiting import wait_until
from tests.lab.debian import (
    index_repository,
)
from tests.lab.howto.page import follow
from tests.lab.tutorial import blocks, split_prompt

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
    """Check a failover from the host that has the address, and return that host."""
    await_servers(rack, rack.hosts)
    (holder,) = (e for e in rack.hosts if f"{VIP}/" in shell(e, "ip address"))
    holder.power_off()
    await_servers(rack, [each for each in rack.hosts if each is not holder])
    return holder


def follow_readme(rack):
    """Run the README's commands that follow the installation."""
    text = "".join(f"{name}# {command}\n" for name, command in readme_steps()[1:])
    follow(f"```console\n{text}```", {e.name: e for e in rack.hosts}, {})
