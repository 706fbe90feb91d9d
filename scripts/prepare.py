"""Prepare this checkout to run, using only the standard library.

`python scripts/prepare.py run|dev|all` creates the virtual environment `.venv`,
installs this project into it, and installs the Debian packages that the lab needs.
`dev` adds the test tools and services; `all` also adds a browser, Octavia and its
clients, for the lab tier. Steps that are already done are skipped.
"""

import contextlib
import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NoReturn

ROOT = Path(__file__).resolve().parent.parent
VENV = ROOT / ".venv"
STAMP = VENV / "prepared"

PROGRAMS = {
    "haproxy": "haproxy",
    "ip": "iproute2",
    "bridge": "iproute2",
    "nft": "nftables",
    "pgrep": "procps",
    "nsenter": "util-linux",
    "ping": "iputils-ping",
}
"""Programs that the lab calls, and their Debian packages."""
SERVICES = {
    "/usr/bin/redis-server": "redis-server",
    "/usr/lib/ocf/resource.d/heartbeat/redis": "resource-agents",
    "/usr/sbin/mariadbd": "mariadb-server",
    "/usr/sbin/rabbitmq-server": "rabbitmq-server",
    "/usr/bin/curl": "curl",
    "/usr/bin/faketime": "faketime",
    "/usr/bin/podman": "podman",
    "/usr/sbin/runc": "runc",
    "/usr/bin/busybox": "busybox-static",
    "/usr/lib/drbd/crm-fence-peer.9.sh": "drbd-utils",
    "/usr/bin/pg_ctlcluster": "postgresql",
    "/usr/lib/ocf/resource.d/pacemaker/attribute": "pacemaker-resource-agents",
    "/usr/sbin/fence_dummy": "fence-agents",
    "/usr/bin/ipmi_sim": "openipmi",
    "/usr/bin/ipmitool": "ipmitool",
    "/usr/bin/xmllint": "libxml2-utils",
    "/lib/systemd/systemd": "systemd",
    "/usr/bin/dbus-daemon": "dbus",
    "/usr/sbin/mkfs.ext4": "e2fsprogs",
    "/usr/sbin/sanlock": "sanlock",
    "/usr/bin/openssl": "openssl",
    "/usr/bin/git": "git",
    "/usr/bin/promtool": "prometheus",
    "/usr/sbin/bird": "bird2",
    "/usr/share/doc/python3-venv": "python3-venv",  # For scripts/deb.
}
"""Services and tools that tests use, and their Debian packages.

Not Pacemaker or Corosync: tests install those only inside their own hosts.
"""
BROWSER = {"/usr/bin/chromium": "chromium"}
OPENSTACK = "python-openstackclient python-octaviaclient openstacksdk octavia pymysql"
SERVICE_POLICY = Path("/usr/sbin/policy-rc.d")
SYSTEM_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
SOURCES = ("clusterd", "resource_agents", "packaging/systemd", "examples", "docs/man")
QUIET_PIP = {"PIP_ROOT_USER_ACTION": "ignore", "PIP_DISABLE_PIP_VERSION_CHECK": "1"}


def main() -> None:
    """Prepare for `run`, `dev` or `all`."""
    if sys.argv[1:] not in (["run"], ["dev"], ["all"]):
        _fail("usage: scripts/prepare run|dev|all", status=64)
    extras = "" if sys.argv[1] == "run" else "[dev]"
    is_complete = sys.argv[1] == "all"
    directory = os.open(ROOT / "scripts", os.O_RDONLY)
    try:
        # Serialize concurrent runs, which share one environment.
        fcntl.flock(directory, fcntl.LOCK_EX)
        if not extras:
            _install_debian_packages({})
        elif _may_install() and shutil.which("git") is None:
            _install_debian_packages({"/usr/bin/git": "git"})  # For setup.py.
        _create_venv()
        # APT and each pip use one core, and write to different directories.
        with ThreadPoolExecutor() as pool:
            steps = []
            if extras and _may_install():  # Otherwise their tests are skipped.
                files = SERVICES | BROWSER if is_complete else SERVICES
                steps.append(pool.submit(_install_debian_packages, files))
            if is_complete:
                steps.append(pool.submit(_install_openstack))
            _install(extras)
            if is_complete:
                _install_playwright()
            for each in steps:
                each.result()
    finally:
        os.close(directory)


def _install_openstack() -> None:
    """Install Octavia and its clients, apart from clusterd's dependencies."""
    own = VENV / "openstack"
    if (stamp := own / "prepared").exists() and stamp.read_text() == OPENSTACK:
        return
    _log("installing Octavia and its clients into .venv/openstack")
    _call([sys.executable, "-m", "venv", str(own)])
    pip = [str(own / "bin/python"), "-m", "pip", "install", "-qq"]
    _call([*pip, *OPENSTACK.split()], QUIET_PIP)
    stamp.write_text(OPENSTACK)


