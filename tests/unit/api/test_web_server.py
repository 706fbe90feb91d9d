"""The daemon's socket for the web process, with a client that does not behave."""

import asyncio
import itertools
import json

import pytest

from clusterd.api.budget import (
    CALL_OVERHEAD,
    CONNECTION_OVERHEAD,
    STEP_OVERHEAD,
    Budget,
    TimeBudget,
)
from clusterd.api.handlers import METHODS
from clusterd.api.protocol import WEB_REQUEST_BYTES, WEB_REQUESTS_MAX
from clusterd.api.registry import Web
from clusterd.api.state_parts import join_state, scheduler_state, split_state
from clusterd.api.web_server import WebServer
from clusterd.model.user import Role, TokenScope
from clusterd.state.replicated import Replicated
from clusterd.wire.codec import from_data
from tests.fakes.backend import CONFIGURATION, FakeBackend
from tests.fakes.lbaas import DECLARED, backend_with
from tests.fakes.user_tokens import add_token

UNLIMITED = Budget(loop_share=0.1, loop_burst=1e6)


class Socket:
    """A web socket and raw connections to it."""

    def __init__(self, directory, backend=None, budget=UNLIMITED):
        self.backend = backend or FakeBackend.with_nodes("n1", "n2", "n3")
        self.path = directory / "p/w/s"
        self.audit = []
        self.server = WebServer(self.backend, log=self.audit.append, budget=budget)
        self._writers = []

    def run(self, work):
        async def serve():
            self.server.start(self.path)
            try:
                return await work()
            finally:
                for writer in self._writers:
                    writer.close()
                await self.server.close()

        return asyncio.run(serve())

    async def open(self, data):
        reader, writer = await asyncio.open_unix_connection(self.path, limit=2**24)
        self._writers.append(writer)
        writer.write(data)
        return reader

    async def send(self, verb, token="", seconds=30, **args):
        request = {"verb": verb, "token": token, "timeout": seconds, "args": args}
        return await self.open(json.dumps(request).encode() + b"\n")

    async def outcome(self, verb, token="", seconds=30, **args):
        return await outcome_of(await self.send(verb, token, seconds, **args))


async def outcome_of(reader):
    while "event" in (response := json.loads(await reader.readline())):
        pass
    return response.get("error", {}).get("code", "done")


def _methods_not_refused(socket, token, refusal):
    async def call_all():
        return {e for e in METHODS if await socket.outcome(e, token, bad=1) != refusal}

    return socket.run(call_all)


def test_without_a_token_only_status_events_and_login_are_served(tmp_path):
    socket = Socket(tmp_path)

    served = _methods_not_refused(socket, "", "E-UNAUTHENTICATED")

    assert served == {"status", "events", "login"}
    assert 0 < len(socket.audit) < len(METHODS) - len(served)
    assert (tmp_path / "p").stat().st_mode & 0o777 == 0o700


@pytest.mark.parametrize(
    ("scope", "offered"),
    [
        (TokenScope.ALL, {*Web} - {Web.NONE}),
        (TokenScope.LOAD_BALANCERS, {Web.LOAD_BALANCERS}),
    ],
)
def test_administrator_reaches_only_the_methods_of_the_scope(tmp_path, scope, offered):
    socket = Socket(tmp_path)
    token = add_token(socket.backend, Role.ADMIN, scope=scope)

    served = _methods_not_refused(socket, token, "E-FORBIDDEN")

    assert served == {name for name, each in METHODS.items() if each.web in offered}
    assert token not in repr(socket.audit)


def test_daemon_checks_role_expiry_and_arguments_itself(tmp_path):
    socket = Socket(tmp_path)
    reader, operator = (add_token(socket.backend, e) for e in (Role.READ, Role.OPERATE))
    expired = add_token(socket.backend, Role.ADMIN, valid_for=-1)

    async def outcomes():
        return [
            await socket.outcome("standby", reader, nodes=["n1"]),
            await socket.outcome("status", expired),
            await socket.outcome("cleanup", operator, dry_run=True, other=True),
        ]

    assert socket.run(outcomes) == ["E-FORBIDDEN", "E-UNAUTHENTICATED", "E-USAGE"]
    assert socket.audit[0].text == "read-user requested: standby nodes=['n1']"


def test_administrator_can_compare_stored_versions_but_send_no_text(tmp_path):
    socket = Socket(tmp_path)
    token = add_token(socket.backend, Role.ADMIN)

    async def outcomes():
        return [
            await socket.outcome("config-diff", token, version=1),
            await socket.outcome("config-diff", token, text=CONFIGURATION),
        ]

    assert socket.run(outcomes) == ["done", "E-USAGE"]


