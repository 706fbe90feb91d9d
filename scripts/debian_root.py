"""Run a command in this checkout on another Debian release.

The release is installed once into a cached root directory. It has its own `.venv` and
its own packages, and shares this machine's kernel, network and /tmp. Needs root.
"""

import argparse
import fcntl
import os
import shutil
import subprocess
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
CACHE = Path(os.environ.get("CLUSTERD_DEBIAN_CACHE", "/var/cache/clusterd-debian"))
RELEASES = {"11": "bullseye", "12": "bookworm", "13": "trixie"}
_BUILD_PACKAGES = ("python3-venv", "ca-certificates", "git", "mount")
_SETTINGS = ("resolv.conf", "hosts", "pip.conf", "ssl/certs/ca-certificates.crt")
"""The files in /etc by which this machine reaches its package indexes."""
_ENTER = """
root=$1 checkout=$2
shift 2
mount --bind "$root" "$root"
until [ "$1" = -- ]; do
    mkdir -p "$root$1"
    mount --rbind "$1" "$root$1"
    shift
done
shift
mkdir -p "$root/var/cache/venv" "$root$checkout/.venv" "$root/old"
mount --bind "$root/var/cache/venv" "$root$checkout/.venv"
cd "$root"
pivot_root . old
umount -l old
cd "$checkout"
exec env -u PYTHON PATH=/usr/sbin:/usr/bin:/sbin:/bin "$@"
"""


def bootstrap(root: Path, release: str, packages: Iterable[str], variant: str) -> None:
    """Install Debian into `root`, unless it exists. Raises CalledProcessError."""
    if root.exists():
        return
    root.parent.mkdir(parents=True, exist_ok=True)
    with root.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # Another run may be installing it.
        if not root.exists():
            _install(root, release, packages, variant)


def _install(root: Path, release: str, packages: Iterable[str], variant: str) -> None:
    if shutil.which("mmdebstrap") is None:
        _run("apt-get", "update")
        _run("apt-get", "install", "--yes", "--no-install-recommends", "mmdebstrap")
    partial = root.with_suffix(".partial")
    shutil.rmtree(partial, ignore_errors=True)
    # The mounts of an interrupted installation end with their namespace.
    _run(
        *("unshare", "--mount", "mmdebstrap", f"--variant={variant}", "--mode=root"),
        *("--dpkgopt=force-unsafe-io", f"--include={','.join(packages)}"),
        *(RELEASES[release], str(partial)),
    )
    partial.rename(root)


def command_on(release: str, command: Sequence[str], *shared: Path) -> list[str]:
    """Return what runs `command` on a release, which also sees the `shared` paths.

    Raises CalledProcessError or OSError.
    """
    root = CACHE / f"{release}-build"
    bootstrap(root, release, _BUILD_PACKAGES, "apt")
    for name in _SETTINGS:
        if (source := Path("/etc", name)).exists():
            (root / "etc" / name).unlink(missing_ok=True)
            shutil.copyfile(source, root / "etc" / name)
    mounts = ("/proc", "/sys", "/dev", "/tmp", *shared, *_git_directory(), ROOT)  # noqa: S108
    enter = ("unshare", "--mount", "sh", "-ec", _ENTER, "enter", root, ROOT, *mounts)
    return [*map(str, enter), "--", *command]


def _git_directory() -> list[str]:
    """Return the repository of a linked work tree, which lies outside of it."""
    if not (ROOT / ".git").is_file():
        return []
    words = ["git", "rev-parse", "--path-format=absolute", "--git-common-dir"]
    return subprocess.check_output(words, cwd=ROOT, text=True).splitlines()  # noqa: S603


def _run(*words: str) -> None:
    subprocess.run(words, stdin=subprocess.DEVNULL, stdout=sys.stderr, check=True)  # noqa: S603


def main() -> None:
    """Replace this process with the command."""
    parser = argparse.ArgumentParser(
        prog="scripts/debian",
        description=__doc__,
        epilog=f"The cache is {CACHE} ($CLUSTERD_DEBIAN_CACHE).",
    )
    parser.add_argument("release", choices=RELEASES)
    parser.add_argument("command", nargs=argparse.REMAINDER, help="default: bash")
    options = parser.parse_args()
    if os.geteuid():
        parser.error("this needs root")
    try:
        words = command_on(options.release, options.command or ["bash"])
    except (subprocess.CalledProcessError, OSError) as error:
        sys.exit(f"cannot install Debian {options.release}: {error}")
    os.execvp(words[0], words)  # noqa: S606


if __name__ == "__main__":
    main()