def _install_debian_packages(files: dict[str, str]) -> None:
    """Install the packages of `PROGRAMS` and of these files where they are missing."""
    missing = sorted(
        {
            package
            for program, package in (*PROGRAMS.items(), *files.items())
            if not any(Path(each, program).exists() for each in SYSTEM_PATH.split(":"))
        }
    )
    if not missing:
        return
    words = " ".join(missing)
    if not _may_install():
        _fail(
            f"missing Debian packages: {words} (installing them needs root "
            f"and apt-get)\nhint: sudo apt-get install {words}"
        )
    _log(f"installing Debian packages: {words}")
    _apt("update")
    _apt("install", "--yes", "--no-install-recommends", *missing)
    if "sanlock" in missing:
        # The package enables wdmd, which would open the watchdog at the next boot.
        _call(["systemctl", "--root=/", "--quiet", "disable", "wdmd", "sanlock"])


def _may_install() -> bool:
    return os.geteuid() == 0 and shutil.which("apt-get") is not None


def _apt(*words: str) -> None:
    options = ("--quiet", "--quiet", "-o", "DPkg::Lock::Timeout=300")
    with _services_held():
        _call(["apt-get", *options, *words], {"DEBIAN_FRONTEND": "noninteractive"})


@contextlib.contextmanager
def _services_held() -> Iterator[None]:
    """Keep packages from starting their services, unless the machine has a policy."""
    if os.path.lexists(SERVICE_POLICY):
        yield
        return
    # 101 means "forbidden" to invoke-rc.d and deb-systemd-invoke.
    SERVICE_POLICY.write_text("#!/bin/sh\n# Written by scripts/prepare.\nexit 101\n")
    try:
        SERVICE_POLICY.chmod(0o755)
        yield
    finally:
        SERVICE_POLICY.unlink()


def _install_playwright() -> None:
    python = str(VENV / "bin/python")
    if not _succeeds(python, "-c", "import axe_playwright_python"):
        _log("installing Playwright into .venv")
        packages = ("playwright", "axe-playwright-python")
        _call([python, "-m", "pip", "install", "-qq", *packages], QUIET_PIP)


def _create_venv() -> None:
    python = VENV / "bin/python"
    if python.exists() and _succeeds(python, "-m", "pip", "--version"):
        return
    _log(f"creating the virtual environment .venv with Python {sys.version.split()[0]}")
    shutil.rmtree(VENV, ignore_errors=True)
    if not _succeeds(sys.executable, "-c", "import ensurepip"):
        package = f"python{sys.version_info.major}.{sys.version_info.minor}-venv"
        if not _may_install():
            _fail(f"Python cannot create a venv\nhint: sudo apt-get install {package}")
        _log(f"installing the Debian package {package}")
        _apt("update")
        _apt("install", "--yes", "--no-install-recommends", package)
    _call([sys.executable, "-m", "venv", str(VENV)])


def _install(extras: str) -> None:
    """Install what has changed: everything, only this project, or nothing."""
    wanted = _digest([ROOT / "pyproject.toml"]), _digest(_sources())
    old = STAMP.read_text().split() if STAMP.exists() else []
    old_extras = "[dev]" if "dev" in old[2:] else ""
    if old[:2] == list(wanted) and extras in ("", old_extras):
        return
    # A build would include stale files from an earlier one.
    shutil.rmtree(ROOT / "build", ignore_errors=True)
    STAMP.unlink(missing_ok=True)
    pip = [str(VENV / "bin/python"), "-m", "pip", "install", "-qq"]
    if old[:1] == [wanted[0]] and extras in ("", old_extras):
        _log("reinstalling clusterd: its sources changed")
        _call([*pip, "--no-deps", "--force-reinstall", str(ROOT)], QUIET_PIP)
    else:
        extras = extras or old_extras
        words = "clusterd and the test tools" if extras else "clusterd"
        _log(f"installing {words} into .venv (the first time takes a minute)")
        _call([*pip, "--upgrade", "pip", "setuptools"], QUIET_PIP)
        _call([*pip, f"{ROOT}{extras or '[web]'}"], QUIET_PIP)
    shutil.rmtree(ROOT / "build", ignore_errors=True)
    STAMP.write_text(" ".join([*wanted, "dev" if extras or old_extras else "run"]))


def _sources() -> Iterator[Path]:
    for directory in SOURCES:
        for path in sorted((ROOT / directory).rglob("*")):
            if path.is_file() and "__pycache__" not in path.parts:
                yield path


def _digest(paths: Iterator[Path] | Sequence[Path]) -> str:
    digest = hashlib.sha256()
    for path in paths:
        digest.update(f"{path.relative_to(ROOT)} {path.stat().st_mode}\n".encode())
        digest.update(path.read_bytes())
    return digest.hexdigest()


def _succeeds(*words: str | Path) -> bool:
    done = subprocess.run([str(word) for word in words], capture_output=True)  # noqa: S603, PLW1510  # Fixed arguments.
    return done.returncode == 0


def _call(words: Sequence[str], extra: dict[str, str] | None = None) -> None:
    """Run a program with its output on stderr; exit if it fails."""
    done = subprocess.run(  # noqa: S603  # Fixed arguments.
        words,
        env={**os.environ, **(extra or {})},
        stdin=subprocess.DEVNULL,
        stdout=sys.stderr,
        check=False,
    )
    if done.returncode:
        _fail(f"failed with status {done.returncode}: {' '.join(words)}")


def _log(text: str) -> None:
    sys.stderr.write(f"prepare: {text}\n")
    sys.stderr.flush()


def _fail(text: str, status: int = 1) -> NoReturn:
    sys.stderr.write(f"{text}\n")
    sys.exit(status)


if __name__ == "__main__":
    main()
