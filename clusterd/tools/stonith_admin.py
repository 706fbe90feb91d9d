"""A `stonith_admin` stub for resource agents that supports only `--version`.

Agents cannot request fencing.
"""

from clusterd.tools.call import VERSION, Call
from clusterd.tools.exit_codes import UNIMPLEMENTED, ToolError


def stonith_admin(call: Call) -> None:
    """Print the version, and reject every other request."""
    if "-$" in call.arguments or "--version" in call.arguments:
        call.write_line(VERSION)
        return
    raise ToolError(UNIMPLEMENTED, "fencing is not in the hands of agents")
