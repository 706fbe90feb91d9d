"""Give every build its own version. All other metadata is in pyproject.toml.

    0.2.0.post20261226100454+g836bec34             a commit
    0.2.0.post20261226101500+g836bec34.d5f0c2a1b   a commit with local changes
    0.2.0.post20261226100454+d5f0c2a1b             sources without git

The parts are `clusterd.__version__`, the UTC time of the commit or of the newest source
file, the commit, and a digest of the sources. pip and dpkg sort later builds higher, no
tag or history is needed, and the same sources always get the same version. It is stored
in clusterd/BUILD of a wheel or an sdist, where `clusterd.host.build` reads it.
"""

import hashlib
import runpy
import subprocess
import time
from pathlib import Path

from setuptools import setup
from setuptools.command.build_py import build_py
from setuptools.command.sdist import sdist

ROOT = Path(__file__).resolve().parent
STAMP = "clusterd/BUILD"
SOURCES = ("clusterd", "resource_agents", "packaging", "pyproject.toml", "setup.py")


def build_version() -> str:
    """Return the version of the sources in this directory."""
    if (ROOT / STAMP).exists():  # An unpacked sdist.
        return (ROOT / STAMP).read_text(encoding="ascii").strip()
    seconds, labels = 0, []
    if commit := _git("log", "-1", "--no-show-signature", "--format=%ct %H").split():
        seconds, labels = int(commit[0]), [f"g{commit[1][:8]}"]
    if not commit or _git("status", "--porcelain", "--", *SOURCES):
        files = _source_files()
        seconds = max(seconds + 1, *(int(each.stat().st_mtime) for each in files))
        labels.append(f"d{_digest(files)}")
    release = runpy.run_path(str(ROOT / "clusterd/__init__.py"))["__version__"]
    date = time.strftime("%Y%m%d%H%M%S", time.gmtime(seconds))
    return f"{release}.post{date}+{'.'.join(labels)}"


def _git(*words: str) -> str:
    """Return git's output; empty without git or if this is not a checkout's root."""
    if not (ROOT / ".git").exists():
        return ""
    command = ["git", "--no-optional-locks", "-C", str(ROOT), *words]
    try:
        done = subprocess.run(command, capture_output=True, text=True, check=True)  # noqa: S603
    except (OSError, subprocess.CalledProcessError):
        return ""
    return done.stdout


def _source_files() -> list[Path]:
    return sorted(
        path
        for name in SOURCES
        for path in (ROOT / name, *(ROOT / name).rglob("*"))
        if path.is_file() and "__pycache__" not in path.parts
    )


def _digest(files: list[Path]) -> str:
    digest = hashlib.sha256()
    for path in files:
        digest.update(f"{path.relative_to(ROOT)}\0".encode() + path.read_bytes())
    return digest.hexdigest()[:8]


def _write_stamp(tree: str, version: str) -> None:
    stamp = Path(tree, STAMP)
    stamp.unlink(missing_ok=True)  # In an sdist's tree it may be a hard link.
    stamp.write_text(f"{version}\n", encoding="ascii")


class StampedBuild(build_py):
    """Adds the version to a wheel. An editable installation has no fixed version."""

    def run(self) -> None:
        """Copy the package and write the stamp."""
        super().run()
        if not self.editable_mode:
            _write_stamp(self.build_lib, self.distribution.get_version())


class StampedSdist(sdist):
    """Adds the version to an sdist, so that its wheel gets the same one."""

    def make_release_tree(self, base_dir: str, files: list[str]) -> None:
        """Copy the sources and write the stamp."""
        super().make_release_tree(base_dir, files)
        _write_stamp(base_dir, self.distribution.get_version())


setup(
    version=build_version(), cmdclass={"build_py": StampedBuild, "sdist": StampedSdist}
)
