"""Arrange the status as a matrix with a row per resource and a column per node."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from clusterd.analysis.status_text import is_silent, leaf_resources, resource_state
from clusterd.state.documents import NodeDocument, ResourceDocument, StatusDocument
from clusterd.web.dashboard.listing import Listing, Selection

COLUMNS_MAX = 9
"""With more nodes, those without a column are counted in a last one."""
_NODE_ORDER = ("lost", "unreachable", "offline", "pending", "maintenance", "standby")
_RESOURCE_ORDER = ("blocked", "failed", "down", "partial", "stopping", "starting")
_PENDING = {"start": "starting", "stop": "stopping"}


@dataclass(frozen=True, slots=True)
class Cell:
    """A resource on a node; `state` is empty if there is nothing to show."""

    state: str = ""
    failures: int = 0
    instances: int = 0


@dataclass(frozen=True, slots=True)
class Row:
    """A resource or group member. `others` counts its states on the remaining nodes."""

    resource: ResourceDocument
    state: str
    is_member: bool
    cells: list[Cell]
    others: list[tuple[str, int]]


@dataclass(frozen=True, slots=True)
class Matrix:
    """The rows of one page of resources. `others` nodes have no column."""

    columns: list[NodeDocument]
    others: int
    rows: list[Row]
    listing: Listing[ResourceDocument]


def node_state(node: NodeDocument, status: StatusDocument) -> str:
    """Return the state to display, which without quorum can be `unreachable`."""
    return "unreachable" if is_silent(node, status) else node["state"]


def nodes_by_attention(status: StatusDocument) -> list[NodeDocument]:
    """Return the nodes that are not online first, then the full members."""
    return sorted(
        status["nodes"],
        key=lambda e: (
            _rank(node_state(e, status), _NODE_ORDER),
            bool(e.get("remote")),
        ),
    )


def _rank(state: str, order: tuple[str, ...]) -> int:
    return order.index(state) if state in order else len(order)


def count_states(states: Iterable[str]) -> list[tuple[str, int]]:
    """Count each state, most frequent first."""
    return Counter(states).most_common()


def walk(resources: Iterable[ResourceDocument]) -> Iterator[ResourceDocument]:
    """Yield the resources and everything inside them."""
    for each in resources:
        yield each
        yield from walk(each["members"])


def names_in(resource: ResourceDocument) -> set[str]:
    """Return the names by which failures, holds and events refer to a resource."""
    found = {each["name"] for each in walk([resource])}
    return found | {each.partition(":")[0] for each in found}


class Cells:
    """Looks up the state of resources on nodes."""

    def __init__(self, status: StatusDocument) -> None:
        self._failures: dict[str, Counter[str]] = defaultdict(Counter)
        self._banned: dict[str, set[str]] = defaultdict(set)
        self._pending: dict[str, dict[str, str]] = defaultdict(dict)
        for failure in status["failures"]:
            self._failures[failure["resource"]][failure["node"]] += failure["count"]
        for hold in status["holds"]:
            if hold["kind"] == "ban" and not hold["promoted"]:
                self._banned[hold["resource"] or ""].add(hold["node"] or "")
        for each in status["operations"]:
            if state := _PENDING.get(each["operation"]):
                self._pending[each["resource"].partition(":")[0]][each["node"]] = state

    def of(self, resource: ResourceDocument) -> dict[str, Cell]:
        """Return the cells that are not empty, by node."""
        names = names_in(resource)
        states = dict.fromkeys(sorted(self._banned.get(resource["name"], ())), "banned")
        failures: Counter[str] = Counter()
        for name in names & self._failures.keys():
            failures += self._failures[name]
        states |= dict.fromkeys(failures, "failed")
        instances: Counter[str] = Counter()
        is_clone = resource["kind"] == "clone"
        for each in resource["members"] if is_clone else [resource]:
            # `nodes` lists only those on which it is active.
            state = each["role"] or (
                "partial" if each["state"] == "partial" else "started"
            )
            for node in each["nodes"]:
                instances[node] += 1
                if states.get(node) != "promoted":
                    states[node] = state
        for name in sorted(names & self._pending.keys()):
            states |= self._pending[name]
        return {
            node: Cell(state, failures[node], instances[node])
            for node, state in states.items()
        }


def build_matrix(status: StatusDocument, selection: Selection) -> Matrix:
    """Return the matrix for the resources that match the filter.

    Rows keep the order of the configuration. If they need several pages, those that
    are not running as they should come first.
    """
    hosts = [each for each in status["nodes"] if each["state"] != "witness"]
    columns = hosts
    if len(hosts) > COLUMNS_MAX:
        full = [each for each in hosts if not each.get("remote")]
        columns = full[: COLUMNS_MAX - 1]
    listing = selection.apply(status["resources"], _searched_text)
    if listing.pages > 1:
        ranked = sorted(status["resources"], key=_resource_rank)
        listing = selection.apply(ranked, _searched_text)
    cells, shown = Cells(status), {each["name"] for each in columns}

    def row(resource: ResourceDocument, top: ResourceDocument) -> Row:
        found = cells.of(resource)
        others = count_states(e.state for node, e in found.items() if node not in shown)
        in_columns = [found.get(each["name"], Cell()) for each in columns]
        state = resource_state(resource, top)
        return Row(resource, state, resource is not top, in_columns, others)

    rows = []
    for each in listing.rows:
        rows.append(row(each, each))
        if each["kind"] == "group":
            rows += [row(member, each) for member in each["members"]]
    return Matrix(columns, len(hosts) - len(columns), rows, listing)


def _resource_rank(resource: ResourceDocument) -> int:
    return _rank(
        resource_state(resource) if resource["expected"] else "", _RESOURCE_ORDER
    )


def _searched_text(resource: ResourceDocument) -> str:
    leaves = list(leaf_resources([resource]))
    return " ".join(
        {
            *names_in(resource),
            *resource["nodes"],
            resource["state"],
            resource_state(resource),
            *(each["agent"] for each in leaves),
            *(each["address"] or "" for each in leaves),
        }
    )
