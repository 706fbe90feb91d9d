"""Run external agent cases: `python -m tests.agents.compat --cases DIR [NAME ...]`.

DIR holds `runner.py`, which builds the sandbox and drives the cases, and
`cases/*.yaml`. Other arguments are passed on to it: `-v`, `--list`, `--json FILE`, and
names of cases and files.
"""

import argparse
import sys
from pathlib import Path

from tests.agents.compat.player import play


def main() -> int:
    """Play; return 0 if no case failed."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.agents.compat",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--cases", type=Path, required=True, metavar="DIR")
    given, rest = parser.parse_known_args()
    folder: Path = given.cases.absolute()
    if not (folder / "runner.py").is_file():
        parser.error(f"{folder} has no runner.py")
    return play(folder, rest)


if __name__ == "__main__":
    sys.exit(main())
