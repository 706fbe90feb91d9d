"""crm_node and pacemakerd: who is there, and who we are."""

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
"""Everything else is lost to the partition we are in."""


class Member:
    """One node as the daemon knows it."""

    def __init__(self, row: "dict[str, Json]") -> None:
        self.name = str(row["name"])
        self.number = str(row["number"])
        self.state = str(row["state"])

    @property
    def is_online(self) -> bool:
        """Tell whether it is in our partition."""
        return self.state == "online"


class Partition:
    """What we are part of."""

    def __init__(self, response: "dict[str, Json]") -> None:
        self.node = str(response["node"])
        self.has_quorum = response["has_quorum"] is True
        self.coordinator = str(response["coordinator"] or "")
        rows = response["members"]
        found = rows if isinstance(rows, list) else []
        self.members = [Member(each) for each in found if isinstance(each, dict)]

    def number_of(self, name: str) -> str:
        """Return the number of a node; its name if it has none."""
        named = [each.number for each in self.members if each.name == name]
        return named[0] if named else name


def partition(call: Call) -> Partition:
    """Ask who is there. Raises Failed."""
    return Partition(call.api.request("members"))


def crm_node(call: Call) -> None:
    """Tell names, numbers and quorum."""
    options = _NODE.read(call.arguments)
    if "version" in options:
        call.write_line(VERSION)
        return
    here = call.node(None)
    asked = [each for each in options if each not in ("quiet", "verbose")]
    wanted = asked[-1] if asked else "name"  # Of several the last one counts.
    if wanted == "name" and here is not None:
        call.write_line(here)  # The agent was told where it runs.
        return
    cluster = partition(call)
    match wanted:
        case "of_number":
            _print_name(call, cluster, options["of_number"])
        case "partition":
            call.write_line(
                "".join(f"{each.name} " for each in cluster.members if each.is_online)
            )
        case "list":
            for each in cluster.members:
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
    """Tell a version that agents know what to do with."""
    call.write_line(VERSION)
