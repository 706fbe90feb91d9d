"""The ApiService agent, with a small real service on loopback."""

import os
import signal
import socket
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from clusterd.ocf.faults import NOT_SERVING
from tests.agents.programs import service_command
from tests.agents.runner import AGENTS, Resource

pytestmark = [
    pytest.mark.process,
    pytest.mark.light,
    pytest.mark.variation_except_first,
    pytest.mark.variation,
]


@pytest.fixture
def service(tmp_path: Path, port: int) -> Iterator[Resource]:
    """Describe a service with a health URL, and end it after the test."""
    resource = Resource(
        agent=AGENTS / "ApiService",
        directory=tmp_path / "run",
        parameters={
            "command": service_command(port),
            "url": f"http://127.0.0.1:{port}/health",
            "timeout": "1s",
        },
        instance="api",
    )
    yield resource
    resource.run("stop", timeout=5)


@pytest.mark.in_gate
def test_start_and_stop_are_idempotent(service: Resource) -> None:
    codes = [service.run("monitor").code]
    started = service.run("start")
    pid = service.pid()
    actions = ["start", "monitor", "stop", "stop", "monitor"]
    codes += [service.run(action).code for action in actions]

    assert started.code == 0
    assert started.let_go
    assert codes == [7, 0, 0, 0, 0, 7]
    assert not Path(f"/proc/{pid}/exe").exists()


@pytest.mark.in_gate
def test_start_waits_for_the_health_check(service: Resource, port: int) -> None:
    outcome = service.having(command=service_command(port, "late=0.5")).run("start")

    assert outcome.code == 0
    socket.create_connection(("127.0.0.1", port)).close()


def test_start_fails_immediately_with_the_last_output(
    service: Resource, port: int
) -> None:
    outcome = service.having(command=service_command(port, "fail=3")).run("start")

    assert outcome.code == 1
    assert "exited with status 3" in outcome.reason
    assert "no such database" in outcome.reason


def test_start_reports_the_reason_before_the_timeout(
    service: Resource, port: int
) -> None:
    outcome = service.having(command=service_command(port, "status=503")).run(
        "start", timeout=3
    )

    assert outcome.code == 1
    assert "returned HTTP 503" in outcome.reason


@pytest.mark.in_gate
def test_killed_process_is_reported_immediately(service: Resource) -> None:
    service.run("start")
    os.kill(service.pid(), signal.SIGKILL)

    monitored = service.having(failures="5").run("monitor", interval=10)
    recovered = [service.run(action).code for action in ("stop", "start", "monitor")]

    assert monitored.code == 7
    assert "is gone" in monitored.reason
    assert recovered == [0, 0, 0]


@pytest.mark.in_gate
def test_slow_response_is_degraded_then_failed_and_reset_by_a_good_one(
    service: Resource, port: int, tmp_path: Path
) -> None:
    slow = tmp_path / "slow"
    service.having(command=service_command(port, f"slow={slow}")).run("start")
    options = {"failures": "2", "timeout": "200ms"}

    codes = []
    for _ in range(2):
        slow.touch()
        codes.append(service.having(**options).run("monitor", interval=10).code)
        slow.unlink()
        codes.append(service.run("monitor", interval=10, timeout=20).code)
    slow.touch()
    codes += [
        service.having(**options).run("monitor", interval=10).code for _ in range(2)
    ]

    assert codes == [190, 0, 190, 0, 190, 1]


@pytest.mark.parametrize(
    ("option", "operation_timeout", "is_outage"),
    [
        pytest.param("slow", 20, True, id="hung"),
        pytest.param("slow_once", 20, False, id="one slow response"),
        pytest.param("slow", 2, False, id="no time for a second request"),
    ],
)
def test_first_timeout_is_an_outage_only_if_a_second_request_times_out(
    option: str,
    operation_timeout: int,
    service: Resource,
    port: int,
    tmp_path: Path,
    *,
    is_outage: bool,
) -> None:
    slow = tmp_path / "slow"
    service.having(command=service_command(port, f"{option}={slow}")).run("start")
    slow.touch()

    outcome = service.run("monitor", interval=10, timeout=operation_timeout)

    assert (outcome.code, "(check 1 of 2)" in outcome.reason) == (190, True)
    assert outcome.reason.startswith(NOT_SERVING) is is_outage


def test_second_failed_check_in_a_row_is_an_outage(service: Resource) -> None:
    service.run("start")
    failing = service.having(expect_body="other", failures="3")

    outcomes = [failing.run("monitor", interval=10) for _ in range(3)]

    graded = [(each.code, each.reason.startswith(NOT_SERVING)) for each in outcomes]
    assert graded == [(190, False), (190, True), (1, False)]


@pytest.mark.parametrize(
    ("options", "changes", "code"),
    [
        pytest.param([], {"expect_body": "fine"}, 0, id="text found"),
        pytest.param([], {"expect_body": "bad"}, 1, id="text missing"),
        pytest.param(["status=404"], {"expect_status": "200,404"}, 0, id="listed"),
        pytest.param([], {"expect_status": "201-299"}, 1, id="not in range"),
    ],
)
def test_status_and_body_must_match_expectations(
    options: list[str], changes: dict[str, str], code: int, service: Resource, port: int
) -> None:
    started = service.having(command=service_command(port, *options), url="").run(
        "start"
    )

    assert started.code == 0
    assert _monitor_when_serving(service, port, changes) == code


def _monitor_when_serving(
    service: Resource, port: int, changes: dict[str, str]
) -> int | None:
    while True:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                break
    return service.having(**changes, failures="1").run("monitor", interval=10).code


