"""A copy of the source tree for tests that build packages, which writes into it."""

import os
import shutil
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]


def copy_source(target: Path, *, date: str = "") -> Path:
    """Copy the files that git does not ignore, and commit them to a new repository.

    Without a `date`, equal files give the same commit, and so the same build.
    """
    listing = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    for name in subprocess.check_output(listing, cwd=ROOT, text=True).split("\0"):
        if name and not name.startswith("tests/") and (ROOT / name).exists():
            (target / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, target / name, follow_symlinks=False)
    latest = ["git", "log", "-1", "--format=%cI", "--", ".", ":!tests"]
    date = date or subprocess.check_output(latest, cwd=ROOT, text=True).strip()
    environment = os.environ | {"GIT_AUTHOR_DATE": date, "GIT_COMMITTER_DATE": date}
    author = ("-c", "user.name=test", "-c", "user.email=test@example.org")
    for words in (("init", "-q"), ("add", "."), (*author, "commit", "-qm", "Copy")):
        subprocess.run(["git", *words], cwd=target, env=environment, check=True)
    return target
