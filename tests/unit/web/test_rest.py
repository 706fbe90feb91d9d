"""The REST API, the probes and the checks that every request passes."""

import asyncio
import json
import socket

import jsonschema
import pytest

from clusterd.api.client import ApiError
from clusterd.api.protocol import WEB_REQUEST_BYTES
from clusterd.model.user import Role
from clusterd.state.command import RevokeUserToken
from clusterd.web.daemon_client import DaemonClient
from clusterd.web.identities import IdentityCache
from scripts.lab.waiting import wait_until
from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import FakeBackend
from tests.fakes.web_site import serve_site


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    """Serve one site for the tests that change nothing."""
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    with serve_site(backend, tmp_path_factory.mktemp("web")) as served:
        yield served


@pytest.fixture(scope="module")
def admin(shared):
    return shared.client()


def _holder(client):
    resources = client.get("/api/v1/status").json()["resources"]
    return next(each["nodes"][0] for each in resources if each["name"] == "vip")


def test_operator_moves_a_resource_and_is_named_in_the_audit_log(site):
    client = site.client(Role.OPERATE, user="alice")
    target = next(each for each in ("n1", "n2") if each != _holder(client))
    move = {"resource": "vip", "node": target}

    plan = client.post("/api/v1/move", json={**move, "dry_run": True}).json()["plan"]
    assert plan
    assert _holder(client) != target
    assert client.post("/api/v1/move", json=move).json()["changed"]

    assert _holder(client) == target
    assert site.audit[-1].text == f"alice requested: move node={target} resource=vip"
    assert site.audit[-1].fields["origin"] == "web 127.0.0.1"


def test_standby_and_online_change_the_node_and_fail_without_quorum(site):
    client = site.client(Role.OPERATE)

    def state_after(path):
        client.post(path, json={"nodes": ["n2"]}).raise_for_status()
        return client.get("/api/v1/status").json()["nodes"][1]["state"]

    assert state_after("/api/v1/standby") == "standby"
    assert state_after("/api/v1/online") == "online"
    site.backend.has_quorum = False
    refused = client.post("/api/v1/standby", json={"nodes": ["n2"]})
    assert (refused.status_code, refused.json()["error"]["code"]) == (
        503,
        "E-NO-QUORUM",
    )


@pytest.mark.parametrize(
    ("path", "query", "body", "status"),
    [
        ("status", {}, None, 200),
        ("events", {"node": "n2"}, None, 200),
        ("explain", {"resource": "vip"}, None, 200),
        ("explain", {"resource": "vip", "why_not": "n3"}, None, 200),
        ("simulate", {}, {"node_fail": ["n1"]}, 200),
        ("cleanup", {}, {"dry_run": True}, 200),
        ("events", {"follow": "true"}, None, 400),
        ("events", {"since_wall": "nan"}, None, 400),
        ("move", {}, {"resource": "vip", "dryrun": True}, 400),
        ("move", {"dry_run": "true"}, {"resource": "vip"}, 400),
        ("simulate", {"node_fail": "n1"}, {}, 400),
        ("move", {}, {"resource": "vip", "dry_run": "no"}, 400),
        ("move", {}, {"resource": "\ud800"}, 400),
        ("move", {}, {"resource": "<b>"}, 404),
        ("explain", {"resource": "nothing"}, None, 404),
        ("simulate", {}, {"node_fail": ["n9"]}, 404),
        ("standby", {}, {"nodes": ["n1", "n2", "n3"]}, 409),
    ],
)
def test_response_matches_the_openapi_document(admin, path, query, body, status):
    document, path = admin.get("/api/v1/openapi.json").json(), f"/api/v1/{path}"
    method, content = ("get", None) if body is None else ("post", json.dumps(body))
    headers = {"Content-Type": "application/json"}

    response = admin.request(
        method, path, params=query, content=content, headers=headers
    )

    assert response.status_code == status, response.text
    declared = document["paths"][path][method]["responses"][str(status)]
    schema = declared["content"]["application/json"]["schema"]
    jsonschema.Draft202012Validator({**document, **schema}).validate(response.json())


