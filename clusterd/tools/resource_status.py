"""Read resource instances from the cluster status JSON, with Pacemaker's role names."""

TYPE_CHECKING = False  # Avoids importing `typing`, which takes 5 ms.
if TYPE_CHECKING:
    from collections.abc import Iterator

    from clusterd.tools.api_client import Json

_ROLES = {"promoted": "Promoted", "unpromoted": "Unpromoted"}
_STATES = {"started": "Started", "starting": "Starting", "stopping": "Stopping"}


class Instance:
    """A primitive or clone instance. `name` has no instance number."""

    def __init__(self, row: "dict[str, Json]", role: str = "") -> None:
        self.instance = str(row["name"])
        self.name = str(row.get("shared_name") or self.instance.partition(":")[0])
        self.agent = str(row["agent"])
        self.state = str(row["state"])
        self.nodes = texts(row["nodes"])
        word = str(row.get("role") or role)
        self.role = _ROLES.get(word) or _STATES.get(self.state, "Stopped")
        if self.nodes and self.role == "Stopped":
            self.role = "Started"

    @property
    def is_active(self) -> bool:
        """Return whether it is running on any node, even if it has failed."""
        return bool(self.nodes)


def instances(resource: "dict[str, Json]", role: str = "") -> "Iterator[Instance]":
    """Yield every primitive instance within a resource."""
    members = rows(resource["members"])
    if not members:
        yield Instance(resource, role)
    for member in members:
        yield from instances(member, str(member.get("role") or role))


def rows(value: "Json") -> "list[dict[str, Json]]":
    """Return a JSON value as a list of objects."""
    found = value if isinstance(value, list) else []
    return [each for each in found if isinstance(each, dict)]


def texts(value: "Json") -> "list[str]":
    """Return a JSON value as a list of strings."""
    return [str(each) for each in value] if isinstance(value, list) else []
