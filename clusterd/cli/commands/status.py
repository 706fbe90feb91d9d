"""`clusterctl status`, and helpers that filter its output by name."""

import fnmatch
import time
from collections.abc import Iterator, Sequence
from dataclasses import replace

import click

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit
from clusterd.cli.click_types import Command, OptionalValueOption
from clusterd.cli.errors import api_error, format_error
from clusterd.cli.layout import Lines, line
from clusterd.cli.options import FORMATS, Duration, complete_names, session_options
from clusterd.cli.render.inventory import GROUPINGS, Grouping
from clusterd.cli.render.status import (
    UNKNOWN,
    StatusLayout,
    nagios_result,
    render_status,
)
from clusterd.cli.session import Session
from clusterd.state.documents import (
    HoldDocument,
    NodeDocument,
    ResourceDocument,
    StatusDocument,
)

_ABOUT_THE_VIEW = ("quorum", "membership", "freshness")
"""The problems that qualify the whole status, so that no filter hides them."""


@click.command(cls=Command)
@click.argument("names", nargs=-1, shell_complete=complete_names)
@click.option(
    "-w", "--watch", "watch_every", type=Duration(), cls=OptionalValueOption, bare="1s",
    help="Refresh every second, or at the given interval (-w5), until Ctrl-C.",
)  # fmt: skip
@click.option(
    "--by", type=click.Choice(GROUPINGS), default="resource",
    help="Layout. resource: one row per resource; group: also list group and clone"
    " members; node: list resources by node.",
)  # fmt: skip
@click.option(
    "--check",
    is_flag=True,
    help="Print one line and exit with 0-3, as a Nagios plugin.",
)
@click.option(
    "--problems",
    is_flag=True,
    help="Show only problems and unfinished planned work; exit 2 if there are any.",
)
@session_options(*FORMATS)
def status(
    session: Session,
    names: tuple[str, ...],
    watch_every: float | None,
    by: Grouping,
    *,
    check: bool,
    problems: bool,
) -> int:
    """Show the status of the cluster, or of the named nodes and resources.

    Use it to see what runs where and what has failed. `cluster health` looks for risks
    that have caused no failure yet; `cluster info` shows the cluster's name and size.

    Remote members are counted by state; name them, or use -o wide, to see each one.

    Examples:
      clusterctl status
      clusterctl status vip 'api-*'        only these; quote patterns
      clusterctl status --by node          resources by node
      clusterctl status -w                 refresh continuously
      clusterctl status -o json            for scripts
      clusterctl status --check            for monitoring: exit 0, 1, 2 or 3
    """
    if check:
        return _check(session)
    layout = StatusLayout(
        calendar=time.localtime,
        width=session.width,
        by=by,
        is_wide=session.output == "wide",
        only_problems=problems,
        counts_remotes=not names and session.output != "wide",
    )
    if watch_every is not None:
        return _watch(session, names, watch_every, layout)
    document = filter_status(session.status(), names)
    _show(session, document, layout)
    # Scripts take 0 as the signal to go on, so a service that is starting gives 2.
    is_starting = any(each["kind"] == "planned" for each in document.get("waits", ()))
    return Exit.NO if problems and (document["problems"] or is_starting) else Exit.DONE


def _show(session: Session, document: StatusDocument, layout: StatusLayout) -> None:
    if session.output == "tsv":
        session.print_tsv(document["resources"])
    elif session.output == "name":
        for node in document["nodes"]:
            session.write(f"node/{node['name']}")
        for resource in document["resources"]:
            session.write(f"resource/{resource['name']}")
    elif session.is_data_output:
        session.print_document(StatusDocument, document)
    else:
        session.print_lines(render_status(document, layout))


def _check(session: Session) -> int:
    try:
        document = session.status()
    except ApiError as error:
        session.write(f"CLUSTER UNKNOWN: {error.fault.text}")
        return UNKNOWN
    text, code = nagios_result(document)
    session.write(text)
    return code


def _watch(
    session: Session, names: tuple[str, ...], seconds: float, layout: StatusLayout
) -> int:
    def render() -> Lines:
        try:
            document = filter_status(session.status(), names)
        except ApiError as error:
            return tuple(line(each) for each in format_error(error.fault).splitlines())
        return render_status(document, replace(layout, width=session.width))

    while not session.is_interactive:  # In a pipe, each refresh follows the last.
        _show(session, filter_status(session.status(), names), layout)
        if not session.has_reader:
            return Exit.DONE
        time.sleep(seconds)
    from clusterd.cli.live_screen import watch  # noqa: PLC0415  # Only for -w.

    watch(render, seconds, is_colored=session.is_colored)
    return Exit.DONE


