"""`crmadmin`: print the coordinator node (Pacemaker's DC) or a node's state."""

from clusterd.tools.call import Call, parse_duration
from clusterd.tools.crm_node import partition
from clusterd.tools.exit_codes import DISCONNECTED, NO_QUORUM, USAGE, ToolError
from clusterd.tools.options import Options

_ADMIN = Options(
    flags="coordinator=D,dc_lookup quiet=q,quiet verbose=V,verbose version=$,version",
    valued="status=S,status timeout=t,timeout",
)


def crmadmin(call: Call) -> None:
    """Print the coordinator, or a node's state as that of Pacemaker's controller."""
    options = call.read_options(_ADMIN)
    if ("status" in options) == ("coordinator" in options):
        raise ToolError(USAGE, "specify either --status or --dc_lookup")
    if "timeout" in options:
        call.api.timeout = parse_duration(options["timeout"]) or call.api.timeout
    cluster = partition(call)
    if not cluster.has_quorum or not cluster.coordinator:
        # The membership is only the last known one.
        raise ToolError(NO_QUORUM, "this node has no quorum")
    if "coordinator" in options:
        short = cluster.coordinator
        line = f"Designated Controller is: {short}"
    else:
        node = options["status"]
        if not any(each.name == node and each.is_online for each in cluster.members):
            raise ToolError(DISCONNECTED, f"{node} is not online")
        short = "S_IDLE" if node == cluster.coordinator else "S_NOT_DC"
        line = f"Controller on {node} in state {short}: ok"
    call.write_line(short if "quiet" in options else line)
