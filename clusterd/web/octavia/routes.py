"""The routes of the Octavia API, generated from a table of its collections."""

import json
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from typing import Any, cast

from fastapi import APIRouter, Request, Response

from clusterd.api.protocol import Json
from clusterd.web.auth import Admin, Caller, Operator, WebCaller
from clusterd.web.errors import WebError
from clusterd.web.octavia.responses import respond
from clusterd.web.octavia.schemas import Schema, object_schema, operation, wrapped

SECONDS = 30.0
"""The time for one request, which may wait for earlier changes."""
_NESTING_MAX = 12
_UNSUPPORTED = (
    *("lbaas/flavors", "lbaas/flavorprofiles", "lbaas/quotas", "octavia/amphorae"),
    *("lbaas/availabilityzones", "lbaas/availabilityzoneprofiles"),
    "lbaas/providers/{id}/flavor_capabilities",
    "lbaas/providers/{id}/availability_zone_capabilities",
)


@dataclass(frozen=True, slots=True)
class Collection:
    """The objects of one `kind`, whose name also wraps a single object in JSON."""

    kind: str
    path: str
    is_writable: bool = True

    @property
    def plural(self) -> str:
        """The key that wraps a list."""
        return self.path.rpartition("/")[2]

    async def list_objects(self, request: Request, caller: Caller) -> Response:
        """GET the collection."""
        page = await self._call(caller, request, "lbaas-list", query=_query(request))
        base = request.url.remove_query_params(["marker", "page_reverse"])
        links = [
            {
                "rel": rel,
                "href": str(base.include_query_params(marker=page[rel], **more)),
            }
            for rel, more in (("next", {}), ("previous", {"page_reverse": "True"}))
            if page[rel]
        ]
        return respond({self.plural: page["items"], f"{self.plural}_links": links})

    async def show(self, request: Request, caller: Caller) -> Response:
        """GET an object."""
        found = await self._call(caller, request, "lbaas-show", query=_query(request))
        return respond({self.kind: found["object"]})

    async def create(self, request: Request, caller: Admin) -> Response:
        """POST an object."""
        _flags(request)
        body = await unwrap(request, self.kind)
        found = await self._call(caller, request, "lbaas-create", body=body)
        return respond({self.kind: found["object"]}, 201)

    async def update(self, request: Request, caller: Admin) -> Response:
        """PUT some attributes of an object."""
        _flags(request)
        body = await unwrap(request, self.kind)
        found = await self._call(caller, request, "lbaas-update", body=body)
        return respond({self.kind: found["object"]})

    async def delete(self, request: Request, caller: Admin) -> Response:
        """DELETE an object."""
        flags = _flags(request, *["cascade"] * (self is LOAD_BALANCERS))
        await self._call(caller, request, "lbaas-delete", **flags)
        return respond(None, 204)

    async def status(self, request: Request, caller: Caller) -> Response:
        """GET the status tree of an object."""
        _flags(request)
        found = await self._call(caller, request, "lbaas-status")
        return respond({"statuses": {self.kind: found["object"]}})

    async def stats(self, request: Request, caller: Caller) -> Response:
        """GET the traffic counters of an object."""
        _flags(request)
        found = await self._call(caller, request, "lbaas-stats")
        return respond({"stats": found["object"]})

    async def _call(
        self, caller: WebCaller, request: Request, method: str, **args: Json
    ) -> dict[str, Any]:
        params = {"kind": self.kind, **request.path_params, **args}
        return cast("dict[str, Any]", await caller.call(method, params, SECONDS))


LOAD_BALANCERS = Collection("loadbalancer", "/lbaas/loadbalancers")
LISTENERS = Collection("listener", "/lbaas/listeners")
COLLECTIONS = (
    LOAD_BALANCERS,
    LISTENERS,
    Collection("pool", "/lbaas/pools"),
    Collection("member", "/lbaas/pools/{parent}/members"),
    Collection("healthmonitor", "/lbaas/healthmonitors"),
    Collection("l7policy", "/lbaas/l7policies"),
    Collection("rule", "/lbaas/l7policies/{parent}/rules"),
    Collection("provider", "/lbaas/providers", is_writable=False),
    Collection("subnet", "/subnets", is_writable=False),
    Collection("network", "/networks", is_writable=False),
    Collection("port", "/ports", is_writable=False),
)


async def set_members(request: Request, caller: Admin) -> Response:
    """Replace the members of a pool, or with `additive_only` add and update some."""
    params = {**request.path_params, **_flags(request, "additive_only")}
    params["members"] = await unwrap(request, "members")
    await caller.call("lbaas-set-members", params, SECONDS)
    return respond(None, 202)


