"""The REST API for the cluster, under /api/v1.

A method's path, role, arguments, result and description come from its declaration in
the API registry. This module adds tighter limits for the arguments.
"""

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Annotated, Any, Literal, TypedDict

from fastapi import APIRouter, Body, Depends, Header, Query, Request, Response
from fastapi.responses import StreamingResponse
from pydantic import BaseModel, ConfigDict, Field, create_model

from clusterd.analysis.explanation import ExplanationDocument, explanation_document
from clusterd.analysis.simulation import SimulationDocument
from clusterd.api.arguments import MESSAGE_MAX, AnyText, Nodes
from clusterd.api.authorization import PARAMETER_ROLE
from clusterd.api.client import ApiError
from clusterd.api.handlers import METHODS
from clusterd.api.protocol import Json
from clusterd.api.registry import Method
from clusterd.model.names import NodeName
from clusterd.model.user import Role
from clusterd.policy.events import Event, NodeChange, NodeEvent, QuorumEvent
from clusterd.state.documents import HistoryDocument
from clusterd.web import analysis
from clusterd.web.auth import Caller, Feed, WebCaller, with_role
from clusterd.web.errors import WebError
from clusterd.web.feed import StatusFeed
from clusterd.web.openapi import documented_responses


async def _refuse_query_of_post(request: Request) -> None:
    """FastAPI would ignore it, so `?dry_run=true` would make the change."""
    if request.method == "POST" and request.query_params:
        text = "a POST request takes no query parameters; nothing was done"
        raise WebError(400, "E-USAGE", text, "put the arguments into the JSON body")


router = APIRouter(
    prefix="/api/v1", tags=["cluster"], dependencies=[Depends(_refuse_query_of_post)]
)

KEEPALIVE_SECONDS = 15.0
NODES_MAX = 1000

_Name = Annotated[str, Field(min_length=1, max_length=255)]
_Names = Annotated[list[_Name], Field(max_length=NODES_MAX)]
_Wall = Annotated[float, Field(ge=0, le=2**35, description="A Unix timestamp.")]
_Index = Annotated[int, Field(ge=0, le=2**53, description="A Raft log index.")]
_BY_TYPE: dict[object, Any] = {
    **dict.fromkeys((str, AnyText, NodeName), _Name),
    Nodes: _Names,
    int: _Index,
    float: _Wall,
    bool: bool,
}
_BY_NAME: dict[str, Any] = {
    "override": list[Literal["last-home"]],
    "message": Annotated[str, Field(max_length=MESSAGE_MAX, description="The reason.")],
    "dry_run": Annotated[bool, Field(description="Only return what would happen.")],
    "preview": Annotated[bool, Field(description="Also return the actions as `plan`.")],
    "request_id": Annotated[_Name, Field(description="An idempotency key.")],
}


class EventsDocument(TypedDict):
    """History entries, oldest first; pass `index` as `since_index` to continue."""

    index: int
    events: list[HistoryDocument]


def _add_route(method: Method) -> None:
    """Serve a method by GET if role `read` may call it, and otherwise by POST."""
    is_read = method.role is Role.READ

    async def call(caller: WebCaller, arguments: BaseModel) -> Response:
        events: list[Json] = []
        params = arguments.model_dump(exclude_none=True)
        result = await caller.call(method.name, params, on_event=events.append)
        if method.is_streaming and isinstance(result, dict):
            result["events"] = events
        return _json_response(result)

    # FastAPI reads the dependencies and the request's model from the annotations.
    model = _arguments_model(method, is_json=not is_read)
    call.__annotations__["caller"] = Annotated[
        WebCaller, Depends(with_role(method.role))
    ]
    call.__annotations__["arguments"] = Annotated[model, Query() if is_read else Body()]
    summary, _, details = method.description.partition("\n")
    if method.endless_flag:
        details = f"To follow them, use `/api/v1/{method.name}/stream`."
    result_type = EventsDocument if method.is_streaming else method.result
    router.add_api_route(
        f"/{method.name}",
        call,
        methods=["GET" if is_read else "POST"],
        operation_id=method.name,
        summary=summary,
        description=f"Requires role `{method.role.value}`. {details.strip()}".strip(),
        responses=documented_responses(result_type),
    )


