"""The pages that show the cluster. Each route passes a view to `Viewer.show`."""

import asyncio
import difflib
import time
from collections.abc import Iterable
from functools import partial
from http import HTTPStatus
from typing import Any

from fastapi import APIRouter
from fastapi.responses import RedirectResponse, Response

from clusterd.analysis.status_text import leaf_resources, member_rank, resource_state
from clusterd.state.documents import (
    IncidentDocument,
    ProblemDocument,
    ResourceDocument,
    StatusDocument,
)
from clusterd.state.load_balancers.documents import PoolDocument, PoolServerDocument
from clusterd.views.incidents import incident_concerns, incidents
from clusterd.views.legacy_text import problem_kind
from clusterd.views.protection_text import may_run_twice, without_stopped
from clusterd.web.dashboard import matrix
from clusterd.web.dashboard.graph import build_graph
from clusterd.web.dashboard.listing import PAGE_SIZE
from clusterd.web.dashboard.live import Content, PageContext, Viewer, period, status_bar
from clusterd.web.dashboard.placement import explain_placement, simulate_failure
from clusterd.web.dashboard.templating import url
from clusterd.web.dashboard.traffic import Traffic

router = APIRouter(include_in_schema=False)

TRAFFIC_PERIOD = 2.0
TRAFFIC_TIMEOUT = 3.0
"""Seconds; a proxy that does not respond delays the others' statistics."""
RECENT_INCIDENTS = 5
_CLEANED_UP = (
    "resource-failed",
    "removed-stop-failed",
    "rollout-halted",
    "notification-failed",
)
"""The kinds of problem that get a cleanup button, unless there is no next step."""


@router.get("/")
async def overview_page(viewer: Viewer) -> Response:
    """Show the health, the problems and where each resource runs."""
    return await viewer.show(_overview)


@router.get("/status-bar")
async def status_bar_page(viewer: Viewer) -> Response:
    """Show only the status bar; forms follow its stream."""
    return await viewer.show(status_bar)


@router.get("/nodes")
async def nodes_page(viewer: Viewer) -> Response:
    """List the nodes."""
    return await viewer.show(_nodes)


@router.get("/nodes/{name}")
async def node_page(viewer: Viewer, name: str) -> Response:
    """Show a node, its resources and the effect of its failure."""
    return await viewer.show(partial(_node, name))


@router.get("/resources")
async def resources_page(_: Viewer) -> Response:
    """Lead to the overview, which lists the resources."""
    return RedirectResponse("/", HTTPStatus.SEE_OTHER)


@router.get("/resources/{name}")
async def resource_page(viewer: Viewer, name: str) -> Response:
    """Show a resource, the reasons for its placement and its dependencies."""
    return await viewer.show(partial(_resource, name))


@router.get("/load-balancers")
async def balancers_page(viewer: Viewer) -> Response:
    """List the load balancers."""
    return await viewer.show(_balancers)


@router.get("/load-balancers/{name}")
async def balancer_page(viewer: Viewer, name: str) -> Response:
    """Show a load balancer's traffic and the health of its members."""
    return await viewer.show(partial(_balancer, name))


@router.get("/incidents")
async def incidents_page(viewer: Viewer) -> Response:
    """Show the history, grouped into incidents."""
    return await viewer.show(_incidents)


@router.get("/configuration")
async def configuration_page(viewer: Viewer) -> Response:
    """Show what the active configuration version changed."""
    return await viewer.show(partial(_configuration, None))


@router.get("/configuration/{version}")
async def version_page(viewer: Viewer, version: str) -> Response:
    """Show what a stored configuration version changed."""
    return await viewer.show(partial(_configuration, version))


async def _overview(page: PageContext) -> Content:
    status = page.status
    states = {each["name"]: matrix.node_state(each, status) for each in status["nodes"]}
    variables = {
        "problems": _with_links(status["problems"], status),
        "matrix": matrix.build_matrix(status, page.selection),
        "states": states,
        "node_counts": matrix.count_states(states.values()),
        "resource_counts": matrix.count_states(
            map(resource_state, status["resources"])
        ),
        # A clone serves with some instances, and a group without disabled members.
        "running": sum(
            e["state"] == "started" or (e["state"] == "partial" and e["running"] > 0)
            for e in status["resources"]
        ),
        "risks": [each for each in status.get("protection", ()) if may_run_twice(each)],
        "incidents": _recent(page),
    }
    return Content("overview.html", "Overview", variables)


async def _nodes(page: PageContext) -> Content:
    status = page.status
    states = {each["name"]: matrix.node_state(each, status) for each in status["nodes"]}
    listing = page.selection.apply(
        matrix.nodes_by_attention(status),
        lambda e: (
            f"{e['name']} {states[e['name']]} {e['address']} {e['version']}"
            + (" remote" if e.get("remote") else "")
        ),
    )
    variables = {
        "listing": listing,
        "states": states,
        "node_counts": matrix.count_states(states.values()),
    }
    return Content("nodes.html", "Nodes", variables)


