"""OpenStack's version discovery, which needs no token."""

from fastapi import APIRouter, Request, Response
from fastapi.routing import APIRoute
from starlette.datastructures import Headers
from starlette.routing import Match
from starlette.types import Scope

from clusterd.web.octavia.responses import respond

PREFIXES = ("/v2", "/v2.0")


class _JsonRoute(APIRoute):
    """Matches only requests for JSON, because the dashboard has the same path."""

    def matches(self, scope: Scope) -> tuple[Match, Scope]:
        if "application/json" not in Headers(scope=scope).get("accept", ""):
            return Match.NONE, {}
        return super().matches(scope)


def _version(request: Request) -> dict[str, object]:
    link = {"rel": "self", "href": f"{request.base_url}v2"}
    return {"id": "v2.0", "status": "CURRENT", "links": [link]}


async def list_versions(request: Request) -> Response:
    """List the API versions."""
    return respond({"versions": [_version(request)]})


async def show_version(request: Request) -> Response:
    """Describe version 2."""
    return respond({"version": _version(request)})


router = APIRouter()
router.add_api_route("/", list_versions, route_class_override=_JsonRoute)
for _prefix in PREFIXES:
    router.add_api_route(_prefix, show_version)
    router.add_api_route(f"{_prefix}/", show_version)
