"""`crm_node` and `pacemakerd`: cluster membership, quorum and version."""

from clusterd.tools.call import VERSION, Call
from clusterd.tools.exit_codes import NO_HOST, ToolError
from clusterd.tools.options import Options

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from clusterd.tools.api_client import Json

_NODE = Options(
    flags="name=n,name list=l,list partition=p,partition quorum=q,quorum"
    " number=i,cluster-id quiet=Q,quiet verbose=V,verbose version=$,version",
    valued="of_number=N,name-for-id",
)
_STATE_NAMES = {"online": "member", "pending": "member"}
"""Any other state is shown as `lost`."""


class Member:
    """A cluster member, as reported by the daemon."""

    def __init__(self, row: "dict[str, Json]") -> None:
        self.name = str(row["name"])
        self.number = str(row["number"])
        self.state = str(row["state"])
        self.is_remote = row.get("remote") is True  # Absent from older daemons.
        self.type = "remote" if self.is_remote else "member"

    @property
    def is_online(self) -> bool:
        """Return whether the node is in the local partition."""
        return self.state == "online"


class Partition:
    """The membership and quorum as seen by the local node."""

    def __init__(self, response: "dict[str, Json]") -> None:
        self.node = str(response["node"])
        self.has_quorum = response["has_quorum"] is True
        self.coordinator = str(response["coordinator"] or "")
        rows = response["members"]
        found = rows if isinstance(rows, list) else []
        self.members = [Member(each) for each in found if isinstance(each, dict)]
        self._numbers = {each.name: each.number for each in self.members}

    def number_of(self, name: str) -> str:
        """Return a node's ID, or its name if it is unknown."""
        return self._numbers.get(name, name)


def partition(call: Call) -> Partition:
    """Fetch the membership from the daemon. Raises ToolError."""
    return Partition(call.api.request("members"))


def crm_node(call: Call) -> None:
    """Print node names, node IDs or quorum."""
    options = call.read_options(_NODE)
    here = call.node(None)
    queries = [each for each in options if each not in ("quiet", "verbose")]
    query = queries[-1] if queries else "name"  # The last option wins.
    if query == "name" and here is not None:
        call.write_line(here)  # Known from the agent's environment.
        return
    cluster = partition(call)
    # Agents count these nodes and connect to them, so remote members are left out.
    peers = [each for each in cluster.members if not each.is_remote]
    match query:
        case "of_number":
            _print_name(call, cluster, options["of_number"])
        case "partition":
            call.write_line(
                "".join(f"{each.name} " for each in peers if each.is_online)
            )
        case "list":
            for each in peers:
                word = _STATE_NAMES.get(each.state, "lost")
                call.write_line(f"{each.number} {each.name} {word}")
        case "quorum":
            call.write_line("1" if cluster.has_quorum else "0")
        case "number":
            call.write_line(cluster.number_of(cluster.node))
        case _:
            call.write_line(cluster.node)


def _print_name(call: Call, cluster: Partition, number: str) -> None:
    for each in cluster.members:
        if number in (each.number, each.name):
            call.write_line(each.name)
            return
    raise ToolError(NO_HOST, "Node is not known to cluster")


def pacemakerd(call: Call) -> None:
    """Print a Pacemaker version that agents accept."""
    call.write_line(VERSION)
