"""The event stream of a page, and the caches that its viewers share."""

import asyncio
from itertools import islice, pairwise
from types import SimpleNamespace

from starlette.datastructures import QueryParams

from clusterd.api.client import ApiError
from clusterd.api.protocol import Fault
from clusterd.model.user import Role, TokenKind
from clusterd.views.status import status_document
from clusterd.web.dashboard.live import Content, PageViewer
from clusterd.web.dashboard.lookups import RETRY_PAUSE, UNUSED_AFTER, Lookups, Result
from tests.fakes import dashboard_scenes as scenes
from tests.unit.web.dashboard.reading import STREAM, await_page, events


def test_stream_reports_node_loss_quorum_loss_and_a_dead_daemon(site):
    with site.client(Role.READ).stream("GET", "/", headers=STREAM) as response:
        stream = events(response)
        await_page(stream, "The cluster is healthy")
        assert next(stream)[0] == "tick"

        site.on_loop(lambda: site.backend.lose("n2"))
        await_page(stream, "node n2 is lost")

        site.backend.has_quorum = False
        await_page(stream, 'id="no-quorum"')

        site.run(site.daemon.stop_listening())
        assert "node n2 is lost" in await_page(stream, 'id="daemon-down"')


def test_stream_sends_no_page_while_nothing_changes(site):
    with site.client().stream("GET", "/nodes", headers=STREAM) as response:
        stream = events(response)
        names = (name for name, _ in islice(stream, 120))

        assert ("tick", "tick") in pairwise(names)


def test_stream_ends_when_its_token_is_revoked(site):
    client = site.client(Role.READ, kind=TokenKind.SESSION)
    with client.stream("GET", "/", headers=STREAM) as response:
        stream = events(response)
        next(stream)

        client.post("/logout")

        assert list(islice(stream, 120))[-1] == ("expired", {})


def test_page_is_rendered_once_per_version_and_role():
    backend, calls = scenes.empty(), []
    feed = SimpleNamespace(
        status=status_document(backend.state(), backend.live(), backend.wall),
        events=[], version=1, is_responding=True, age=0.0, error=None,
    )  # fmt: skip
    request = SimpleNamespace(
        app=SimpleNamespace(state=SimpleNamespace()), url=SimpleNamespace(path="/"),
        scope={"path": "/"}, headers={}, query_params=QueryParams(),
    )  # fmt: skip

    async def view(page):
        calls.append((feed.version, page.may_operate))
        await asyncio.sleep(0)
        return Content("live.html", "Test", {})

    def show(name, role):
        caller = SimpleNamespace(name=name, role=role, csrf_token=f"csrf-{name}")
        return PageViewer(request, caller, feed).show(view)

    async def run():
        pages = await asyncio.gather(*(show(f"u{n}x", Role.READ) for n in range(20)))
        await show("admin", Role.ADMIN)
        feed.version = 2
        await show("later", Role.READ)
        return pages

    pages = asyncio.run(run())

    assert calls == [(1, False), (1, True), (2, False)]
    assert [b"csrf-u0x" in each.body for each in pages] == [True] + [False] * 19


def test_lookup_serves_the_last_value_while_it_fetches_the_next():
    now, fetched = [0.0], []
    lookups = Lookups(lambda: now[0])

    async def run():
        gate = asyncio.Event()

        async def fetch(before):
            fetched.append(before)
            if before:
                await gate.wait()
            return (before or 0) + 1

        def get(stamp, wait=0.0):
            return lookups.get("key", stamp, fetch, wait=wait)

        assert await asyncio.gather(get("a", 60), get("a", 60)) == [Result(1)] * 2
        assert await get("b", 60) == Result(1, is_outdated=True)  # During the pause.
        now[0] += 1
        assert [await get("b"), await get("b")] == [Result(1, is_outdated=True)] * 2
        gate.set()
        assert await get("b", 60) == Result(2)
        now[0] += UNUSED_AFTER + 1
        assert (await get("c")).value is None
        await get("c", 60)

    asyncio.run(run())

    assert fetched == [None, 1, None]


def test_failed_lookup_is_reported_and_retried():
    now, fault = [0.0], Fault(code="E-BUSY", text="busy")
    lookups = Lookups(lambda: now[0])

    async def fetch(_):
        if not now[0]:
            raise ApiError(fault)
        return "value"

    async def run():
        assert (await lookups.get("key", 1, fetch, wait=60)).fault == fault
        now[0] += RETRY_PAUSE
        assert await lookups.get("key", 1, fetch, wait=60) == Result("value")

    asyncio.run(run())
