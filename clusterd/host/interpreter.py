"""Build the command lines of Python child processes.

They run as root, so they must not import from their working directory, as `python -m`
and `python -c` do without `-P`. Agents use this module: it must stay cheap to import.
"""

import os
import sys

import clusterd

TYPE_CHECKING = False  # `typing` is slow to import.
if TYPE_CHECKING:
    from collections.abc import Sequence

PYTHON = (sys.executable, "-P")
SEARCH_PATH = tuple(sys.path[0 if sys.flags.safe_path else 1 :])
"""The module search path without the script's or the working directory."""


def module_command(module: str, *arguments: str) -> tuple[str, ...]:
    """Return the command line that runs a module."""
    return (*PYTHON, "-m", module, *arguments)


def own_command() -> tuple[str, ...]:
    """Return the command line that runs this program again."""
    is_module = sys.modules["__main__"].__spec__ is not None
    needs_option = is_module and not sys.flags.safe_path
    return (*(PYTHON if needs_option else PYTHON[:1]), *sys.orig_argv[1:])


def interpreter_arguments(command: "Sequence[str]") -> tuple[str, ...]:
    """Return the words after `PYTHON`; versions before 0.4.0 omit its option."""
    return tuple(command[2 if tuple(command[1:2]) == PYTHON[1:] else 1 :])


def forget_working_directory() -> None:
    """Remove the directory that `python -m` has put first on the module search path.

    If clusterd itself came from there, it is a checkout, which the children need too.
    """
    if sys.flags.safe_path:
        return
    directory = sys.path.pop(0)
    if clusterd.__path__[0] == f"{directory}/clusterd" and directory not in sys.path:
        paths = (directory, os.environ.get("PYTHONPATH"))
        os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, paths))
