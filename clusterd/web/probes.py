"""Liveness and readiness probes, which need no token."""

from fastapi import APIRouter, Request

from clusterd.web.errors import WebError
from clusterd.web.services import services_of

router = APIRouter(tags=["probes"])


@router.get("/healthz")
async def healthz() -> dict[str, bool]:
    """Succeed while the web process runs."""
    return {"ok": True}


@router.get("/readyz", responses={503: {"description": "Not ready."}})
async def readyz(request: Request) -> dict[str, bool]:
    """Succeed while the daemon responds and its node is in a cluster with quorum."""
    feed = services_of(request).feed
    await feed.refresh()
    if feed.error is not None and feed.error.code == "E-NO-CLUSTER":
        raise WebError(503, "E-NO-CLUSTER", feed.error.text)
    if feed.status is None or not feed.is_responding:
        raise WebError(503, "E-UNREACHABLE", "the daemon does not respond")
    if not feed.status["quorum"]["has"]:
        raise WebError(503, "E-NO-QUORUM", "this node has no quorum")
    return {"ok": True}
