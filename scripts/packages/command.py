"""The options and the error handling that `scripts/deb` and `scripts/package` share."""

import argparse
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from scripts.prepare import ROOT


def argument_parser(program: str, description: str | None) -> argparse.ArgumentParser:
    """Return a parser with the options `--wheel` and `--output`."""
    parser = argparse.ArgumentParser(prog=program, description=description)
    parser.add_argument(
        "--wheel", type=_file, help="package this wheel instead of the source tree"
    )
    parser.add_argument(
        "--output",
        type=Path,
        default=ROOT / "dist",
        metavar="DIR",
        help="directory for the result (default: dist)",
    )
    return parser


@contextmanager
def building(output: Path) -> Iterator[Path]:
    """Provide a temporary directory, and exit with a message if the build fails."""
    try:
        output.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(prefix="clusterd-package-") as scratch:
            yield Path(scratch)
    except (subprocess.CalledProcessError, OSError) as error:
        sys.exit(f"cannot build the package: {error}")


def _file(text: str) -> Path:
    if not Path(text).is_file():
        raise argparse.ArgumentTypeError(f"{text} is not a file")
    return Path(text).resolve()
