"""Read the name of the current context (the default remote cluster).

Every command imports this module, so it avoids `pathlib`, which would take as long to
import as everything else that `status` needs from this package.
"""

import os

VARIABLE = "CLUSTERD_CONTEXT"
CHOSEN = "context"


def folder() -> str:
    """Return the directory that holds this user's access files."""
    home = os.environ.get("XDG_CONFIG_HOME") or os.path.expanduser("~/.config")  # noqa: PTH111  # See above.
    return f"{home}/clusterd"


def chosen() -> str:
    """Return the name of the current context, or "" for the local daemon."""
    try:
        with open(f"{folder()}/{CHOSEN}") as file:  # noqa: PTH123  # See above.
            return file.read().strip()
    except OSError:
        return ""
