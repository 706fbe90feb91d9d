"""The folder with the helper commands, as agents find it first in their PATH.

Written at each start of the daemon: the program has to know this interpreter, this
package and this daemon's door, and agents inherit nothing that would tell them.
"""

import sys
from pathlib import Path

from clusterd.agents.cluster_commands import CLUSTER_COMMANDS

_PROGRAM = "clusterd-tool"


def write_tool_directory(directory: Path, socket_path: Path) -> None:
    """Make `folder` offer the tools; what agents are calling now is not disturbed.

    Raises OSError.
    """
    directory.mkdir(mode=0o755, parents=True, exist_ok=True)
    program = directory / _PROGRAM
    draft = directory / f".{_PROGRAM}"
    draft.write_text(_wrapper_script(socket_path), encoding="utf-8")
    draft.chmod(0o755)
    draft.replace(program)
    for name in CLUSTER_COMMANDS:
        link = directory / name
        if not link.is_symlink():
            link.unlink(missing_ok=True)  # Restored by something that copies links.
            link.symlink_to(_PROGRAM)


def _wrapper_script(socket_path: Path) -> str:
    """Return the program; -I and -S spare it 10 ms of looking around."""
    package = str(Path(__file__).resolve().parents[2])
    return (
        f"#!{sys.executable} -IS\n"
        "import sys\n"
        f"sys.path.insert(0, {package!r})\n"
        "from clusterd.tools.program import main\n"
        f"sys.exit(main({str(socket_path)!r}))\n"
    )