def test_state_of_a_dry_run_has_no_credentials(tmp_path):
    socket = Socket(tmp_path)
    token = add_token(socket.backend, Role.OPERATE)

    async def dry_run():
        reader = await socket.send("cleanup", token, dry_run=True, with_state=True)
        return json.loads(await reader.readline())["done"]["state"]

    state = from_data(Replicated, socket.run(dry_run))

    assert (len(state.members), state.user_tokens) == (3, ())


def test_token_for_load_balancers_gets_no_state_from_a_dry_run(tmp_path):
    socket = Socket(tmp_path, backend_with(DECLARED))
    token = add_token(socket.backend, Role.ADMIN, scope=TokenScope.LOAD_BALANCERS)
    args = {"balancer": "web", "server": "192.0.2.21:8080", "dry_run": True}

    async def outcomes():
        return [
            await socket.outcome("lb-drain", token, **args),
            await socket.outcome("lb-drain", token, **args, with_state=True),
        ]

    assert socket.run(outcomes) == ["done", "E-USAGE"]


def test_request_beyond_the_limit_of_open_ones_is_refused(tmp_path):
    socket = Socket(tmp_path)

    async def one_too_many():
        for _ in range(WEB_REQUESTS_MAX):
            await (await socket.send("events", follow=True)).readline()
        return await outcome_of(await socket.open(b""))

    assert socket.run(one_too_many) == "E-BUSY"


@pytest.mark.parametrize(
    "data",
    [b"nonsense\n", b'{"verb": "users"}\n', b"x" * (WEB_REQUEST_BYTES + 2)],
    ids=["malformed", "unauthenticated", "oversized"],
)
def test_refused_request_is_charged_to_the_budget(tmp_path, data):
    share, burst = 1e-9, 1e6
    socket = Socket(tmp_path, budget=Budget(loop_share=share, loop_burst=burst))

    async def refused():
        return await outcome_of(await socket.open(data))

    assert socket.run(refused).startswith("E-")
    socket.server._budget.charge(burst)
    assert socket.server._budget.delay() * share > CONNECTION_OVERHEAD


def test_health_is_charged_for_every_round_of_requests_to_the_nodes(tmp_path):
    share, burst = 1e-9, 1e6
    socket = Socket(tmp_path, budget=Budget(loop_share=share, loop_burst=burst))
    token = add_token(socket.backend, Role.READ)
    socket.server._budget._cpu_clock = lambda: 0.0

    socket.run(lambda: socket.outcome("health", token))

    socket.server._budget.charge(burst)
    rounds = 2  # Vitals and builds; there are no files to compare.
    assert socket.server._budget.delay() * share > rounds * 3 * CALL_OVERHEAD


def test_budget_charges_each_step_and_pauses_work_until_it_is_repaid():
    now, cpu, steps = [0.0], [0.0], []
    budget = TimeBudget(0.1, 0.05, clock=lambda: now[0], cpu_clock=lambda: cpu[0])

    async def work():
        try:
            while True:
                steps.append("work")
                cpu[0] += 30.0
                await asyncio.sleep(0)
        finally:
            steps.append("cleanup")

    async def cancel_while_paused():
        task = asyncio.create_task(budget.run(work()))
        for _ in range(10):
            await asyncio.sleep(0)
        assert budget.delay() == pytest.approx((30.0 + STEP_OVERHEAD - 0.05) / 0.1)
        task.cancel()
        await asyncio.wait([task])

    asyncio.run(cancel_while_paused())

    assert steps == ["work", "cleanup"]
    now[0] = 1000.0
    assert budget.delay() == 0
    budget.charge(0.15)  # Idle time earns no more than the burst.
    assert budget.delay() == pytest.approx(1.0)


def test_scheduler_state_is_rebuilt_from_its_parts_and_has_no_credentials():
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    for _ in range(7):  # More history than fits in one part.
        for user in "abcdefghijklmnop":
            add_token(backend, Role.READ, user=user)
    wanted = scheduler_state(backend.state())

    assert from_data(Replicated, join_state(split_state(wanted))) == wanted
    assert (wanted.user_tokens, wanted.versions[-1].text) == ((), "")


def test_metered_work_is_charged_once_and_not_for_waiting_for_its_budget():
    """Each charge for a wake-up would prolong the wait, on an idle machine for ever."""
    readings = itertools.count()
    budget = TimeBudget(1.0, 0.0, cpu_clock=lambda: 0.02 * next(readings))

    async def work():
        budget.charge(0.2)
        await budget.wait()
        return budget.delay()

    async def nested():
        return await asyncio.wait_for(budget.run(budget.run(work())), 20)

    assert asyncio.run(nested()) == 0
    assert next(readings) == 2 * 2  # Before and after each of its two steps.
