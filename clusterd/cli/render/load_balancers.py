"""Render load balancer status for `clusterctl lb list` and `clusterctl lb show`."""

from collections.abc import Iterable, Iterator, Sequence

from clusterd.analysis.status_text import (
    certificate_text,
    format_size,
    member_rank,
    proxy_notes,
)
from clusterd.cli.durations import format_span
from clusterd.cli.layout import (
    BLANK_LINE,
    Cell,
    Line,
    Lines,
    Span,
    Style,
    count_noun,
    line,
    table,
    wrap_lines,
)
from clusterd.state.documents import BalancerDocument, ServerDocument
from clusterd.state.load_balancers.documents import (
    ListenerDocument,
    LoadBalancerDocument,
    LoadBalancerSummary,
    PoolDocument,
    PoolServerDocument,
    TrafficDocument,
)

ROWS_MAX = 10
"""Listeners or pools that are shown unless all are wanted."""
MEMBERS_MAX = 20
_PORTS_MAX = 6
_STYLES = {
    "serving": Style.GOOD,
    "up": Style.GOOD,
    "degraded": Style.WARN,
    "unknown": Style.WARN,
    "down": Style.BAD,
}
_TRAFFIC = ("OPEN", "TOTAL", "IN", "OUT", "ERRORS")
_USABLE = ("UP", "OPEN", "no check")


def render_summaries(found: Sequence[LoadBalancerSummary], width: int | None) -> Lines:
    """Render one row per load balancer."""
    header = ("NAME", "STATE", "ADDRESS", "ON", "PORTS", "MEMBERS", "OPEN", "")
    return table(header, map(_summary_row, found), width)


def _summary_row(each: LoadBalancerSummary) -> tuple[Cell, ...]:
    ports, is_seen = [str(e) for e in each["ports"]], each["seen_by"] is not None
    return (
        each["name"],
        _styled(each["state"]),
        " ".join(address["ip"] for address in each["addresses"]),
        each["holder"] or "",
        " ".join(ports) if len(ports) <= _PORTS_MAX else f"{len(ports)} ports",
        f"{each['usable']} of {each['members']} active" if is_seen else "",
        str(each["sessions"]) if is_seen else "",
        "; ".join(proxy_notes(each)),
    )


def _styled(word: str) -> Span:
    return Span(word, _STYLES.get(word, Style.PLAIN))


def render_load_balancer(
    document: LoadBalancerDocument, now_wall: float, width: int | None, *, is_full: bool
) -> Lines:
    """Render a load balancer; unless `is_full`, long tables show problems first."""
    pools = document["pools"]
    members = [(pool, each) for pool in pools for each in pool["members"]]
    listeners, shown_pools, shown = document["listeners"], pools, members
    if not is_full:
        listeners = listeners[:ROWS_MAX]
        if len(pools) > ROWS_MAX:
            shown_pools = sorted(pools, key=_usable_share)[:ROWS_MAX]
        if len(members) > MEMBERS_MAX:
            unusual = [each for each in members if member_rank(each[1]) < 3]
            shown = sorted(unusual, key=lambda each: member_rank(each[1]))[:MEMBERS_MAX]
    tables = (
        _table(
            ("LISTENER", "PORT", "PROTOCOL", "POOLS", *_TRAFFIC, "CERTIFICATE"),
            [_listener_row(each, now_wall) for each in listeners],
            width,
        ),
        _table(
            ("POOL", "ALGORITHM", "PERSISTENCE", "MEMBERS", "OPEN", ""),
            [_pool_row(each, document) for each in shown_pools],
            width,
        ),
        _table(
            ("MEMBER", "MODE", "HEALTH", "FOR", "WEIGHT", *_TRAFFIC, ""),
            [_member_row(*each) for each in shown],
            width,
        ),
    )
    omitted = [
        count_noun(number, noun)
        for noun, number in (
            ("listener", len(document["listeners"]) - len(listeners)),
            ("pool", len(pools) - len(shown_pools)),
            ("member", len(members) - len(shown)),
        )
        if number
    ]
    footer = line(f"Not shown: {', '.join(omitted)}. Add --all or --pool POOL.")
    return (
        *wrap_lines(_heading(document), width),
        *(each for lines in tables for each in lines),
        *((BLANK_LINE, footer) if omitted else ()),
    )


def _table(
    header: Sequence[str], rows: Sequence[Sequence[Cell]], width: int | None
) -> Lines:
    return (BLANK_LINE, *table(header, rows, width)) if rows else ()


def _heading(document: LoadBalancerDocument) -> Iterator[Line]:
    addresses = ", ".join(
        f"{each['ip']} on {each['node'] or 'no node'}" for each in document["addresses"]
    )
    yield line(
        Span(document["name"], Style.BOLD),
        "  ",
        _styled(document["state"]),
        f"  {addresses}  configuration v{document['version']}",
    )
    if nodes := " ".join(each["node"] for each in document["proxies"]):
        seen_by = document["seen_by"]
        view = f" Health and traffic (since the last reload) are from {seen_by}."
        yield line(f"Proxies on {nodes}.{view if seen_by else ''}")
    for each in document["proxies"]:
        if count := each.get("old_workers"):  # Daemons before 0.4.0 omit it.
            workers = count_noun(count, "old worker")
            yield line(f"{each['node']} has {workers} with open connections.")
    if document["state"] == "stopped" or document["holder"] is None:
        yield line(f"Not serving traffic; see: clusterctl explain {_address(document)}")
    for note in proxy_notes(document):
        yield line(Span("⚠ ", Style.WARN), note)


