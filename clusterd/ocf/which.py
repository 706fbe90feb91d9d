"""Find an executable in PATH and the system directories."""

import os

SEARCH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
"""Searched after PATH, which may lack the system directories under some runners."""


def find_program(name: str) -> str | None:
    """Return the path of an executable given by path or name; None if not found."""
    if "/" in name:
        return name if os.access(name, os.X_OK) else None
    for directory in f"{os.environ.get('PATH', '')}:{SEARCH}".split(":"):
        path = f"{directory}/{name}"
        if directory and os.access(path, os.X_OK) and not os.path.isdir(path):  # noqa: PTH112  # pathlib costs 9 ms.
            return path
    return None
