"""Hosts on which `apt-get install` works without a network, and clusterd's package."""

import hashlib
import os
import platform
import re
import shutil
import subprocess
from pathlib import Path
from typing import NamedTuple

from tests.lab.systemd_host import SystemdHost, can_boot_systemd
from tests.source_tree import copy_source

TIMEOUT = 240.0
PURGED = ("haproxy", "keepalived", "pcs", "pacemaker", "corosync")
"""What the tests install. A host inherits this machine's packages, except these."""
_PREPARE = """
rm -rf /usr/sbin/policy-rc.d /etc/apt/sources.list.d /var/lib/apt/lists/*
echo 'deb [trusted=yes] file:/srv/debian ./' >/etc/apt/sources.list
apt-get update
ip link set lo up
"""


def can_install_packages() -> bool:
    """Return whether this machine can boot a Debian host."""
    return os.geteuid() == 0 and can_boot_systemd() and bool(shutil.which("apt-get"))


def clusterd_package(directory: Path) -> Path:
    """Return the package that $CLUSTERD_TEST_DEB names, or else build one."""
    if given := os.environ.get("CLUSTERD_TEST_DEB"):
        return Path(given).resolve()
    build = [copy_source(directory) / "scripts/deb"]
    return Path(subprocess.check_output(build, text=True).strip())


class PortablePackages(NamedTuple):
    deb: Path
    rpm: Path


def portable_packages(directory: Path) -> PortablePackages:
    """Build the portable packages. That is too slow for a test of the merge gate."""
    subprocess.run([copy_source(directory) / "scripts/package"], check=True)
    found = directory / "dist"
    return PortablePackages(*found.glob("*portable*.deb"), *found.glob("*.rpm"))


def can_build_portable_packages() -> bool:
    """Return whether this machine has what `scripts/package` needs."""
    tools = ("micromamba", "rpmbuild")
    return platform.machine() == "x86_64" and all(map(shutil.which, tools))


def download_repository(directory: Path, *packages: str) -> Path:
    """Make an APT repository of Debian packages and the dependencies missing here."""
    (directory / "partial").mkdir()
    # `make_fresh` also removes the dependents of PURGED, which may be needed again.
    plan = subprocess.check_output(["apt-get", "-s", "purge", *PURGED], text=True)
    packages += tuple(re.findall(r"^(?:Purg|Remv) (\S+)", plan, re.MULTILINE))
    options = ["--yes", "--download-only", "--reinstall"]
    cache = f"-oDir::Cache::archives={directory}"
    subprocess.run(
        ["apt-get", "-qq", "install", *options, cache, *packages], check=True
    )
    return index_repository(directory)


def index_repository(directory: Path) -> Path:
    """Make an APT repository of the packages in a directory."""
    (directory / "Packages").write_text(
        "".join(
            subprocess.check_output(["dpkg-deb", "--field", each], text=True)
            + f"Filename: ./{each.name}\nSize: {each.stat().st_size}\n"
            + f"SHA256: {hashlib.sha256(each.read_bytes()).hexdigest()}\n\n"
            for each in directory.glob("*.deb")
        )
    )
    return directory


def make_fresh(host: SystemdHost, repository: Path) -> None:
    """Purge what the tests install, and make `repository` the only package source."""
    shutil.copytree(repository, path_on(host, "/srv/debian"))
    shell(host, f"apt-get purge --yes {' '.join(PURGED)}")
    shell(host, _PREPARE)


def path_on(host: SystemdHost, path: str) -> Path:
    """Return the path by which this machine reaches a file of the host."""
    return Path(f"/proc/{host.pid}/root{path}")


def attempt(host: SystemdHost, script: str) -> tuple[int, str]:
    """Run a script in /srv with root's usual environment; return status and output."""
    settings = ("PATH=/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND=noninteractive")
    words = ("env", "-i", "-C", "/srv", *settings, "bash", "-ec", script)
    return host.run(*words, timeout=TIMEOUT)


def shell(host: SystemdHost, script: str) -> str:
    """Run a script that must succeed, and return its output."""
    code, output = attempt(host, script)
    assert code == 0, f"{script}: {output[-4000:]}"
    return output