@pytest.mark.parametrize(
    ("content", "kind"),
    [("{}", "x-www-form-urlencoded"), ("{", "json"), ("[]", "json"), ("", "json")],
)
def test_body_that_is_no_json_object_is_refused_with_a_hint(admin, content, kind):
    headers = {"Content-Type": f"application/{kind}"}

    response = admin.post("/api/v1/move", content=content, headers=headers)

    assert response.status_code == 400
    assert "application/json" in response.json()["error"]["hint"]


def test_token_is_refused_on_the_socket_that_does_not_check_it(tmp_path):
    backend, path = FakeBackend.with_nodes("n1"), tmp_path / "api.sock"
    identities = IdentityCache(DaemonClient(path))

    with (
        ApiServerThread(backend, str(path)).serving(),
        pytest.raises(ApiError, match="not connected to the daemon's web socket"),
    ):
        asyncio.run(identities.identify("cdt_0", "127.0.0.1"))


def test_simulated_failure_moves_the_resource(admin):
    found = admin.post("/api/v1/simulate", json={"node_fail": [_holder(admin)]}).json()

    vip = next(each for each in found["resources"] if each["resource"] == "vip")
    assert vip["after"] not in ([], vip["now"])


def test_event_stream_resumes_and_ends_when_the_token_is_revoked(site):
    viewer, operator = site.client(Role.READ), site.client(Role.OPERATE)
    revoke = RevokeUserToken(digest=site.backend.state().user_tokens[0].digest)
    index = operator.get("/api/v1/events").json()["index"]
    headers = {"Last-Event-ID": str(index)}

    with viewer.stream("GET", "/api/v1/events/stream", headers=headers) as response:
        lines = (each for each in response.iter_lines() if each.startswith("data: "))
        operator.post("/api/v1/standby", json={"nodes": ["n3"]})
        first = json.loads(next(lines).removeprefix("data: "))
        site.on_loop(lambda: site.backend.commit(revoke))
        list(lines)

    assert (first["index"], first["node"]) == (index + 1, "n3")
    assert viewer.get("/api/v1/events/stream").status_code == 401


def test_readiness_follows_quorum_and_the_daemon(site):
    client = site.client(None)

    def wait_for(code):
        def has_code():
            return client.get("/readyz").json().get("error", {}).get("code") == code

        wait_until(f"readiness {code}", has_code)

    wait_for(None)
    site.backend.has_quorum = False
    wait_for("E-NO-QUORUM")
    site.run(site.daemon.close())
    wait_for("E-UNREACHABLE")
    assert client.get("/healthz").status_code == 200


@pytest.mark.parametrize(
    ("host", "status"),
    [
        *((each, 200) for each in ("localhost:1", "127.0.0.1", "[::1]:7440")),
        *((each, 400) for each in ("other.example", "localhost:99999", "a@localhost")),
    ],
)
def test_only_known_host_names_are_served(admin, host, status):
    response = admin.get("/healthz", headers={"Host": host})

    assert response.status_code == status
    assert "default-src 'self'" in response.headers["Content-Security-Policy"]


@pytest.mark.parametrize(
    "rest",
    [
        b"Content-Length: 1000000000\r\n\r\n",
        b"Transfer-Encoding: chunked\r\n\r\nfffffff\r\n"
        + b"x" * (WEB_REQUEST_BYTES + 1),
    ],
    ids=["declared", "chunked"],
)
def test_oversized_body_is_refused_before_it_is_complete(shared, rest):
    with socket.create_connection(shared.listening.getsockname(), 60) as connection:
        connection.sendall(b"POST /api/v1/move HTTP/1.1\r\nHost: localhost\r\n" + rest)

        assert connection.recv(100).startswith(b"HTTP/1.1 413")