@pytest.mark.in_gate
def test_stop_also_stops_children(service: Resource, port: int) -> None:
    service.having(command=service_command(port, "child=yes")).run("start")
    pid = service.pid()
    children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()

    outcome = service.run("stop")

    assert outcome.code == 0
    assert children
    assert not any(Path(f"/proc/{child}/exe").exists() for child in children)


@pytest.mark.in_gate
def test_orphans_of_a_killed_process_are_reported_and_stopped(
    service: Resource, port: int
) -> None:
    service.having(command=service_command(port, "child=yes")).run("start")
    pid = service.pid()
    children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    os.kill(pid, signal.SIGKILL)

    monitored = service.run("monitor", interval=10)
    stopped = service.run("stop")

    assert monitored.code == 1
    assert children[0] in monitored.reason
    assert stopped.code == 0
    assert not Path(f"/proc/{children[0]}/exe").exists()


@pytest.mark.in_gate
def test_process_that_ignores_sigterm_is_killed_before_the_timeout(
    service: Resource, port: int
) -> None:
    service.having(command=service_command(port, "deaf=yes")).run("start")

    outcome = service.run("stop", timeout=4)

    assert outcome.code == 0
    assert "killing process" in outcome.stderr


def test_stop_uses_the_configured_signal(service: Resource, port: int) -> None:
    service.having(command=service_command(port, "deaf=yes")).run("start")

    outcome = service.having(stop_signal="INT").run("stop")

    assert outcome.code == 0
    assert "killing" not in outcome.stderr


@pytest.mark.skipif(os.getuid() != 0, reason="only root becomes somebody else")
def test_command_runs_with_its_user_environment_and_directory(
    service: Resource, tmp_path: Path
) -> None:
    log = tmp_path / "log"
    started = service.having(
        command="sh -c 'echo $(id -un) $(pwd) $GREETING $HOME; exec sleep 60'",
        url="",
        user="nobody",
        workdir="/usr",
        environment='GREETING="good morning"',
        log_file=str(log),
    ).run("start")

    assert started.code == 0
    assert log.read_text() == "nobody /usr good morning\n"


def test_service_inherits_the_resource_marker(service: Resource) -> None:
    marked = replace(service, extra={"CLUSTERD_RESOURCE": "api:3"})

    marked.run("start")

    words = Path(f"/proc/{service.pid()}/environ").read_text().split("\0")
    assert "CLUSTERD_RESOURCE=api:3" in words
    assert "HA_RSCTMP" not in " ".join(words)
    assert marked.run("stop").code == 0


@pytest.mark.parametrize(
    ("changes", "code", "says"),
    [
        pytest.param(
            {"command": ""},
            6,
            "one of the parameters `command` and `unit`",
            id="no command",
        ),
        pytest.param({"command": "sh -c 'x"}, 6, "No closing", id="open quote"),
        pytest.param({"url": "ftp://x/"}, 6, "http://", id="scheme"),
        pytest.param({"expect_status": "2xx"}, 6, "status codes", id="status"),
        pytest.param({"stop_signal": "TREM"}, 6, "TREM", id="signal"),
        pytest.param(
            {"environment": "A"},
            6,
            "`A` does not have the form NAME=VALUE",
            id="environment",
        ),
        pytest.param({"timeout": "soon"}, 6, "3s, 250ms", id="time"),
        pytest.param({"comand": "x"}, 6, "did you mean `command`", id="misspelt"),
        pytest.param({"command": "/nowhere"}, 5, "/nowhere", id="no program"),
        pytest.param({"workdir": "/nowhere"}, 2, "/nowhere", id="no directory"),
        pytest.param({"user": "nobody-here"}, 2, "nobody-here", id="no user"),
    ],
)
def test_invalid_parameters_are_named_in_the_reason(
    changes: dict[str, str], code: int, says: str, service: Resource
) -> None:
    outcomes = [service.having(**changes).run("start")]
    outcomes.append(service.having(**changes).run("validate-all", level=10))

    assert [outcome.code for outcome in outcomes] == [code, code]
    assert all(says in outcome.reason for outcome in outcomes)


@pytest.mark.parametrize("name", ["ca_file", "client_cert", "server_cert"])
def test_node_check_names_a_missing_tls_file(name: str, service: Resource) -> None:
    secure = service.having(url="https://127.0.0.1/", **{name: "/nowhere.pem"})

    assert secure.run("validate-all").code == 0
    assert "`/nowhere.pem` not found" in secure.run("validate-all", level=10).reason


def test_malformed_optional_parameter_does_not_prevent_stop(service: Resource) -> None:
    service.run("start")

    outcome = service.having(stop_timeout="thirty").run("stop")

    assert outcome.code == 0
    assert service.run("monitor").code == 7


def test_pid_record_from_an_earlier_boot_means_stopped(service: Resource) -> None:
    service.directory.mkdir()
    (service.directory / "api.process").write_text(f"{os.getpid()} 1 other-boot\n")
    (service.directory / "api.pid").write_text(f"{os.getpid()}\n")

    codes = [service.run(action).code for action in ("monitor", "stop", "monitor")]

    assert codes == [7, 0, 7]


def test_missing_unit_probes_as_stopped_and_fails_start(service: Resource) -> None:
    told = service.having(command="", unit="no-such-unit-here")

    assert [told.run(each).code for each in ("monitor", "start", "stop")] == [7, 5, 0]


@pytest.mark.in_gate
def test_stop_ends_a_process_that_keeps_forking(service: Resource) -> None:

    script = "trap '' TERM; while :; do (sleep 0.01; sleep 5 &) & sleep 0.005; done"
    service.having(command=f'sh -c "{script}"', url="").run("start")

    outcome = service.run("stop", timeout=4)

    assert (outcome.code, outcome.reason) == (0, "")
    assert service.run("monitor").code == 7