async def _node(name: str, page: PageContext) -> Content:
    status = page.status
    node = next((each for each in status["nodes"] if each["name"] == name), None)
    if node is None:
        return _not_found("node", name)
    can_fail = node["member_state"] == "online" and status["quorum"]["has"]
    degraded = [
        each
        for each in status["problems"]
        if each["kind"] == "resource-degraded" and name in each.get("hosts", ())
    ]
    problems = [
        each
        for each in status["problems"]
        if each["what"] == f"node {name}"
        or name in each.get("nodes", ())
        or each in degraded
    ]
    running = (e for e in leaf_resources(status["resources"]) if name in e["nodes"])
    variables = {
        "node": node,
        "state": matrix.node_state(node, status),
        "problems": [(each, "", "") for each in problems],
        "holds": [each for each in status["holds"] if each["node"] == name],
        "failures": [each for each in status["failures"] if each["node"] == name],
        "listing": page.selection.apply(running, lambda e: f"{e['name']} {e['agent']}"),
        "degraded": {each["what"] for each in degraded},
        "can_fail": can_fail,
        "simulation": await simulate_failure(page, name)
        if can_fail and page.may_operate
        else None,
        "incidents": _recent(page, {name}),
    }
    return Content("node.html", name, variables)


async def _resource(name: str, page: PageContext) -> Content:
    status = page.status
    top = next((e for e in status["resources"] if name in matrix.names_in(e)), None)
    if top is None:
        return _not_found("resource", name)
    members = top["members"] if top["kind"] == "group" else []
    resource = next((each for each in members if each["name"] == name), top)
    names = matrix.names_in(resource)
    placements, relations = await asyncio.gather(
        explain_placement(page, resource["name"], names),
        page.query("relations", status["config"]["version"]),
    )
    related = relations.value["relations"] if relations.value else []
    cells = matrix.Cells(status).of(resource)
    protection = without_stopped(
        each for each in status.get("protection", ()) if each["resource"] in names
    )
    ordinary = ("started", "unpromoted")
    by_attention = sorted(cells.items(), key=lambda e: e[1].state in ordinary)
    problems = _with_links(
        [e for e in status["problems"] if e["what"] in names], status
    )
    variables = {
        "resource": resource,
        "top": top,
        "problems": [(each, "", failed) for each, _, failed in problems],
        "holds": [each for each in status["holds"] if each["resource"] in names],
        "failures": [each for each in status["failures"] if each["resource"] in names],
        "operations": [e for e in status["operations"] if e["resource"] in names],
        "protection": protection,
        "is_at_risk": any(map(may_run_twice, protection)),
        "listing": page.selection.apply(by_attention, lambda e: f"{e[0]} {e[1].state}"),
        "targets": _move_targets(top, status),
        "placements": placements,
        "relations": relations,
        "direct": [e for e in related if top["name"] in (e["primary"], e["dependent"])],
        "graph": build_graph(top["name"], related),
        "tops": {each["name"]: each for each in status["resources"]},
        "incidents": _recent(page, names),
    }
    return Content("resource.html", resource["name"], variables)


def _move_targets(top: ResourceDocument, status: StatusDocument) -> list[str]:
    """Return the nodes to offer for a move; for a clone, those to promote it on."""
    if top["kind"] == "clone":
        spare = (each for each in top["members"] if each["role"] == "unpromoted")
        return [node for each in spare for node in each["nodes"]]
    online = (each for each in status["nodes"] if each["state"] == "online")
    others = [each["name"] for each in online if each["name"] not in top["nodes"]]
    return others if top["nodes"] else []


async def _balancers(page: PageContext) -> Content:
    found = await page.query("lb-list", period(TRAFFIC_PERIOD), TRAFFIC_TIMEOUT)
    listing = page.selection.apply(
        found.value["load_balancers"] if found.value else [],
        lambda e: " ".join(
            (
                e["name"],
                e.get("api_name", ""),
                e["state"],
                *(a["ip"] for a in e["addresses"]),
            )
        ),
    )
    variables = {"found": found, "listing": listing}
    return Content("balancers.html", "Load balancers", variables)


def _member_words(
    names: dict[str, str], pool: PoolDocument, member: PoolServerDocument
) -> str:
    """Return what a filter can find a member by; `names` are the Octavia API's."""
    label = f"{pool['name']}/{member['name']}"
    given = (names.get(each, "") for each in (pool["name"], label))
    return " ".join((label, *given, member["health"], member["mode"]))


