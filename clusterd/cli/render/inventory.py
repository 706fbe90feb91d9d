"""Render tables of nodes, resources and instances."""

from collections.abc import Collection, Sequence
from typing import Literal

from clusterd.analysis.status_text import (
    is_last_known,
    is_silent,
    leaf_resources,
    node_since,
    resource_detail,
)
from clusterd.cli.durations import format_seconds, format_span
from clusterd.cli.layout import Cell, Lines, Span, Style, table
from clusterd.state.documents import (
    InstanceDocument,
    NodeDocument,
    ResourceDocument,
    StatusDocument,
    UsageDocument,
)

Grouping = Literal["resource", "group", "node"]
GROUPINGS: tuple[Grouping, ...] = ("resource", "group", "node")
REMOTES_NAMED = 3
"""The status names up to this many remote members in one place, and counts more."""

_STYLES = {
    "started": Style.GOOD,
    "promoted": Style.GOOD,
    "unpromoted": Style.GOOD,
    "online": Style.PLAIN,
    "failed": Style.BAD,
    "blocked": Style.BAD,
    "stopped": Style.WARN,
    "lost": Style.BAD,
    "offline": Style.BAD,
    "unreachable": Style.BAD,
}


def state_span(word: str, shown: str = "") -> Span:
    """Return a state in its style; unlisted states are styled as warnings."""
    return Span(shown or word, _STYLES.get(word, Style.WARN))


def node_state_span(node: NodeDocument, document: StatusDocument) -> Span:
    """Return the state of a node in its style."""
    if is_silent(node, document):
        return state_span("unreachable")
    return state_span(node["state"])


def render_nodes(
    nodes: list[NodeDocument], document: StatusDocument, width: int
) -> Lines:
    """Render these nodes of `document` as a table."""
    header = (
        "NODE", "STATE", "RESOURCES", "ADDRESS", "SEEN", "SINCE", "ROLE", "LEASE",
        "VERSION", "REASON",
    )  # fmt: skip
    is_mixed = len({each["version"] for each in nodes}) > 1  # Show only if mixed.
    # Only the responding node knows its lease. Without it, the column is left out.
    no_lease = "-" if any(map(_lease, nodes)) else ""
    rows = [_node_row(e, document, no_lease, is_mixed=is_mixed) for e in nodes]
    return table(header, rows, width)


def _node_row(
    node: NodeDocument, document: StatusDocument, no_lease: str, *, is_mixed: bool
) -> tuple[Cell, ...]:
    roles = ["coordinator"] if node["coordinator"] else []
    if node.get("remote"):  # Absent from older daemons.
        roles.append("remote")
    elif not node["voter"]:
        roles.append("no vote")
    age = node["heard_age"]
    return (
        node["name"],
        node_state_span(node, document),
        str(node["resources"]),
        node["address"],
        "never" if age is None else f"{age:.1f}s",
        _since(node, document),
        ", ".join(roles),
        _lease(node) or no_lease,
        node["version"] if is_mixed else "",
        node["reason"],
    )


def _lease(node: NodeDocument) -> str:
    if not (lease := node["lease"]) or node["state"] == "witness":  # It needs none.
        return ""
    how = f" ({lease['enforcement']})" if lease["enforcement"] else ""
    return f"{'valid' if lease['valid'] else 'EXPIRED'}{how}"


def render_resources(
    document: StatusDocument,
    width: int,
    *,
    by: Grouping = "resource",
    is_wide: bool = False,
    counts_remotes: bool = False,
) -> Lines:
    """Render the resources as a table; `is_wide` adds members and agents.

    By `group`, each member of a group or clone gets a row. By `node`, resources are
    listed under their nodes, followed by those that are not running. With
    `counts_remotes`, a resource on many remote members shows their number.
    """
    if by == "node":
        return _by_node(document, width)
    now = document["now_wall"]
    rows: list[tuple[Cell, ...]] = []
    remotes = {
        e["name"] for e in document["nodes"] if counts_remotes and e.get("remote")
    }
    for resource in document["resources"]:
        rows.append(_resource_row(resource, now, "", is_wide=is_wide, remotes=remotes))
        if is_wide or by == "group" or _is_partial_group(resource):
            rows += _member_rows(resource, now, "  ", is_wide=is_wide)
    state = _state_title(document)
    header = ("RESOURCE", "", state, "ON", "SINCE", "NOTE", "AGENT", "RELEASE")
    return table(header, rows, width)


def _state_title(document: StatusDocument) -> str:
    return "LAST KNOWN" if is_last_known(document) else "STATE"


def _since(node: NodeDocument, document: StatusDocument) -> str:
    since = node_since(node, document)
    return "" if since is None else format_span(document["now_wall"] - since)


