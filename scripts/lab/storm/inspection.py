"""Collect what the checks need from a running cluster, and wait until they pass."""

import contextlib
import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import replace

from clusterd.api.client import ApiError
from scripts.lab.storm import checks, postgres, verdicts
from scripts.lab.storm.checks import Expectation
from scripts.lab.storm.schedule import ROLES, Placement
from scripts.lab.storm.sightings import Response, Views
from scripts.lab.storm.site import DASHBOARD_NODE, Site
from scripts.lab.storm.workload import APP_PORT, NODES, REMOTE, VOTERS, Tree

POLL_SECONDS = 0.25
Check = Callable[[Tree, Views], list[str]]


class ViolationError(Exception):
    """The cluster broke an invariant; the arguments describe how."""


def inspect(
    site: Site,
    extra: Check,
    absent: Collection[str] = (),
    *,
    has_faults: bool = False,
    blocked: str | None = None,
) -> list[str]:
    """Return everything that is wrong now, according to the checks and to `extra`.

    With `has_faults`, only the work of the healthy nodes is checked. What runs on
    the `absent` nodes does not count. No healthy node may run `blocked`.
    """
    try:
        state = site.committed()
        views = {h: v for h, v in site.observer.view().items() if h not in absent}
        healthy = {h: v for h, v in views.items() if h not in site.impaired}
        expected = checks.expectations(state)
        down = {blocked, _address_without_primary(site, state)}
        expected = [
            replace(each, hosts=frozenset()) if each.resource in down else each
            for each in expected
        ]
        is_managed = not checks.in_maintenance(state)
        found = extra(state, healthy) + checks.check_files(state, healthy)
        if is_managed:
            found += checks.check_resources(expected, views, site.impaired)
            found = found or _check_services(site, state, expected, views)
            found += _check_postgres(site, state, absent)
            _watch_outage(site, found, healthy)
        if found or has_faults:
            return found
        found += checks.check_processes(views, is_managed=is_managed)
        for node in site.hosts:
            status = site.ask(node, "status")
            found += checks.check_nodes(status, state)
            if is_managed and node != REMOTE:
                found += checks.check_status(status, expected, views)
                found += checks.check_secret_notice(status, views)
            if is_managed and status["health"] == "FAILED":
                found.append(f"false alarm: status on {node} says FAILED")
    except ApiError as error:
        return [f"the API fails: {error}"]
    return found


def _address_without_primary(site: Site, state: Tree) -> str | None:
    """Return PostgreSQL's address resource if its promotion rightly waits.

    One replica alone may lack commits that only the other has acknowledged.
    """
    available = checks.allowed_hosts(state, postgres.CLONE) - site.impaired
    if site.postgres is None or len(available) > 1:
        return None
    return "pg-ip" if postgres.is_promotion_waiting(site.read("status")) else None


def _watch_outage(site: Site, found: list[str], healthy: Views) -> None:
    """Raise ViolationError if a service has been down for long while a node says OK."""
    down = [e for e in found if e.startswith("not served") or e.endswith("on no host")]
    if down and not site.outage.is_due:
        return
    healths: dict[str, str] = {}
    for node in sorted(healthy.keys() & set(VOTERS)) if down else ():
        with contextlib.suppress(ApiError):
            healths |= read_verdicts(site, node)
    if unreported := site.outage.check(down, healths):
        raise ViolationError(*unreported)


def _check_postgres(site: Site, state: Tree, absent: Collection[str]) -> list[str]:
    """Check the roles and the rows."""
    if (database := site.postgres) is None:
        return []
    allowed = checks.allowed_hosts(state, postgres.CLONE)
    needed = 1 if database.writes_alone else 2
    if len(allowed - site.impaired) < needed or _address_without_primary(site, state):
        return []
    found = postgres.check_roles(database.roles(absent), allowed, site.impaired)
    if (lost := database.lost_rows()) is None:
        return [*found, "not served: PostgreSQL refuses queries"]
    if lost:
        raise ViolationError(f"{lost} acknowledged rows are lost")
    return found if database.is_served else [*found, "not served: no row is written"]


def check_verdicts(site: Site, node: str) -> list[str]:
    """Check that every interface of a node says OK about a cluster that is whole."""
    found: list[str] = []
    try:
        for each in dict.fromkeys((node, DASHBOARD_NODE)):
            healths = read_verdicts(site, each)
            found += verdicts.check_whole(healths, site.ask(each, "status"))
    except ApiError as error:
        return [f"the API fails: {error}"]
    return found


def read_verdicts(site: Site, node: str) -> dict[str, str]:
    """Return the health according to each interface of a node. Raises ApiError."""
    with site.start_command(node, "status --check", "") as check:
        health, metrics = site.ask(node, "health"), site.ask(node, "metrics")
        status = site.ask(node, "status")
        check.communicate()
    found = verdicts.of_documents(status, check.returncode, health, metrics["text"])
    found = {f"{interface} on {node}": each for interface, each in found.items()}
    if node == DASHBOARD_NODE:
        found["the dashboard"] = verdicts.of_page(site.dashboard())
    return found


def _check_services(
    site: Site, state: Tree, expected: Sequence[Expectation], views: Views
) -> list[str]:
    """Send requests to the address of the group and through the load balancer."""
    running = {each.resource: each for each in expected if each.hosts}
    values = {name: each.activity.split()[-1] for name, each in running.items()}
    found = []
    if "app" in running:
        (host,) = checks.location(expected, views, "office")
        response = site.observer.request(values["vip"], APP_PORT)
        wanted = [Response(host, values["app"])]
        found += checks.check_responses("office", [response], wanted, site.impaired)
    if "web" in running and "page" in running:
        listener = state["config"]["load-balancers"]["web"]["listeners"]["http"]
        header = listener["haproxy"]["frontend"][0].split()[-1]
        wanted = [
            Response(host, values["page"], header)
            for host in sorted(running["page"].hosts)
            if f"drain web {host}" not in state["holds"]
        ]
        responses: list[Response | None] = []
        while len(responses) < 2 * len(NODES) and None not in responses:
            responses.append(site.observer.request(values["web"], listener["port"]))
        found += checks.check_responses("web", responses, wanted, site.impaired)
    return found


def await_clean(
    site: Site,
    when: str,
    problems: Callable[[], list[str]],
    *,
    timeout: float,
    hold: float = 0.0,
) -> None:
    """Wait until there have been no `problems` for `hold` seconds.

    Raises ViolationError after `timeout`, or as soon as something has run twice.
    """
    deadline = time.monotonic() + timeout
    clean_since = None
    while True:
        now, found = time.monotonic(), problems()
        if duplicates := site.observer.duplicates():
            raise ViolationError(*duplicates)
        if found and now > deadline:
            raise ViolationError(*(f"{when}: {each}" for each in found))
        clean_since = None if found else clean_since or now
        if clean_since is not None and now - clean_since >= hold:
            return
        time.sleep(POLL_SECONDS)


def current_placement(site: Site) -> Placement:
    """Return the node of each role, in a cluster that passes the checks."""
    expected, views = checks.expectations(site.committed()), site.observer.view()
    found = {role: checks.location(expected, views, role) for role in ROLES}
    if site.postgres:
        found["pg"] = checks.location(expected, views, "pg-ip")
    found["coordinator"] = {site.read("status")["coordinator"]}
    if lacking := [role for role, nodes in found.items() if not nodes & set(VOTERS)]:
        raise ViolationError(f"between rounds: no node has {', '.join(lacking)}")
    return {role: min(nodes) for role, nodes in found.items()}