async def _balancer(name: str, page: PageContext) -> Content:
    async def fetch(before: Traffic | None) -> Traffic:
        document: Any = await page.caller.call(
            "lb-show", {"balancer": name}, TRAFFIC_TIMEOUT
        )
        return Traffic.after(before, document, time.monotonic())

    stamp = (page.status["index"], period(TRAFFIC_PERIOD))
    found = await page.lookup(("balancer", name), stamp, fetch)
    if found.fault is not None and found.fault.code == "E-UNKNOWN-RES":
        return _not_found("load balancer", name)
    pools = found.value.document["pools"] if found.value else []
    names = found.value.document.get("api_names", {}) if found.value else {}
    members = [(pool, each) for pool in pools for each in pool["members"]]
    if len(members) > PAGE_SIZE:
        members.sort(key=lambda each: member_rank(each[1]))
    variables = {
        "name": name,
        "health_counts": matrix.count_states(each["health"] for _, each in members),
        "found": found,
        "listing": page.selection.apply(members, lambda e: _member_words(names, *e)),
        "holds": [
            e for e in page.status["holds"] if "server" in e and e["resource"] == name
        ],
    }
    return Content("balancer.html", name, variables)


async def _incidents(page: PageContext) -> Content:
    listing = page.selection.apply(
        reversed(incidents(page.events, page.status)),
        lambda e: " ".join(
            f"{x['text']} {x['cause']} {x['author']}" for x in e["entries"]
        ),
    )
    return Content("incidents.html", "Incidents", {"listing": listing})


async def _configuration(wanted: str | None, page: PageContext) -> Content:
    active = page.status["config"]["version"]
    log = await page.query("config-log", active)
    versions = log.value["versions"] if log.value else []
    numbers = [each["version"] for each in versions]
    number = max(numbers, default=0)
    if wanted is not None:
        number = {str(each): each for each in numbers}.get(wanted, 0)
        if log.value and not log.is_outdated and not number:
            return _not_found("configuration version", wanted)
    previous = max((each for each in numbers if each < number), default=None)
    version = next((each for each in versions if each["version"] == number), None)

    async def text_of(stored: int | None) -> list[str]:
        if stored is None:
            return []
        shown: Any = await page.caller.call("config-show", {"version": stored})
        return list(shown["text"].splitlines())

    async def compare_texts(_: object) -> list[str]:
        diff = difflib.unified_diff(
            await text_of(previous), await text_of(number), lineterm=""
        )
        return (await asyncio.to_thread(list, diff))[2:]  # Without the file names.

    changes = lines = None
    if version and previous is not None:
        changes = await page.query(
            "config-diff", version["wall"], version=previous, to_version=number
        )
    if version and page.may_operate:
        key = ("text", previous, number)
        lines = await page.lookup(key, version["wall"], compare_texts)
    variables = {
        "log": log,
        "versions": versions,
        "version": version,
        "previous": previous,
        "changes": changes,
        "lines": lines,
    }
    return Content("configuration.html", "Configuration", variables)


def _not_found(kind: str, name: str) -> Content:
    variables = {"kind": kind, "name": name}
    return Content("not_found.html", "Not found", variables, HTTPStatus.NOT_FOUND)


def _recent(
    page: PageContext, names: Iterable[str] = ()
) -> dict[str, list[IncidentDocument]]:
    """Return the newest `faults` and other `changes`; with `names`, only theirs."""
    wanted = frozenset(names)
    events = [e for e in page.events if not e["kind"].startswith("user-token-")]
    found: dict[str, list[IncidentDocument]] = {"faults": [], "changes": []}
    for each in reversed(incidents(events, page.status)):
        listed = found["faults" if each["severity"] else "changes"]
        is_wanted = not wanted or incident_concerns(each, wanted)
        if is_wanted and len(listed) < RECENT_INCIDENTS:
            listed.append(each)
    return found


def _with_links(
    problems: list[ProblemDocument], status: StatusDocument
) -> list[tuple[ProblemDocument, str, str]]:
    """Add to each problem the page of its subject, and the resource to clean up."""
    if not problems:
        return []
    links = {f"node {e['name']}": ("nodes", e["name"]) for e in status["nodes"]}
    for top in status["resources"]:
        links |= dict.fromkeys(matrix.names_in(top), ("resources", top["name"]))
    failed = {each["resource"] for each in status["failures"]}
    found = []
    for each in problems:
        what, kind = each["what"], problem_kind(each)
        link = url(*links[what]) if what in links else ""
        if "nodes" in each and what not in links:
            link = url("nodes")
        elif kind in ("pool-unavailable", "pool-degraded"):
            link = url("load-balancers", what)
        is_failed = what in failed or (kind in _CLEANED_UP and bool(each["next"]))
        found.append((each, link, what if is_failed else ""))
    return found
