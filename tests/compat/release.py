"""Get the source of a released commit from the git history."""

import compileall
import fcntl
import io
import json
import os
import shutil
import subprocess
import tarfile
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
RELEASE = "488cafc0f19e787e5eb0aedc41a857c05e56a5d9"
FIXTURES = Path(__file__).with_name("fixtures") / RELEASE[:7]


def fixture(name):
    """Return the content of a JSON file that the release wrote."""
    return json.loads((FIXTURES / f"{name}.json").read_bytes())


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


def require_history():
    """Skip the calling test unless this clone contains the released commit."""
    command = ["git", "-C", ROOT, "cat-file", "-e", f"{RELEASE}^{{commit}}"]
    if (
        shutil.which("git") is None
        or subprocess.run(command, capture_output=True, check=False).returncode
    ):
        pytest.skip(f"commit {RELEASE[:7]} is not in this clone: git fetch --unshallow")


def released_tree():
    """Return the byte-compiled source of the release, cached across test runs."""
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    folder = cache / f"clusterd-{RELEASE[:7]}-source"
    tree, complete = folder / "tree", folder / "complete"
    if not complete.exists():
        require_history()
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not complete.exists():
            shutil.rmtree(tree, ignore_errors=True)
            extract(RELEASE, tree)
            compileall.compile_dir(tree / "clusterd", quiet=1)
            complete.touch()
    return tree
