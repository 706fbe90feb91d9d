"""The routes for the Octavia provider driver; each calls one `provider-*` method."""

from fastapi import APIRouter, Request, Response

from clusterd.web.auth import Admin, Caller
from clusterd.web.octavia.responses import respond
from clusterd.web.octavia.routes import SECONDS, unwrap
from clusterd.web.octavia.schemas import operation, wrapped

router = APIRouter(prefix="/v2/provider", default_response_class=Response)
_OBJECTS = wrapped("objects", {"type": "object"}, is_list=True)
_PORTS = wrapped("ports", {"type": "object"})
_REPORT = wrapped("loadbalancers", {"type": "object"}, is_list=True)


@router.get("/loadbalancers", openapi_extra=operation("", 200, _REPORT, None))
async def report(caller: Caller) -> Response:
    """Return the statuses and statistics of the load balancers of Octavia."""
    return respond(await caller.call("provider-report", {}, SECONDS))


@router.post("/check", openapi_extra=operation("", 200, {"type": "object"}, _OBJECTS))
async def check(request: Request, caller: Admin) -> Response:
    """Validate new or changed objects."""
    params = {"objects": await unwrap(request, "objects")}
    return respond(await caller.call("provider-check", params, SECONDS))


@router.post("/loadbalancers", openapi_extra=operation("", 200, _REPORT, _OBJECTS))
async def put(request: Request, caller: Admin) -> Response:
    """Create or replace a load balancer."""
    params = {"objects": await unwrap(request, "objects")}
    return respond(await caller.call("provider-put", params, SECONDS))


@router.put("/ports", openapi_extra=operation("", 200, {"type": "object"}, _PORTS))
async def set_ports(request: Request, caller: Admin) -> Response:
    """Suspend or resume members according to their Neutron ports."""
    params = {"ports": await unwrap(request, "ports")}
    return respond(await caller.call("provider-ports", params, SECONDS))


@router.delete(
    "/loadbalancers/{id}", openapi_extra=operation("{id}", 200, _REPORT, None)
)
async def delete(request: Request, caller: Admin) -> Response:
    """Delete a load balancer, if it exists."""
    return respond(await caller.call("provider-delete", request.path_params, SECONDS))