def _address(document: LoadBalancerDocument) -> str:
    if not document["proxies"]:
        return f"{document['name']}-proxy"
    return document["addresses"][0]["resource"]


def _listener_row(listener: ListenerDocument, now_wall: float) -> tuple[Cell, ...]:
    protocol, certificates = listener["protocol"], listener["certificates"]
    if certificates:
        protocol = "https" if protocol == "http" else "tcp+tls"
    routes = f" ({count_noun(listener['routes'], 'route')})" * bool(listener["routes"])
    return (
        listener["name"],
        str(listener["port"]),
        protocol,
        (" ".join(listener["pools"]) + routes).strip(),
        *_traffic_cells(listener["traffic"]),
        ", ".join(certificate_text(each, now_wall) for each in certificates),
    )


def _usable_share(pool: PoolDocument) -> float:
    usable = sum(each["usable"] for each in pool["members"])
    return usable / max(1, len(pool["members"])) if pool["used"] else 1.0


def _pool_row(pool: PoolDocument, document: LoadBalancerDocument) -> tuple[Cell, ...]:
    members = pool["members"]
    usable = sum(each["usable"] for each in members)
    style = Style.PLAIN if usable else Style.BAD
    count = Span(f"{usable} of {len(members)} active", style)
    is_seen = document["seen_by"] is not None
    return (
        pool["name"],
        pool["algorithm"],
        "" if pool["persistence"] == "none" else pool["persistence"],
        count if is_seen else str(len(members)),
        str(_open_sessions(members)) if is_seen else "",
        "" if pool["used"] else "no listener uses it",
    )


def _open_sessions(members: Iterable[PoolServerDocument]) -> int:
    return sum(each["traffic"]["sessions"] for each in members if each["traffic"])


def _member_row(pool: PoolDocument, member: PoolServerDocument) -> tuple[Cell, ...]:
    is_checked = member["health"] in ("up", "down")
    is_writer = pool["algorithm"] == "single" and member["mode"] == "ready"
    notes = [
        member["reason"],
        *(f"{node} sees it {health}" for node, health in member["disagree"].items()),
    ]
    return (
        f"{pool['name']}/{member['name']}",
        "writer" if is_writer else member["mode"],
        _styled(member["health"]),
        format_span(member["since"]) if is_checked else "",
        f"{member['weight']}{' backup' * member['backup']}",
        *_traffic_cells(member["traffic"]),
        "; ".join(each for each in notes if each),
    )


def _traffic_cells(traffic: TrafficDocument | None) -> tuple[str, ...]:
    """Format `_TRAFFIC`; the total is that of requests, or of TCP connections."""
    if traffic is None:
        return ("",) * len(_TRAFFIC)
    return (
        str(traffic["sessions"]),
        str(traffic["requests"] or traffic["total_sessions"]),
        format_size(traffic["bytes_in"]),
        format_size(traffic["bytes_out"]),
        str(traffic["errors"]),
    )


def render_balancers(balancers: Sequence[BalancerDocument], width: int) -> Lines:
    """Render one row per load balancer and node."""
    return table(
        ("BALANCER", "NODE", "SERVERS", "SESSIONS", ""),
        map(_resource_row, balancers),
        width,
    )


def _resource_row(balancer: BalancerDocument) -> tuple[str, str, str, str, str]:
    servers = [each for each in balancer["servers"] if each["name"]]
    up = sum(_is_usable(each) for each in servers)
    sessions = sum(each["sessions"] for each in balancer["servers"] if each["name"])
    count = "" if balancer["trouble"] else f"{up} of {len(servers)} up"
    return (
        balancer["resource"],
        balancer["node"],
        count,
        "" if balancer["trouble"] else str(sessions),
        balancer["trouble"],
    )


def render_servers(balancers: Sequence[BalancerDocument], width: int) -> Lines:
    """Render one row per proxy and server, or several if the nodes disagree."""
    header = ("PROXY", "SERVER", "STATE", "SEEN BY", "SINCE", "SESSIONS", "")
    return table(header, _resource_server_rows(balancers), width)


def _resource_server_rows(
    balancers: Sequence[BalancerDocument],
) -> Iterator[tuple[Cell, ...]]:
    lines: dict[tuple[str, str, str], list[tuple[str, ServerDocument]]] = {}
    for balancer in balancers:
        node, trouble = balancer["node"], balancer["trouble"]
        if trouble:
            yield ("", "", Span("?", Style.WARN), node, "", "", trouble)
        for each in balancer["servers"]:
            key = (each["proxy"], each["name"], each["status"])
            lines.setdefault(key, []).append((node, each))
    for (proxy, name, status), seen in sorted(lines.items(), key=_sort_key):
        documents = [each for _, each in seen]
        is_usable = _is_usable(documents[0])
        yield (
            proxy,
            name,
            Span(status, Style.PLAIN if is_usable else Style.BAD),
            " ".join(node for node, _ in seen),
            _state_duration(documents),
            str(sum(each["sessions"] for each in documents)),
            "" if is_usable else documents[0]["reason"],
        )


def _state_duration(documents: Sequence[ServerDocument]) -> str:
    """Return the time in this state; HAProxy does not report it for frontends."""
    since = min(each["since"] for each in documents)
    return format_span(since) if since else ""


def _sort_key(line: tuple[tuple[str, str, str], object]) -> tuple[str, bool, str]:
    """Sort servers after their backend."""
    proxy, name, _ = line[0]
    return proxy, bool(name), name


def _is_usable(server: ServerDocument) -> bool:
    return server["status"].startswith(_USABLE)
