"""Serve a page as HTML, or as server-sent events that keep it up to date.

The live part of a page depends only on its URL and the viewer's role. It is rendered
once per version of the feed, and sent only if it differs from what the viewer has.
"""

import asyncio
import json
import time
from collections import OrderedDict
from collections.abc import AsyncIterator, Awaitable, Callable, Hashable
from contextlib import suppress
from dataclasses import dataclass
from http import HTTPStatus
from typing import Annotated, Any, TypeVar

from fastapi import Depends, Request
from fastapi.responses import HTMLResponse, Response, StreamingResponse
from markupsafe import Markup

from clusterd.api.client import ApiError
from clusterd.api.protocol import Json
from clusterd.model.user import Role
from clusterd.state.documents import HistoryDocument, StatusDocument
from clusterd.web.auth import CALL_SECONDS, Caller, Feed
from clusterd.web.dashboard.action_table import ACTIONS, allowed_actions
from clusterd.web.dashboard.listing import Selection
from clusterd.web.dashboard.lookups import Lookups, Result
from clusterd.web.dashboard.templating import render
from clusterd.web.errors import http_status

T = TypeVar("T")

TICK = 1.0
"""The longest silence on a stream, in seconds; the script warns after three."""
LOOKUP_WAIT = 2.0
"""Seconds for which loading a page waits for a lookup. A stream does not wait."""
RENDERINGS_MAX = 128


@dataclass(frozen=True, slots=True)
class Content:
    """What a view returns: a template and its variables."""

    template: str
    title: str
    variables: dict[str, Any]
    status_code: int = HTTPStatus.OK


@dataclass(frozen=True, slots=True, kw_only=True)
class PageContext:
    """What a view may depend on."""

    status: StatusDocument
    events: list[HistoryDocument]
    selection: Selection
    may_operate: bool
    caller: Caller
    """One of the viewers with this role; only for API calls."""
    lookups: Lookups
    wait: float

    async def lookup(
        self, key: Hashable, stamp: Hashable, fetch: Callable[[T | None], Awaitable[T]]
    ) -> Result[T]:
        """Return a result that is shared with the viewers of the same role."""
        shared = (self.caller.role, key)
        return await self.lookups.get(shared, stamp, fetch, wait=self.wait)

    async def query(
        self,
        method: str,
        stamp: Hashable,
        seconds: float = CALL_SECONDS,
        **params: Json,
    ) -> Result[Any]:
        """Return the shared result of an API method, called once per `stamp`."""
        key = (method, *params.items())
        return await self.lookup(
            key, stamp, lambda _: self.caller.call(method, params, seconds)
        )


View = Callable[[PageContext], Awaitable[Content]]


@dataclass(frozen=True, slots=True)
class _Rendering:
    html: Markup
    title: str
    status_code: int
    event: str


class _Shared:
    """The caches of one application."""

    def __init__(self) -> None:
        self.lookups = Lookups()
        self.renderings: OrderedDict[Hashable, asyncio.Task[_Rendering]] = OrderedDict()
        self.version: Hashable = None


class PageViewer:
    """An authenticated request for a page."""

    def __init__(self, request: Request, caller: Caller, feed: Feed) -> None:
        self.request, self.caller, self.feed = request, caller, feed
        self._selection = Selection.parse(request.query_params)
        if not hasattr(request.app.state, "dashboard"):
            request.app.state.dashboard = _Shared()
        self._shared: _Shared = request.app.state.dashboard

    async def show(self, view: View) -> Response:
        """Return the page, or its event stream if the request accepts one."""
        if "text/event-stream" in self.request.headers.get("accept", ""):
            return StreamingResponse(
                self._stream(view),
                media_type="text/event-stream",
                headers={"X-Accel-Buffering": "no"},
            )
        found = await self._rendering(view, LOOKUP_WAIT)
        return self._document(found, found.title, found.status_code)

    async def show_form(self, content: Content) -> Response:
        """Return a page that does not change, below the live status bar."""
        form = render(
            content.template,
            caller=self.caller,
            title=content.title,
            **content.variables,
        )
        found = await self._rendering(status_bar, 0.0, "/status-bar")
        return self._document(found, content.title, content.status_code, form)

    def _document(
        self, found: _Rendering, title: str, status_code: int, form: str = ""
    ) -> Response:
        status = self.feed.status
        html = render(
            "shell.html",
            live=found.html,
            form=form,
            title=title,
            caller=self.caller,
            path=self.request.url.path,
            query=self.request.query_params,
            done=ACTIONS.get(self.request.query_params.get("done", "")),
            now=status["now_wall"] + self.feed.age if status else 0,
        )
        return HTMLResponse(html, status_code)

    async def _stream(self, view: View) -> AsyncIterator[str]:
        feed, sent = self.feed, ""
        while not feed.is_closed:
            version = feed.version
            if not await self._is_signed_in():
                yield "event: expired\ndata: {}\n\n"
                return
            found = await self._rendering(view, 0.0)
            if found.event != sent:
                yield (sent := found.event)
            now = feed.status["now_wall"] + feed.age if feed.status else 0
            yield f"event: tick\ndata: {now}\n\n"
            with suppress(TimeoutError):
                async with asyncio.timeout(TICK):
                    await feed.changed(version)

    async def _is_signed_in(self) -> bool:
        """Recheck the token. While the daemon does not respond, the stream goes on."""
        try:
            async with asyncio.timeout(TICK):
                await self.caller.verify()
        except ApiError as error:
            return http_status(error.fault) >= HTTPStatus.INTERNAL_SERVER_ERROR
        except TimeoutError:
            pass
        return True

    async def _rendering(self, view: View, wait: float, path: str = "") -> _Rendering:
        shared, feed = self._shared, self.feed
        version = (feed.version, feed.is_responding)
        if version != shared.version:
            shared.version = version
            shared.renderings.clear()
        key = (
            path or self.request.scope["path"],
            self._selection,
            self.caller.role,
            wait,
        )
        if key not in shared.renderings:
            if len(shared.renderings) >= RENDERINGS_MAX:
                shared.renderings.popitem(last=False)
            shared.renderings[key] = asyncio.create_task(self._render(view, wait))
        return await asyncio.shield(shared.renderings[key])

    async def _render(self, view: View, wait: float) -> _Rendering:
        feed, status = self.feed, self.feed.status
        may_operate = self.caller.role.includes(Role.OPERATE)
        content = Content("live.html", "No data", {}, HTTPStatus.SERVICE_UNAVAILABLE)
        if status is not None:
            content = await view(
                PageContext(
                    status=status,
                    events=list(feed.events),
                    selection=self._selection,
                    may_operate=may_operate,
                    caller=self.caller,
                    lookups=self._shared.lookups,
                    wait=wait,
                )
            )
        html = render(
            content.template,
            status=status,
            feed=feed,
            title=content.title,
            selection=self._selection,
            allowed=allowed_actions(self.caller.role, status)
            if status is not None and feed.is_responding
            else {},
            **content.variables,
        )
        event = f"event: page\ndata: {json.dumps(html)}\n\n"
        return _Rendering(html, content.title, content.status_code, event)


async def _viewer(request: Request, caller: Caller, feed: Feed) -> PageViewer:
    return PageViewer(request, caller, feed)


Viewer = Annotated[PageViewer, Depends(_viewer)]


async def status_bar(_: PageContext) -> Content:
    """Show only the health and the warnings about stale data."""
    return Content("live.html", "", {})


def period(seconds: float) -> int:
    """Return a lookup stamp that changes every `seconds`."""
    return int(time.monotonic() / seconds)
