"""The released versions: their fixtures, and their source from the git history."""

import compileall
import fcntl
import io
import json
import os
import shutil
import subprocess
import tarfile
import tempfile
from dataclasses import dataclass
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
SYSTEM_PYTHON = "/usr/bin/python3"
FIXTURES = Path(__file__).with_name("fixtures")


@dataclass(frozen=True)
class Release:
    """A released version, and the newest log format that it reads."""

    version: str
    commit: str
    format: int

    @property
    def name(self):
        """The abbreviated commit, which names the release's directories."""
        return self.commit[:7]

    @property
    def fixtures(self):
        """The directory of the files that the release wrote."""
        return FIXTURES / self.name

    def fixture(self, name):
        """Return the content of a JSON file that the release wrote."""
        return json.loads((self.fixtures / f"{name}.json").read_bytes())


RELEASES = (
    Release("0.1.0", "488cafc0f19e787e5eb0aedc41a857c05e56a5d9", format=1),
    Release("0.2.0", "aaf4d0c9c912ee518d4fa2634acdd70708c78ca9", format=2),
    Release("0.3.0", "b51a9a85b094ee5f01e8a394908b9dc2c2437fbd", format=3),
    Release("0.4.0", "fece6d6e0b13b5ed350f8222d7055be4751e4f51", format=4),
    Release("0.5.0", "fd72823652012c0549de1587d5cf4827be9fc9a6", format=5),
    Release("0.6.0", "bd773c01242c53390347c906afcf1b63bcc2a369", format=6),
)
"""The data that any of these has stored must open."""
LATEST = RELEASES[-1]
"""The only release whose programs must work beside the current ones."""


def each_release(first_format=1, *, earlier=()):
    """Parametrize `release` from a log format on; `earlier` marks all but `LATEST`."""
    cases = [
        pytest.param(each, id=each.version, marks=() if each is LATEST else earlier)
        for each in RELEASES
        if each.format >= first_format
    ]
    return pytest.mark.parametrize("release", cases)


def differences(old, new, path=""):
    """List the JSON values of `old` that `new` lacks or changes; it may add keys."""
    if isinstance(old, dict) and isinstance(new, dict):
        pairs = [(key, old[key], new.get(key, "(missing)")) for key in old]
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        pairs = zip(range(len(old)), old, new, strict=True)
    else:
        return [] if old == new else [f"{path}: was {old!r}, is {new!r}"]
    return [line for key, a, b in pairs for line in differences(a, b, f"{path}/{key}")]


def extract(commit, folder):
    """Write the files of a commit into a directory."""
    command = ["git", "-C", ROOT, "archive", commit]
    archive = subprocess.run(command, capture_output=True, check=True).stdout
    with tarfile.open(fileobj=io.BytesIO(archive)) as files:
        # Our own history. Python before 3.11.4 has no `filter` argument.
        files.extraction_filter = lambda member, _: member
        files.extractall(folder)  # noqa: S202


def require_history(release):
    """Skip the calling test unless this clone contains the released commit."""
    command = ["git", "-C", ROOT, "cat-file", "-e", f"{release.commit}^{{commit}}"]
    if (
        shutil.which("git") is None
        or subprocess.run(command, capture_output=True, check=False).returncode
    ):
        pytest.skip(f"{release.name} is not in this clone: git fetch --unshallow")


def _cached(release, kind, create):
    """Return a path that `create(path)` has written once, for all test runs."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    folder = cache / f"clusterd-{release.name}-{kind}"
    tree, complete = folder / "tree", folder / "complete"
    if not complete.exists():
        require_history(release)
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not complete.exists():
            shutil.rmtree(tree, ignore_errors=True)
            create(tree)
            complete.touch()
    return tree


def released_package(release):
    """Return the Debian package of a release, built by its own `scripts/deb`."""

    def build(directory):
        with tempfile.TemporaryDirectory() as source:
            extract(release.commit, source)
            subprocess.run([f"{source}/scripts/deb", "--output", directory], check=True)

    (package,) = _cached(release, "package", build).glob("*.deb")
    return package


def released_programs(release, python=SYSTEM_PYTHON):
    """Return the `bin` directory of a virtual environment with a release.

    The Pacemaker commands of 0.5.0 and older fail on Python 3.15.
    """

    def install(prefix):
        subprocess.run([python, "-m", "venv", prefix], check=True)
        with tempfile.TemporaryDirectory() as source:
            extract(release.commit, source)
            subprocess.run([prefix / "bin/pip", "install", "-qq", source], check=True)

    return _cached(release, f"venv-{Path(python).resolve().name}", install) / "bin"


def released_tree(release):
    """Return the byte-compiled source of a release."""

    def unpack(tree):
        extract(release.commit, tree)
        compileall.compile_dir(tree / "clusterd", quiet=1)

    return _cached(release, "tree", unpack)
