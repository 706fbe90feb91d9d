"""Collect what the checks need from a running cluster, and wait until they pass."""

import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import replace

from clusterd.api.client import ApiError
from scripts.lab.storm import checks
from scripts.lab.storm.checks import Expectation
from scripts.lab.storm.schedule import ROLES, Placement
from scripts.lab.storm.sightings import Response, Views
from scripts.lab.storm.site import Site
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
        expected = [
            replace(each, hosts=frozenset()) if each.resource == blocked else each
            for each in expected
        ]
        is_managed = not checks.in_maintenance(state)
        found = extra(state, healthy) + checks.check_files(state, healthy)
        if is_managed:
            found += checks.check_resources(expected, views, site.impaired)
            found = found or _check_services(site, state, expected, views)
        if found or has_faults:
            return found
        found += checks.check_processes(views, is_managed=is_managed)
        for node in NODES:
            status = site.ask(node, "status")
            found += checks.check_nodes(status, state)
            if is_managed and node != REMOTE:
                found += checks.check_status(status, expected, views)
    except ApiError as error:
        return [f"the API fails: {error}"]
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
    found["coordinator"] = {site.read("status")["coordinator"]}
    if lacking := [role for role, nodes in found.items() if not nodes & set(VOTERS)]:
        raise ViolationError(f"between rounds: no node has {', '.join(lacking)}")
    return {role: min(nodes) for role, nodes in found.items()}
