"""Prepare this checkout to run, using only the standard library.

`python scripts/prepare.py LEVEL` creates the virtual environment `.venv`, installs the
locked libraries and this project into it, and installs Debian packages. Each level
includes those before it, and steps that are already done are skipped.

  run   the demo
  test  plain `scripts/test`
  dev   the static checks, the manual, and the fast, sim and smoke tiers
  all   the other tiers: servers, a browser, and Octavia with its clients
"""

import contextlib
import fcntl
import functools
import hashlib
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NoReturn

ROOT = Path(__file__).resolve().parent.parent
VENV = ROOT / ".venv"
PYTHON = os.path.realpath(sys.executable)
"""Without the links of a version manager, which lab hosts and services cannot see."""
LEVELS = ("run", "test", "dev", "all")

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
    "/usr/lib/python3/dist-packages/pika": "python3-pika",
    "/usr/bin/curl": "curl",
    "/usr/bin/spin": "spin",
    "/usr/bin/gcc": "gcc",
    "/usr/bin/faketime": "faketime",
    "/usr/bin/podman": "podman",
    "/usr/sbin/runc": "runc",
    "/usr/bin/busybox": "busybox-static",
    "/usr/lib/drbd/crm-fence-peer.9.sh": "drbd-utils",
    "/usr/share/pam-configs/systemd": "libpam-systemd",
    "/usr/bin/pg_ctlcluster": "postgresql",
    "/usr/bin/pgbackrest": "pgbackrest",
    "/usr/bin/patroni": "patroni",
    "/usr/bin/etcd": "etcd-server",
    "/usr/lib/python3/dist-packages/etcd": "python3-etcd",
    "/usr/lib/ocf/resource.d/pacemaker/attribute": "pacemaker-resource-agents",
    "/usr/sbin/fence_dummy": "fence-agents",
    "/usr/bin/ipmi_sim": "openipmi",
    "/usr/bin/ipmitool": "ipmitool",
    "/usr/bin/xmllint": "libxml2-utils",
    "/lib/systemd/systemd": "systemd",
    "/usr/bin/dbus-daemon": "dbus",
    "/usr/sbin/mkfs.ext4": "e2fsprogs",
    "/usr/sbin/mkfs.xfs": "xfsprogs",
    "/usr/sbin/mkfs.btrfs": "btrfs-progs",
    "/usr/sbin/sanlock": "sanlock",
    "/usr/bin/openssl": "openssl",
    "/usr/bin/git": "git",
    "/usr/bin/ssh": "openssh-client",  # For Ansible.
    "/usr/bin/chromium": "chromium",
    "/usr/bin/promtool": "prometheus",
    "/usr/sbin/bird": "bird2",
    "/usr/share/doc/python3-venv": "python3-venv",  # For scripts/deb and Octavia.
    "/usr/bin/rpmbuild": "rpm",
}
"""Services and tools of the level `all`, and their Debian packages.

Not Pacemaker or Corosync: tests install those only inside their own hosts.
"""
BOOT_UNITS = re.compile(r"systemd-.*|getty@.*|dbus(\..*)?|.*\.target")
"""The init system's own units, which stay as their packages have set them."""
SERVICE_POLICY = Path("/usr/sbin/policy-rc.d")
SYSTEM_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
SOURCES = ("clusterd", "resource_agents", "packaging/systemd", "examples", "docs/man")
QUIET_PIP = {"PIP_ROOT_USER_ACTION": "ignore", "PIP_DISABLE_PIP_VERSION_CHECK": "1"}


def main() -> None:
    """Prepare for the level that the argument names."""
    if len(sys.argv) != 2 or (level := sys.argv[1]) not in LEVELS:
        _fail(f"usage: scripts/prepare {'|'.join(LEVELS)}", status=64)
    directory = os.open(ROOT / "scripts", os.O_RDONLY)
    try:
        # Serialize concurrent runs, which share one environment.
        fcntl.flock(directory, fcntl.LOCK_EX)
        if level == "run":
            _install_debian_packages({})
        elif _may_install() and shutil.which("git") is None:
            _install_debian_packages({"/usr/bin/git": "git"})  # For setup.py.
        _create_venv()
        # APT and each pip use one core, and write to different directories.
        with ThreadPoolExecutor() as pool:
            steps = []
            if level == "all":
                steps.append(pool.submit(_install_services))
            elif _may_install():  # Otherwise their tests are skipped.
                steps.append(pool.submit(_install_debian_packages, {}))
            for name in LEVELS[: LEVELS.index(level) + 1]:
                _install_locked(VENV, name)
            _install_project()
            for each in steps:
                each.result()
    finally:
        os.close(directory)


