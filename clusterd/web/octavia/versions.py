"""OpenStack's version discovery and health check, which need no token."""

from fastapi import APIRouter, Request, Response
from fastapi.routing import APIRoute
from starlette.datastructures import Headers
from starlette.routing import Match
from starlette.types import Scope

from clusterd.web import probes
from clusterd.web.octavia.responses import respond

PREFIXES = ("/v2", "/v2.0")
NEWEST_MINOR = 28
"""The attributes of all versions up to it are understood; a missing feature gets 501.
Clients leave out those of newer versions, such as a listener's `allowed_cidrs`."""


class _DiscoveryRoute(APIRoute):
    """Leaves the path to the dashboard for browsers and for callers with a login."""

    def matches(self, scope: Scope) -> tuple[Match, Scope]:
        headers = Headers(scope=scope)
        accepted = headers.get("accept", "")
        has_login = any(
            e in headers for e in ("cookie", "authorization", "x-auth-token")
        )
        if "application/json" not in accepted and (has_login or "html" in accepted):
            return Match.NONE, {}
        return super().matches(scope)


def _version(request: Request, minor: int) -> dict[str, object]:
    link = {"rel": "self", "href": f"{request.base_url}v2"}
    status = "CURRENT" if minor == NEWEST_MINOR else "SUPPORTED"
    return {"id": f"v2.{minor}", "status": status, "links": [link]}


async def list_versions(request: Request) -> Response:
    """List the API versions."""
    return respond(
        {"versions": [_version(request, e) for e in range(NEWEST_MINOR + 1)]}
    )


async def show_version(request: Request) -> Response:
    """Describe the current version."""
    return respond({"version": _version(request, NEWEST_MINOR)})


router = APIRouter(include_in_schema=False)
router.add_api_route("/", list_versions, route_class_override=_DiscoveryRoute)
router.add_api_route("/healthcheck", probes.healthz)
for _prefix in PREFIXES:
    router.add_api_route(_prefix, show_version)
    router.add_api_route(f"{_prefix}/", show_version)
