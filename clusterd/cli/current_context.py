"""Read the name of the current context (the default remote cluster).

Every command imports this module, so it avoids `pathlib`, which would take as long to
import as everything else that `status` needs from this package.
"""

import os

CONTEXT_VARIABLE = "CLUSTERD_CONTEXT"
CURRENT_FILE = "context"


def config_directory() -> str:
    """Return the directory that holds this user's access files."""
    home = os.environ.get("XDG_CONFIG_HOME") or os.path.expanduser("~/.config")  # noqa: PTH111  # See above.
    return f"{home}/clusterd"


def current_name() -> str:
    """Return the name of the current context, or "" for the local daemon."""
    try:
        with open(f"{config_directory()}/{CURRENT_FILE}") as file:  # noqa: PTH123  # See above.
            return file.read().strip()
    except OSError:
        return ""
