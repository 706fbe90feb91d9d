"""Virtual environments for tests that install from a package index."""

import os
import subprocess
import sys
from pathlib import Path


def run(*words: str | Path, cwd: Path = Path("/"), **environment: str) -> str:
    inherited = {k: v for k, v in os.environ.items() if k != "PYTHONPATH"}
    done = subprocess.run(
        words,
        cwd=cwd,
        env=inherited | environment,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
        timeout=900,
    )
    assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
    return done.stdout


def new_venv(
    directory: Path, *install: str | Path, python: str = sys.executable
) -> Path:
    """Create a virtual environment, run `pip install` for it, and return its `bin`."""
    run(python, "-m", "venv", "--without-pip", directory)
    pip(directory / "bin", "install", "--no-compile", *install)
    return directory / "bin"


def pip(programs: Path, *words: str | Path) -> None:
    run(sys.executable, "-m", "pip", "--python", programs / "python", *words)