def _by_node(document: StatusDocument, width: int) -> Lines:
    now = document["now_wall"]
    parts = list(leaf_resources(document["resources"]))
    by_node: dict[str, list[ResourceDocument]] = {}
    for part in parts:
        for name in part["nodes"]:
            by_node.setdefault(name, []).append(part)
    rows: list[tuple[Cell, ...]] = []
    for node in document["nodes"]:
        since = _since(node, document)
        rows.append((node["name"], "", node_state_span(node, document), since, ""))
        rows += [_leaf_row(each, now) for each in by_node.get(node["name"], ())]
    nowhere = [each for each in parts if not each["nodes"]]
    if nowhere:
        rows.append((Span("not running", Style.WARN), "", "", "", ""))
        rows += [_leaf_row(each, now) for each in nowhere]
    return table(("NODE", "", _state_title(document), "SINCE", "NOTE"), rows, width)


def _leaf_row(resource: ResourceDocument, now: float) -> tuple[Cell, ...]:
    row = _resource_row(resource, now, "  ", is_wide=False)
    return (*row[:3], *row[4:6])


def _is_partial_group(resource: ResourceDocument) -> bool:
    """Return whether only some members run, so that they should be listed."""
    return resource["kind"] == "group" and resource["state"] == "partial"


def _member_rows(
    resource: ResourceDocument, now: float, indent: str, *, is_wide: bool
) -> list[tuple[Cell, ...]]:
    rows: list[tuple[Cell, ...]] = []
    for member in resource["members"]:
        rows.append(_resource_row(member, now, indent, is_wide=is_wide))
        rows += _member_rows(member, now, f"{indent}  ", is_wide=is_wide)
    return rows


def _resource_row(
    resource: ResourceDocument,
    now: float,
    indent: str,
    *,
    is_wide: bool,
    remotes: Collection[str] = (),
) -> tuple[Cell, ...]:
    since = resource["since_wall"]
    return (
        f"{indent}{resource['name']}",
        resource_detail(resource),
        state_span(resource["state"], resource.get("role", "")),
        _format_nodes(resource, remotes),
        "" if since is None else format_span(now - since),
        resource["note"],
        resource["agent"] if is_wide else "",
        resource["release"] if is_wide else "",
    )


def _format_nodes(resource: ResourceDocument, remotes: Collection[str]) -> str:
    """Return the nodes it runs on, by role for a promotable clone."""
    words = []
    for role in ("promoted", "unpromoted"):
        instances = [each for each in resource["members"] if each.get("role") == role]
        nodes = [node for each in instances for node in each["nodes"]]
        words += [f"{role.capitalize()} {_join(nodes, remotes)}"] if nodes else []
    return "; ".join(words) or _join(resource["nodes"], remotes)


def _join(nodes: list[str], remotes: Collection[str]) -> str:
    """Return the names, with a number instead of those of many remote members."""
    named = [each for each in nodes if each not in remotes]
    if (count := len(nodes) - len(named)) <= REMOTES_NAMED:
        return " ".join(nodes)
    return f"{' '.join(named)}{' and ' if named else ''}{count} remote members"


def render_instances(
    instances: Sequence[InstanceDocument],
    usage: Sequence[UsageDocument],
    width: int,
    *,
    is_wide: bool,
) -> Lines:
    """Render each instance with its agent's columns, CPU time, memory and processes.

    Beside an agent's columns, there is room for the process IDs only with `is_wide`.
    """
    used = {(e["instance"].partition(":")[0], e["node"]): e for e in usage}
    listed = {(each["resource"], each["node"]) for each in instances}
    # An older daemon lists no instances, and a stopped one may have left processes.
    unlisted: list[InstanceDocument] = [
        {"resource": name, "node": node, "state": "", "columns": {}, "note": ""}
        for name, node in used
        if (name, node) not in listed
    ]
    names = list(dict.fromkeys(name for each in instances for name in each["columns"]))
    has_pids = is_wide or not names
    rows = (
        (
            each["resource"],
            each["node"],
            state_span(each["state"]),
            *(each["columns"].get(name, "") for name in names),
            *_usage_cells(
                used.get((each["resource"], each["node"])), has_pids=has_pids
            ),
            each["note"],
        )
        for each in (*instances, *unlisted)
    )
    titles = (name.upper() for name in names)
    header = ("RESOURCE", "ON", "STATE", *titles, "CPU", "MEMORY", "PIDS", "NOTE")
    return table(header, rows, width)


def _usage_cells(usage: UsageDocument | None, *, has_pids: bool) -> tuple[Cell, ...]:
    if usage is None:
        return ("", "", "")
    return (
        format_seconds(usage["cpu"]),
        f"{usage['memory'] / 2**20:.0f} MiB",
        " ".join(map(str, usage["pids"])) if has_pids else "",
    )