async def fail_over(request: Request, caller: Operator) -> Response:
    """Move the address of a load balancer to another node."""
    _flags(request)
    await caller.call("lbaas-failover", request.path_params, SECONDS)
    return respond(None, 202)


async def list_floating_ips(_: Caller) -> Response:
    """List no floating IPs; clients look for one of each load balancer."""
    return respond({"floatingips": []})


async def refuse(request: Request, _: Caller) -> Response:
    """Answer for a collection that clusterd lacks."""
    path = request.url.path.removesuffix(f"/{request.path_params.get('rest', '')}")
    name = path.rpartition("/")[2]
    raise WebError(501, "E-UNSUPPORTED", f"{name} are not supported")


async def refuse_change(request: Request, caller: Admin) -> Response:
    """Answer for a change in a collection that clusterd lacks."""
    return await refuse(request, caller)


def _query(request: Request) -> Json:
    return [f"{name}={value}" for name, value in request.query_params.multi_items()]


def _flags(request: Request, *allowed: str) -> dict[str, Json]:
    """Return these boolean query parameters, and refuse all others."""
    found: dict[str, Json] = {}
    for name, value in request.query_params.multi_items():
        if name not in allowed:
            raise WebError(400, "E-USAGE", f"unknown query parameter {name[:60]!r}")
        if value.lower() not in ("true", "false"):
            raise WebError(400, "E-USAGE", f"`{name}` must be true or false")
        found[name] = value.lower() == "true"
    return found


async def unwrap(request: Request, key: str) -> Json:
    """Return the value of the body's only key. Raises WebError."""
    try:
        body = json.loads(await request.body())
        json.dumps(body, allow_nan=False)
    except (ValueError, RecursionError):
        body = None
    if not isinstance(body, dict) or body.keys() != {key} or not _is_shallow(body):
        text = f"the body must be a JSON object with the single key `{key}`"
        raise WebError(400, "E-USAGE", text)
    return cast("Json", body[key])


def _is_shallow(value: object, levels: int = _NESTING_MAX) -> bool:
    parts = list(value.values()) if isinstance(value, dict) else value
    if not isinstance(parts, list):
        return True
    return levels > 0 and all(_is_shallow(each, levels - 1) for each in parts)


def _build_router() -> APIRouter:
    router = APIRouter()
    hide = partial(router.add_api_route, include_in_schema=False)

    def add(
        line: str,
        handler: Callable[..., Awaitable[Response]],
        status: int = 200,
        result: Schema | None = None,
        body: Schema | None = None,
    ) -> None:
        method, path = line.split()
        router.add_api_route(
            path,
            handler,
            methods=[method],
            status_code=status,
            response_class=Response,
            openapi_extra=operation(path, status, result, body),
        )
        if not path.endswith("}"):  # Octavia's framework accepts these spellings.
            for each in (f"{path}.json", f"{path}/"):
                hide(each, handler, methods=[method])

    for each in COLLECTIONS:
        one, kind = f"{each.path}/{{id}}", each.kind
        shown = wrapped(kind, object_schema(kind))
        listed = wrapped(each.plural, object_schema(kind), is_list=True)
        add(f"GET {each.path}", each.list_objects, 200, listed)
        add(f"GET {one}", each.show, 200, shown)
        if each.is_writable:
            new, changed = (
                wrapped(kind, object_schema(kind, e)) for e in ("POST", "PUT")
            )
            add(f"POST {each.path}", each.create, 201, shown, new)
            add(f"PUT {one}", each.update, 200, shown, changed)
            add(f"DELETE {one}", each.delete, 204)
    members = wrapped("members", object_schema("member", "POST"), is_list=True)
    statuses, stats = (
        wrapped(key, {"type": "object"}) for key in ("statuses", "stats")
    )
    add("PUT /lbaas/pools/{id}/members", set_members, 202, None, members)
    add("PUT /lbaas/loadbalancers/{id}/failover", fail_over, 202)
    add("GET /lbaas/loadbalancers/{id}/status", LOAD_BALANCERS.status, 200, statuses)
    add("GET /lbaas/loadbalancers/{id}/statuses", LOAD_BALANCERS.status, 200, statuses)
    add("GET /lbaas/loadbalancers/{id}/stats", LOAD_BALANCERS.stats, 200, stats)
    add("GET /lbaas/listeners/{id}/stats", LISTENERS.stats, 200, stats)
    add(
        "GET /floatingips",
        list_floating_ips,
        200,
        wrapped("floatingips", {}, is_list=True),
    )
    for path in _UNSUPPORTED:
        for each_path in (f"/{path}", f"/{path}/{{rest:path}}"):
            hide(each_path, refuse)
            hide(each_path, refuse_change, methods=["POST", "PUT", "DELETE"])
    return router


router = _build_router()
