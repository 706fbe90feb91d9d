"""Every route, with no token, an invalid one, and each role and scope."""

import re

import pytest
from fastapi.routing import iter_route_contexts

from clusterd.model.user import Role, TokenKind, TokenScope
from tests.fakes.backend import FakeBackend
from tests.fakes.web_site import serve_site

PUBLIC = (
    r"GET /(healthz|healthcheck|readyz|api/v1/openapi.json)",
    r"(GET|POST) /login",
    r"GET /v2(\.0)?/?",
    r"GET /static/.*",
)
"""The routes that need no token."""
ROLES = {
    r"GET /api/v1/explain": Role.OPERATE,
    r"PUT /v2.*/failover.*": Role.OPERATE,
    r"(POST|PUT|DELETE) /v2.*": Role.ADMIN,
    r"GET /actions/.*": Role.OPERATE,
    r"POST /logout": Role.READ,
}
"""The first match counts. Other routes need `read` for GET, or else `operate`."""
LOAD_BALANCERS = (r"\w+ /v2(\.0)?(/.*)?", r"POST /logout")
"""The routes that may accept a token for load balancers only."""


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    with serve_site(backend, tmp_path_factory.mktemp("web")) as served:
        yield served


def _matches(patterns, route):
    return any(re.fullmatch(each, route) for each in patterns)


def _protected_routes(site):
    routes = [
        f"{method} {each.path}"
        for each in iter_route_contexts(site.app.routes)
        for method in sorted(each.methods or ["GET"])
        # Octavia's version discovery is public; it shares `GET /` with the dashboard.
        if method != "HEAD" and each.name != "list_versions"
    ]
    protected = [each for each in routes if not _matches(PUBLIC, each)]
    assert protected
    return protected


def _needed_role(route):
    default = Role.READ if route.startswith("GET") else Role.OPERATE
    return next((r for p, r in ROLES.items() if re.fullmatch(p, route)), default)


def _outcomes(site, client):
    """Call each protected route; a redirect to the login page counts as 401."""
    outcomes = {}
    for route in _protected_routes(site):
        method, path = route.split()
        url, headers = re.sub(r"\{.*?\}", "vip", path), {"Accept": "text/html"}
        with client.stream(method, url, headers=headers) as response:
            is_login = response.headers.get("location", "").startswith("/login")
            is_refused = is_login and route != "POST /logout"
            outcomes[route] = 401 if is_refused else response.status_code
            if route == "POST /logout" and "set-cookie" not in response.headers:
                outcomes[route] = 401 if is_login else response.status_code
    return outcomes


@pytest.mark.parametrize("case", ["none", "unknown", "expired", "login code"])
@pytest.mark.variation_except_first
def test_every_route_refuses_a_request_without_a_valid_token(site, case):
    client = site.client(None)
    if case != "none":
        client.headers["X-Auth-Token"] = {
            "unknown": "0" * 64,
            "expired": site.token(valid_for=-1),
            "login code": site.token(kind=TokenKind.LOGIN),
        }[case]
    index = site.backend.state().index

    outcomes = _outcomes(site, client)

    assert outcomes == dict.fromkeys(outcomes, 401)
    assert site.backend.state().index == index


@pytest.mark.parametrize("role", list(Role))
def test_every_route_refuses_exactly_the_lower_roles(site, role):
    outcomes = _outcomes(site, site.client(role))

    refused = {route for route, status in outcomes.items() if status == 403}
    assert refused == {e for e in outcomes if not role.includes(_needed_role(e))}
    assert not {401, 500} & {*outcomes.values()}


def test_load_balancer_token_gets_nothing_from_other_routes(site):
    outcomes = _outcomes(site, site.client(scope=TokenScope.LOAD_BALANCERS))

    accepted = [route for route, status in outcomes.items() if status < 400]
    assert [each for each in accepted if not _matches(LOAD_BALANCERS, each)] == []


@pytest.mark.parametrize(
    "headers",
    [
        {"X-CSRF-Token": ""},
        {"X-CSRF-Token": "0" * 64},
        {"Origin": ""},
        {"Origin": "http://127.0.0.1:1"},
    ],
)
@pytest.mark.variation_except_first
def test_every_change_by_cookie_needs_the_csrf_token_and_origin(site, headers):
    browser = site.browser()
    browser.headers.update(headers)

    outcomes = _outcomes(site, browser)

    changes = {r: status for r, status in outcomes.items() if not r.startswith("GET")}
    assert changes == dict.fromkeys(changes, 403)