def _arguments_model(method: Method, *, is_json: bool) -> type[BaseModel]:
    """Return the model of the arguments; only a query string's text is converted."""
    fields: dict[str, Any] = {}
    for name, each in method.arguments.items():
        if name != method.endless_flag:
            hint = _BY_NAME.get(name) or _BY_TYPE[each.hint]
            fields[name] = (hint, ... if each.is_required else None)
    config = ConfigDict(extra="forbid", strict=is_json, allow_inf_nan=False)
    return create_model(f"{method.name.title()}Request", __config__=config, **fields)


for _name in ("status", "events", "move", "standby", "online", "cleanup"):
    _add_route(METHODS[_name])

_Analyst = Annotated[WebCaller, Depends(with_role(PARAMETER_ROLE))]


class ExplainRequest(BaseModel, extra="forbid"):
    """The arguments of `explain`."""

    resource: _Name
    why_not: _Name | None = Field(None, description="List the checks on this node.")


class SimulateRequest(BaseModel, extra="forbid", strict=True):
    """The events to simulate, as in `clusterctl simulate`."""

    node_up: _Names = Field([], description="Nodes that come online.")
    node_down: _Names = Field([], description="Nodes that are known to be off.")
    node_fail: _Names = Field([], description="Nodes that fail unexpectedly.")
    node_drain: _Names = Field([], description="Nodes that are put in standby.")
    quorum: bool | None = Field(None, description="Gain or lose quorum.")


@router.get(
    "/explain",
    operation_id="explain",
    responses=documented_responses(ExplanationDocument),
)
async def explain(
    caller: _Analyst, arguments: Annotated[ExplainRequest, Query()]
) -> Response:
    """Explain why a resource runs where it does. Requires role `operate`."""
    report = await analysis.explain(caller, arguments.resource, arguments.why_not)
    return _json_response(explanation_document(report))


@router.post(
    "/simulate",
    operation_id="simulate",
    responses=documented_responses(SimulationDocument),
)
async def simulate(caller: _Analyst, arguments: SimulateRequest) -> Response:
    """Return what the cluster would do; nothing changes. Requires role `operate`."""
    quorum = arguments.quorum
    events: list[Event] = [] if quorum is None else [QuorumEvent(quorate=quorum)]
    for change in NodeChange:
        nodes = dict.fromkeys(getattr(arguments, f"node_{change.value}"))
        events += [NodeEvent(change=change, node=each) for each in nodes]
    return _json_response(await analysis.simulate(caller, events))


@router.get(
    "/events/stream",
    operation_id="follow-events",
    response_class=StreamingResponse,
    responses=documented_responses(None),
)
async def follow_events(
    caller: Caller, feed: Feed, last_event_id: Annotated[_Index, Header()] = 0
) -> Response:
    """Send the history after `Last-Event-ID`, then new entries, as server-sent events.

    The stream ends when the token is revoked or expires. Requires role `read`.
    """
    stream = _event_stream(caller, feed, last_event_id)
    return StreamingResponse(stream, media_type="text/event-stream")


async def _event_stream(
    caller: WebCaller, feed: StatusFeed, since: int
) -> AsyncIterator[str]:
    loop, sent = asyncio.get_running_loop(), 0.0
    with suppress(ApiError):
        while not feed.is_closed:
            await caller.verify()
            version = feed.version
            new = [each for each in feed.events if each["index"] > since]
            if new or loop.time() - sent > KEEPALIVE_SECONDS:
                sent, since = loop.time(), new[-1]["index"] if new else since
                lines = (f"id: {e['index']}\ndata: {json.dumps(e)}\n\n" for e in new)
                yield "".join(lines) or ": keep-alive\n\n"
            await feed.changed(version)


def _json_response(document: object) -> Response:
    # ASCII escapes can carry the lone surrogates of agent output; UTF-8 cannot.
    return Response(json.dumps(document), media_type="application/json")
