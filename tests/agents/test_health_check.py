"""The HTTP health check of the ApiService agent."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.agents.certificates import certificate
from tests.agents.programs import service_command
from tests.agents.runner import AGENTS, Resource

pytestmark = [
    pytest.mark.process,
    pytest.mark.light,
    pytest.mark.variation_except_first,
]


@pytest.fixture
def service(tmp_path: Path, port: int) -> Iterator[Resource]:
    """Return a service that fails after one failed check; stop it afterwards."""
    resource = Resource(
        agent=AGENTS / "ApiService",
        directory=tmp_path / "run",
        parameters={
            "command": service_command(port),
            "url": f"http://127.0.0.1:{port}/health",
            "failures": "1",
        },
        instance="api",
        # A check looks at this service, not at what somebody's proxy says of it.
        extra={"http_proxy": "http://127.0.0.1:1", "HTTPS_PROXY": "http://127.0.0.1:1"},
    )
    yield resource
    assert resource.run("stop").code == 0


def checked(service: Resource, **changes: str) -> tuple[int | None, str]:
    """Return the result of a recurring monitor."""
    outcome = service.having(**changes).run("monitor", interval=10)
    return outcome.code, outcome.reason


def test_headers_are_sent_but_never_shown(service: Resource, port: int) -> None:
    tokened = service.having(
        command=service_command(port, "token=sesame"),
        headers="Accept: a/b\nX-Token: sesame",
    )

    assert tokened.run("start").code == 0
    assert checked(tokened) == (0, "")
    code, reason = checked(tokened, headers="X-Token: guess")
    assert (code, "returned HTTP 401" in reason, "guess" in reason) == (1, True, False)
    malformed = tokened.having(headers="X-Token sesame").run("validate-all")
    assert (malformed.code, "sesame" in malformed.stderr) == (6, False)


@pytest.mark.parametrize("method", ["get", "head", "options", "post"])
def test_configured_method_is_used(method: str, service: Resource, port: int) -> None:
    service.run("start")

    code, reason = checked(service, method=method)

    assert (code, "501" in reason) == ((1, True) if method == "head" else (0, False))


def test_body_can_be_matched_as_json(service: Resource, port: int) -> None:
    page = """'page={"status":"warming"}'"""
    service.having(command=service_command(port, page)).run("start")

    assert checked(service, expect_body="json:/status=warming") == (0, "")
    code, reason = checked(service, expect_body="json:/status=ok")
    assert (code, "`warming` at `/status`, not `ok`" in reason) == (1, True)


def test_failing_readiness_url_is_only_degraded(service: Resource, port: int) -> None:
    told = service.having(
        command=service_command(port, "ready=503"),
        url_ready=f"http://127.0.0.1:{port}/ready",
    )

    assert told.run("start").code == 0
    assert [checked(told)[0] for _ in range(3)] == [190, 190, 190]
    assert checked(told)[1].endswith("/ready returned HTTP 503")
    assert checked(told, url_ready="http://127.0.0.1:1/")[0] == 190


def test_resolve_overrides_the_host_of_the_url(service: Resource, port: int) -> None:
    named = service.having(url=f"http://api.invalid:{port}/", resolve="127.0.0.1")

    assert named.run("start").code == 0
    assert checked(named) == (0, "")
    assert checked(named, resolve="")[0] == 1


def test_check_can_use_a_unix_socket(service: Resource, tmp_path: Path) -> None:
    path = tmp_path / "api.sock"
    local = service.having(
        command=service_command(0, f"unix={path}", "late=0.3"),
        url="http://localhost/health",
        unix_socket=str(path),
    )

    assert local.run("start").code == 0
    assert checked(local) == (0, "")


def test_server_certificate_is_verified_and_client_certificate_sent(
    service: Resource, port: int, tmp_path: Path
) -> None:
    theirs = certificate(tmp_path / "theirs.pem", days=30)
    ours = certificate(tmp_path / "ours.pem", days=30)
    secured = service.having(
        command=service_command(port, f"tls={theirs}", f"clients={ours}"),
        url=f"https://127.0.0.1:{port}/",
        ca_file=str(theirs),
        client_cert=str(ours),
    )

    assert secured.run("start").code == 0
    assert checked(secured) == (0, "")
    assert checked(secured, client_cert="")[0] == 1
    assert checked(secured, ca_file=str(ours))[0] == 1
    code, reason = checked(secured, client_cert="/nowhere")
    assert (code, "`/nowhere`: No such file" in reason) == (1, True)


@pytest.mark.parametrize(
    ("days", "said"),
    [(3, "the certificate expires in"), (-0.5, "certificate has expired")],
)
def test_expiring_certificate_is_degraded(
    days: float, said: str, service: Resource, port: int, tmp_path: Path
) -> None:
    theirs = certificate(tmp_path / "theirs.pem", days=days)
    secured = service.having(
        command=service_command(port, f"tls={theirs}"),
        url=f"https://127.0.0.1:{port}/",
        ca_file=str(theirs),
    )

    assert secured.run("start").code == 0
    code, reason = checked(secured)
    assert (code, said in reason) == (190, True)
    assert reason.startswith("not serving: ") == (days < 0)
    assert checked(secured, certificate_days="0") == (0, "")
    assert checked(secured, ca_file="", insecure="yes") == (0, "")


def test_start_fails_after_the_grace_time(
    service: Resource,
) -> None:
    deaf = service.having(command="sleep 600", start_grace="300ms")

    outcome = deaf.run("start", timeout=120)

    assert outcome.code == 1
    assert outcome.reason.endswith("Connection refused, 0.3 s after launch")


def test_monitor_tolerates_refused_connections_within_the_grace_time(
    service: Resource,
) -> None:
    service.having(command="sleep 600", url="").run("start")

    assert [checked(service, start_grace="1h")[0] for _ in range(3)] == [190] * 3
    assert checked(service, start_grace="1ms")[0] == 1
    assert checked(service)[0] == 1


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("resolve", "localhost"),
        ("expect_body", "regex:["),
        ("url_ready", "x"),
        ("certificate_days", "-1"),
        ("limits", "files=3"),
        ("umask", "9"),
        ("reload_signal", "HOP"),
    ],
)
def test_invalid_parameters_are_named_in_the_reason(
    name: str, value: str, service: Resource
) -> None:
    outcome = service.having(**{name: value}).run("start")

    assert outcome.code == 6
    assert f"`{name}`" in outcome.reason or value in outcome.reason
