"""Let Python OCF agents call Pacemaker-compatible commands such as `crm_attribute`.

Agents that use them work under both clusterd and Pacemaker. `subprocess` is avoided
because importing it costs a monitor 15 ms.
"""

import os

from clusterd.ocf.call import Call
from clusterd.ocf.faults import Failed


def run_tool(name: str, *words: str) -> tuple[int, str]:
    """Run a cluster command; return its exit code and combined output.

    Raises Failed if the command is not installed.
    """
    directory = os.environ.get("HA_SBIN_DIR", "")
    argv = [f"{directory}/{name}" if directory else name, *words]
    read_end, write_end = os.pipe()
    actions = [(os.POSIX_SPAWN_DUP2, write_end, 1), (os.POSIX_SPAWN_DUP2, write_end, 2)]
    try:
        pid = os.posix_spawnp(argv[0], argv, os.environ, file_actions=actions)
    except FileNotFoundError:
        os.close(read_end)
        raise Failed(
            f"command `{name}` not found; it is available only when the cluster runs"
            " the agent"
        ) from None
    finally:
        os.close(write_end)
    with os.fdopen(read_end, encoding="utf-8", errors="replace") as pipe:
        output = pipe.read()
    _, status = os.waitpid(pid, 0)
    return os.waitstatus_to_exitcode(status), output


def require_tool(name: str, *words: str) -> str:
    """Run a cluster command and return its output; raise Failed if it fails."""
    code, output = run_tool(name, *words)
    if code:
        line = " ".join([name, *words])
        raise Failed(f"`{line}` failed with exit code {code}: {output.strip()}")
    return output


def this_node(call: Call) -> str:
    """Return the cluster's name for the local node. Raises Failed."""
    return call.meta("on_node") or require_tool("crm_node", "-n").strip()
