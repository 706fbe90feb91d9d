"""`crm_diff`: print the patch that turns one CIB file into another."""

from clusterd.tools.call import Call
from clusterd.tools.cib_edit import make_patch
from clusterd.tools.exit_codes import ERROR, USAGE, ToolError
from clusterd.tools.options import Options
from clusterd.tools.xml import read_xml

_DIFF = Options(
    flags="verbose=V,verbose version=$,version", valued="old=o,original new=n,new"
)


def crm_diff(call: Call) -> None:
    """Print the differences; as with `diff`, the exit status is 1 if there are any."""
    options = call.read_options(_DIFF)
    if "old" not in options or "new" not in options:
        raise ToolError(USAGE, "--original and --new are required")
    patch = make_patch(read_xml(options["old"]), read_xml(options["new"]))
    if patch is not None:
        call.lines += patch.lines()
        raise ToolError(ERROR)
