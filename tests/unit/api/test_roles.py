"""Roles `read` and `operate` cause nothing indirectly that needs role `admin`."""

from dataclasses import replace

import pytest

from clusterd.api.authorization import Caller, audit_note
from clusterd.api.handlers import METHODS
from clusterd.api.protocol import Done, Request
from clusterd.model.note import Level
from clusterd.model.status import Operation
from clusterd.model.user import Role, TokenKind, TokenScope
from clusterd.state.command import Intend
from clusterd.state.formats import FORMAT_1, FORMAT_2
from tests.fakes.backend import FakeBackend
from tests.fakes.lbaas import Lbaas
from tests.fakes.user_tokens import add_token
from tests.fakes.web_site import serve_site

DEVICE = "  power: {agent: fence:fence_ipmilan, params: {pcmk_host_list: 'n1,n2,n3'}}\n"


def with_pending(operation, operations="{}", *, more=DEVICE):
    """Return an operator's client of a cluster in which `operation` of `db` hangs."""
    text = f"resources:\n  db: {{agent: clusterd:Dummy, operations: {operations}}}\n"
    backend = FakeBackend.with_nodes("n1", "n2", "n3", text=text + more)
    member = backend.replicated.member(next(n for n, e in backend.running if e == "db"))
    backend.is_working = False
    hanging = Operation(
        operation_id="op",
        node=member.name,
        session=member.session,
        instance="db",
        operation=operation,
    )
    backend.commit(Intend(operations=(hanging,)))
    assert backend.replicated.status.of(member.name, "db").pending
    return Lbaas(backend, Role.OPERATE)


@pytest.mark.parametrize(
    ("operation", "operations", "more"),
    [
        ("start", "{start: {on-fail: fence}}", ""),
        ("reload-agent", "{monitor: {interval: 10s, on-fail: fence}}", ""),
        ("start", "{}", "operation-defaults: {meta: {on-fail: Fence}}"),
        ("stop", "{}", ""),
        ("stop", "{stop: {timeout: 1m}}", ""),
    ],
)
def test_cancelling_needs_admin_if_the_failure_may_fence(operation, operations, more):
    api = with_pending(operation, operations, more=DEVICE + more)
    before = api.backend.replicated

    fault = api.fault("operation-cancel", resource="db")

    assert fault.code == "E-FORBIDDEN"
    assert f"requires role `admin` when the failure of {operation} db" in fault.text
    assert api.backend.replicated == before
    api.role = Role.ADMIN
    assert api.call("operation-cancel", resource="db")["cancelled"]


@pytest.mark.parametrize(
    ("operation", "operations", "more"),
    [
        ("start", "{}", DEVICE),
        ("start", "{stop: {on-fail: fence}}", DEVICE),
        ("stop", "{stop: {on-fail: block}, start: {on-fail: fence}}", DEVICE),
        ("stop", "{}", ""),
    ],
)
def test_operator_cancels_otherwise_and_is_in_the_history(operation, operations, more):
    api = with_pending(operation, operations, more=more)

    (cancelled,) = api.call("operation-cancel", resource="db")["cancelled"]

    request, failure = api.backend.replicated.history[-2:]
    assert request.text == f"cancellation of {cancelled} requested by alice on n1"
    assert (request.author, request.resource) == ("alice", "db")
    assert failure.kind == "failed"


@pytest.mark.parametrize(("number", "resources"), [(FORMAT_1, []), (FORMAT_2, [""])])
def test_cancellation_writes_only_what_older_daemons_read(number, resources):
    api = with_pending("start")
    api.backend.replicated = replace(api.backend.replicated, format=number)

    api.call("operation-cancel", resource="db")

    history = api.backend.replicated.history
    assert [each.resource for each in history if each.kind == "audit"] == resources


def test_cancelling_works_without_quorum():
    api = with_pending("start")
    api.backend.has_quorum = False

    assert api.call("operation-cancel", resource="db")["cancelled"]


@pytest.mark.parametrize(("user", "level"), [("eve", Level.NOTICE), ("", Level.DEBUG)])
def test_user_cannot_hide_a_request_from_the_journal(user, level):
    caller = Caller(name=user, role=Role.OPERATE, origin="test")
    request = Request(verb="standby", args={"nodes": ["n1"], "agent": "x"})

    assert audit_note(caller, request, Done(data={})).level is level


@pytest.mark.parametrize(
    ("verb", "level"), [("settings", Level.DEBUG), ("ban", Level.NOTICE)]
)
def test_reads_of_an_agent_stay_out_of_the_journal(verb, level):
    caller = Caller(role=Role.ADMIN, origin="test")
    request = Request(verb=verb, author="agent db", args={"resource": "db"})
    is_read = METHODS[verb].is_agent_read

    note = audit_note(caller, request, Done(data={}), is_agent_read=is_read)

    assert note.level is level


def test_login_cannot_use_up_a_request_id():
    api = Lbaas(role=Role.READ)
    code = add_token(api.backend, Role.READ, kind=TokenKind.LOGIN)

    assert api.fault("login", code=code, request_id="deploy-7").code == "E-USAGE"
    assert api.call("login", code=code)["token"]


SHARED = """\
resources:
  db: {agent: clusterd:Dummy}
  vip: {agent: clusterd:VIP, params: {ip: 192.0.2.10}}
groups:
  all: {members: [db, vip]}
load-balancers:
  shared: {address: vip, listeners: {a: {port: 80, members: [192.0.2.21]}}}
  own: {address: 192.0.2.11, listeners: {a: {port: 80, members: [192.0.2.21]}}}
"""


def test_limited_token_fails_over_only_the_balancers_own_address(tmp_path):
    backend = FakeBackend.with_nodes("n1", "n2", text=SHARED)
    with serve_site(backend, tmp_path) as site:
        limited = site.client(Role.OPERATE, scope=TokenScope.LOAD_BALANCERS)
        url = "/v2/lbaas/loadbalancers"
        ids = {e["name"]: e["id"] for e in limited.get(url).json()["loadbalancers"]}

        def fail_over(client, name):
            return client.put(f"{url}/{ids[name]}/failover").status_code

        assert fail_over(limited, "shared") == 403
        assert fail_over(limited, "own") == 202
        assert fail_over(site.client(Role.OPERATE), "shared") == 202