def filter_status(document: StatusDocument, names: Sequence[str]) -> StatusDocument:
    """Return the status of only the named nodes and resources; patterns are allowed.

    Raises ApiError if a name or pattern matches nothing.
    """
    if not names:
        return document
    for name in names:
        if not any(_matches(each, name) for each in all_names(document)):
            raise _unknown_name_error(name, document)

    def is_selected(name: str) -> bool:
        return any(_matches(name, pattern) for pattern in names)

    nodes = [each for each in document["nodes"] if is_selected(each["name"])]
    resources = [
        each for each in _flatten(document["resources"]) if is_selected(each["name"])
    ]
    kept = {each["name"] for each in (*_flatten(resources), *nodes)}
    kept |= {each.partition(":")[0] for each in kept}  # The primitives of instances.
    if waits := document.get("waits"):
        related = [e for e in waits if "what" not in e or e["what"] in kept]
        document = {**document, "waits": related}
    return {
        **document,
        "nodes": nodes,
        "resources": resources,
        "holds": _related_holds(document, nodes, resources),
        "problems": [
            each
            for each in document["problems"]
            if each["what"].removeprefix("node ") in kept
            or not kept.isdisjoint(
                (
                    *each.get("nodes", ()),
                    *each.get("hosts", ()),
                    *each.get("resources", ()),
                )
            )
            or each["what"] in _ABOUT_THE_VIEW
        ],
        "failures": [f for f in document["failures"] if f["resource"] in kept],
        "operations": [
            o
            for o in document.get("operations", [])
            if {o["resource"], o["node"]} & kept
        ],
    }


def _related_holds(
    document: StatusDocument,
    nodes: Sequence[NodeDocument],
    resources: Sequence[ResourceDocument],
) -> list[HoldDocument]:
    """Return the holds that affect these nodes and resources.

    A resource is also affected by holds on its members, on its group or clone, and on
    a whole node on which it runs.
    """
    members = {each["name"] for each in _flatten(resources)}
    related = {
        each["name"].partition(":")[0]
        for each in _flatten(document["resources"])
        if any(inner["name"] in members for inner in _flatten([each]))
    } | members
    selected = {each["name"] for each in nodes}
    hosts = {node for each in resources for node in each["nodes"]}
    return [
        hold
        for hold in document["holds"]
        if hold["node"] in selected
        or hold["resource"] in related
        or (hold["resource"] is None and hold["node"] in (None, *hosts))
    ]


def _matches(name: str, pattern: str) -> bool:
    """Match a name; an instance such as `web:1` also matches as `web`."""
    variants = (name, name.partition(":")[0])
    return any(fnmatch.fnmatchcase(each, pattern) for each in variants)


def all_names(document: StatusDocument) -> list[str]:
    """Return the names of all nodes and resources, including members."""
    nodes = [each["name"] for each in document["nodes"]]
    return [*nodes, *(each["name"] for each in _flatten(document["resources"]))]


def _flatten(resources: Sequence[ResourceDocument]) -> list[ResourceDocument]:
    found: list[ResourceDocument] = []
    for each in resources:
        found += [each, *_flatten(each["members"])]
    return found


def _unknown_name_error(name: str, document: StatusDocument) -> ApiError:
    from clusterd.api.close_match import closest_match  # noqa: PLC0415  # Only on errors.

    near = closest_match(name, all_names(document))
    tail = f" Did you mean {near}?" if near else ""
    text = f'no node or resource "{name}".{tail}'
    hint = "to list all names: clusterctl status -o name"
    return api_error("E-UNKNOWN", text, hint, Exit.NOT_FOUND)


def find_top_level(status: StatusDocument, name: str) -> ResourceDocument | None:
    """Return the top-level resource that is, or contains, resource `name`."""
    return next((e for e in status["resources"] if name in _contained_names(e)), None)


def _contained_names(document: ResourceDocument) -> Iterator[str]:
    yield document["name"]
    for each in document["members"]:
        yield from (name.partition(":")[0] for name in _contained_names(each))
