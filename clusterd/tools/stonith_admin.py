"""stonith_admin: agents only ask whether it is there and what it has done."""

from clusterd.tools.call import VERSION, Call
from clusterd.tools.exit_codes import UNIMPLEMENTED, ToolError


def stonith_admin(call: Call) -> None:
    """Answer queries; who is fenced is decided by the cluster alone."""
    if "-$" in call.arguments or "--version" in call.arguments:
        call.write_line(VERSION)
        return
    raise ToolError(UNIMPLEMENTED, "fencing is not in the hands of agents")
