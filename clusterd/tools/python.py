"""`clusterd-python`: the Python interpreter that can import clusterd.

An agent names it in its `#!` line, and then finds the SDK however clusterd was
installed.
"""

import os
import sys
from typing import NoReturn


def main() -> NoReturn:
    """Replace this process by the interpreter, with the same arguments."""
    os.execv(sys.executable, [sys.executable, *sys.argv[1:]])  # noqa: S606
