"""The Octavia v2 API for load balancers.

It only translates HTTP to the `lbaas-*` methods; `api/lbaas` has the object model.
"""

from fastapi import APIRouter

from clusterd.web.octavia import provider, routes, versions
from clusterd.web.octavia.responses import render_error

__all__ = ["render_error", "router"]

router = APIRouter(tags=["Octavia"])
router.include_router(versions.router)
router.include_router(provider.router)
for _prefix in versions.PREFIXES:
    router.include_router(
        routes.router, prefix=_prefix, include_in_schema=_prefix == "/v2"
    )
