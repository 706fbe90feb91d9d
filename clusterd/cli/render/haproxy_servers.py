"""Render `clusterctl lb` tables for HAProxy resources with a hand-written config."""

from collections.abc import Iterator, Sequence

from clusterd.cli.durations import format_span
from clusterd.cli.layout import Cell, Lines, Span, Style, table
from clusterd.state.documents import BalancerDocument, ServerDocument

_USABLE = ("UP", "OPEN", "no check")


def render_balancers(balancers: Sequence[BalancerDocument], width: int) -> Lines:
    """Render one row per load balancer and node."""
    return table(
        ("BALANCER", "NODE", "SERVERS", "SESSIONS", ""), map(_row, balancers), width
    )


def _row(balancer: BalancerDocument) -> tuple[str, str, str, str, str]:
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
    return table(header, _server_rows(balancers), width)


def _server_rows(balancers: Sequence[BalancerDocument]) -> Iterator[tuple[Cell, ...]]:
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
