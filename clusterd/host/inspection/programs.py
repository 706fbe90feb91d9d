"""Tell why a program cannot be executed on this host, without running it."""

import os
import re
import stat
from collections.abc import Collection
from pathlib import Path

from clusterd.model.executable import HEAD_BYTES, format_problem, interpreter_words

SEARCH_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
"""Where the built-in agents look for a command."""
_INTERPRETERS_MAX = 4
"""The kernel's limit on interpreters that are scripts themselves."""


def program_problem(
    name: str, search: str = "", mounts: Collection[str] = (), depth: int = 0
) -> str:
    """Return why a path, or a name in the search path, cannot be executed; or "".

    `search` has further directories, as in PATH. Files below `mounts` pass, because
    they appear only when a resource has mounted them. So does a relative path.
    """
    if re.match(r"\w+=", name):  # The value may be a password.
        return "the command starts with a variable assignment; put `env` before it"
    if "/" not in name:
        places = filter(None, f"{search}:{SEARCH_PATH}".split(":"))
        paths = (f"{each}/{name}" for each in places)
        usable = (e for e in paths if _is_below(e, mounts) or not access_problem(e))
        if (found := next(usable, None)) is None:
            return f"{name} is not in the search path"
        name = found
    if not name.startswith("/") or _is_below(name, mounts):
        return ""
    if problem := access_problem(name):
        return problem
    try:
        with Path(name).open("rb") as file:
            head = file.read(HEAD_BYTES)
    except OSError:  # A binary need not be readable.
        return ""
    if problem := format_problem(head):
        return f"{name} {problem}"
    needed = _interpreters(head) if depth < _INTERPRETERS_MAX else []
    for each in needed:
        if problem := program_problem(each, search, mounts, depth + 1):
            return f"the interpreter of {name} is unusable: {problem}"
    return ""


def file_problem(path: str, mounts: Collection[str] = ()) -> str:
    """Say if a file or directory does not exist, unless it is below one of `mounts`."""
    is_there = _is_below(path, mounts) or os.path.exists(path)  # noqa: PTH110  # It never raises.
    return "" if is_there else f"{path} does not exist"


def access_problem(path: str) -> str:
    """Return why the kernel refuses to execute a file, whatever it contains; or ""."""
    try:
        mode = Path(path).stat().st_mode
        if not stat.S_ISREG(mode):
            return f"{path} is not a regular file"
        if os.statvfs(path).f_flag & os.ST_NOEXEC:
            return f"{path} is on a file system that is mounted `noexec`"
    except (FileNotFoundError, NotADirectoryError, ValueError):
        return f"{path} does not exist"
    except OSError as error:
        return f"{path}: {error.strerror}"
    return "" if os.access(path, os.X_OK) else f"{path} has no execute permission"


def _interpreters(head: bytes) -> list[str]:
    """Return a script's interpreter, and for `env` the program that this runs."""
    words = interpreter_words(head)
    if words[:1] not in (["/usr/bin/env"], ["/bin/env"]):
        return words[:1]
    program = [each for each in words[1:] if each != "-S"][:1]
    return [words[0], *(e for e in program if not e.startswith("-") and "=" not in e)]


def _is_below(path: str, mounts: Collection[str]) -> bool:
    if not mounts or "\0" in path:
        return False
    # The first test keeps the second away from a network file system that hangs.
    return any(Path(path).is_relative_to(each) for each in mounts) or any(
        Path(os.path.realpath(path)).is_relative_to(each) for each in mounts
    )
