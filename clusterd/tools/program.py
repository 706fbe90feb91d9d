"""Entry point of the `crm_*` tools: dispatch on the name the program was called by."""

import posix
import sys

from clusterd.tools.call import Call
from clusterd.tools.exit_codes import UNIMPLEMENTED, USAGE, ToolError

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

DEFAULT_SOCKET = "/run/clusterd/api.sock"
TOOLS = {
    "crm_attribute": "attributes",
    "crm_master": "attributes",
    "attrd_updater": "attributes",
    "crm_failcount": "attributes",
    "crm_diff": "crm_diff",
    "crmadmin": "crmadmin",
    "crm_node": "crm_node",
    "crm_mon": "crm_mon",
    "crm_resource": "crm_resource",
    "crm_simulate": "crm_simulate",
    "crm_standby": "attributes",
    "crm_ticket": "crm_ticket",
    "cibadmin": "cibadmin",
    "stonith_admin": "stonith_admin",
    "pacemakerd": "crm_node",
    "clusterd_alerts": "alerts",
    "clusterd_replication": "replication",
}
"""The module of each tool; only that module is imported."""
_LIVE_TOOLS = (
    *("attrd_updater", "crm_ticket", "crmadmin"),
    *("clusterd_alerts", "clusterd_replication"),
)
"""The tools that refuse `CIB_file`, because a CIB lacks what they report."""


def main(path: str = DEFAULT_SOCKET) -> int:
    """Run the tool named by `argv[0]` and return its exit status."""
    tool = sys.argv[0].rpartition("/")[2]
    status, out, words = run(tool, sys.argv[1:], _environment(), path)
    sys.stdout.write(out)
    if words:
        sys.stderr.write(f"{tool}: {words}\n")
    return status


def _environment() -> "dict[str, str]":
    """Return the environment without importing `os`, which takes 2 ms."""
    return {
        name.decode(errors="surrogateescape"): value.decode(errors="surrogateescape")
        for name, value in posix.environ.items()
    }


def run(
    tool: str, words: "Sequence[str]", environment: "Mapping[str, str]", path: str
) -> "tuple[int, str, str]":
    """Run a tool and return its exit status, stdout and stderr."""
    if tool not in TOOLS:
        known = ", ".join(sorted(TOOLS))
        return USAGE, "", f"unknown tool; available tools: {known}"
    if environment.get("CIB_shadow"):
        return UNIMPLEMENTED, "", "CIB_shadow is not supported"
    if environment.get("CIB_file") and tool in _LIVE_TOOLS:
        return UNIMPLEMENTED, "", "CIB_file is not supported by this command"
    module = __import__(f"clusterd.tools.{TOOLS[tool]}", fromlist=[tool])
    call = Call(tool, words, environment, environment.get("CLUSTERD_SOCKET") or path)
    try:
        getattr(module, tool)(call)
    except ToolError as error:
        return error.status, _text(call), error.message
    return 0, _text(call), ""


def _text(call: Call) -> str:
    return "".join(f"{line}\n" for line in call.lines)