def _install_services() -> None:
    """Install the servers, and Octavia and its clients in an environment of their own.

    That has the system's Python, because Octavia does not start on Python 3.15.
    """
    if _may_install():  # Otherwise their tests are skipped.
        _install_debian_packages(SERVICES)
    own = VENV / "openstack"
    if not (own / "bin/pip").exists():
        _call(["/usr/bin/python3", "-m", "venv", str(own)])
    _install_locked(own, "openstack")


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
    _apt_install(*missing)


def _may_install() -> bool:
    return os.geteuid() == 0 and shutil.which("apt-get") is not None


def _apt_install(*packages: str) -> None:
    _apt_update()
    with _services_held(), new_services_disabled(Path("/")):
        _apt("install", "--yes", "--no-install-recommends", *packages)


@functools.cache
def _apt_update() -> None:
    _apt("update")


def _apt(*words: str) -> None:
    options = ("--quiet", "--quiet", "-o", "DPkg::Lock::Timeout=300")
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


@contextlib.contextmanager
def new_services_disabled(root: Path) -> Iterator[None]:
    """Disable the units and init scripts that appear below `root` during the block.

    Debian enables each server that it installs, among them wdmd, which would open the
    watchdog at the next boot. It does so on a machine without `systemctl` too.
    """
    before = _service_names(root)
    try:
        yield
    finally:
        added = {
            e for e in _service_names(root) - before if not BOOT_UNITS.fullmatch(e)
        }
        for link in [*root.glob("etc/systemd/**/*"), *root.glob("etc/rc?.d/S*")]:
            if not link.is_symlink() or link.readlink().name not in added:
                continue
            if link.parent.match("rc?.d"):  # As `update-rc.d NAME disable` does.
                link.rename(link.with_name(f"K{link.name[1:]}"))
            else:
                link.unlink()


def _service_names(root: Path) -> set[str]:
    """Return the file names of the packaged units and init scripts."""
    patterns = ("lib/systemd/*/*", "usr/lib/systemd/*/*", "etc/init.d/*")
    return {file.name for each in patterns for file in root.glob(each)}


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
        _apt_install(package)
    _call([PYTHON, "-m", "venv", str(VENV)])


def lock_file(name: str) -> Path:
    """Return the pinned requirements that a level adds, or those of `openstack`."""
    return ROOT / "requirements" / f"{name}.txt"


def _install_locked(venv: Path, name: str) -> None:
    file = lock_file(name)

    def install() -> None:
        _log(f"installing {file.relative_to(ROOT)} into {venv.relative_to(ROOT)}")
        _pip_install(venv, "--require-hashes", "--requirement", str(file))

    _run_if_changed(install, [file], venv / f"prepared-{name}")


def _install_project() -> None:
    def install() -> None:
        _log("installing clusterd into .venv")
        # A build would include stale files from an earlier one.
        shutil.rmtree(ROOT / "build", ignore_errors=True)
        _pip_install(VENV, "--no-build-isolation", "--force-reinstall", str(ROOT))
        shutil.rmtree(ROOT / "build", ignore_errors=True)

    _run_if_changed(install, _sources(), VENV / "prepared")


def _run_if_changed(
    step: Callable[[], None], inputs: Iterable[Path], stamp: Path
) -> None:
    """Run `step`, unless `stamp` shows that it has succeeded with the same inputs."""
    digest = _digest(inputs)
    if not stamp.exists() or stamp.read_text() != digest:
        stamp.unlink(missing_ok=True)
        step()
        stamp.write_text(digest)


def _pip_install(venv: Path, *words: str) -> None:
    python = str(venv / "bin/python")
    _call([python, "-m", "pip", "install", "-qq", "--no-deps", *words], QUIET_PIP)


def _sources() -> Iterator[Path]:
    yield ROOT / "pyproject.toml"
    for directory in SOURCES:
        for path in sorted((ROOT / directory).rglob("*")):
            if path.is_file() and "__pycache__" not in path.parts:
                yield path


def _digest(paths: Iterable[Path]) -> str:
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
