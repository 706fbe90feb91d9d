"""`crm_simulate -L`: show the cluster status and the pending transition."""

from clusterd.tools.call import Call
from clusterd.tools.crm_mon import print_status
from clusterd.tools.exit_codes import UNIMPLEMENTED, ToolError
from clusterd.tools.options import Options
from clusterd.tools.resource_status import texts

_SIMULATE = Options(
    flags="live=L,live-check scores=s,show-scores run=S,simulate,R,run"
    " verbose=V,verbose quiet=Q,quiet version=$,version",
    valued="",
)


def crm_simulate(call: Call) -> None:
    """Print the status and the actions that the scheduler would take now."""
    options = call.read_options(_SIMULATE)
    if "live" not in options:
        message = "only the live cluster (-L) is looked at here: clusterctl simulate"
        raise ToolError(UNIMPLEMENTED, message)
    planned = texts(call.api.request("plan")["summary"])
    call.write_line("Current cluster status:")
    print_status(call, {})
    call.write_line("")
    call.write_line("Transition Summary:")
    for each in planned:
        call.write_line(f"  * {each}")
