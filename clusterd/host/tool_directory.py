"""Install the helper commands (`crm_attribute` etc.) that agents find in PATH.

The directory is checked at every daemon start. The wrapper script embeds the
interpreter, the package path and the API socket, because agents inherit none of them.
"""

import contextlib
import os
import sys
from pathlib import Path

from clusterd.agents.cluster_commands import CLUSTER_COMMANDS
from clusterd.host.files import write_atomically

_PROGRAM = "clusterd-tool"


def write_tool_directory(directory: Path, socket_path: Path) -> None:
    """Write the wrapper and its symlinks without disturbing running agents.

    Raises OSError.
    """
    directory.mkdir(mode=0o755, parents=True, exist_ok=True)
    script = _wrapper_script(socket_path).encode()
    if not _is_installed(directory / _PROGRAM, script):  # The disk may be full.
        write_atomically(directory / _PROGRAM, script, mode=0o755, durable=False)
    for name in CLUSTER_COMMANDS:
        link = directory / name
        if not link.is_symlink():
            link.unlink(missing_ok=True)  # A restore may have replaced it with a copy.
            link.symlink_to(_PROGRAM)


def _is_installed(program: Path, script: bytes) -> bool:
    with contextlib.suppress(OSError):
        return os.access(program, os.X_OK) and program.read_bytes() == script
    return False


def _wrapper_script(socket_path: Path) -> str:
    """Return the script; `-I` and `-S` save 10 ms of interpreter startup."""
    package = str(Path(__file__).resolve().parents[2])
    return (
        f"#!{sys.executable} -IS\n"
        "import sys\n"
        f"sys.path.insert(0, {package!r})\n"
        "from clusterd.tools.program import main\n"
        f"sys.exit(main({str(socket_path)!r}))\n"
    )
