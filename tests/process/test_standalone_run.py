"""Running one operation through executor and runner, without a cluster."""

import os
from pathlib import Path

import pytest

from clusterd.host.helpers.runner_client import RunnerSettings
from clusterd.host.process import process_start_time
from clusterd.host.standalone_run import StandaloneResult, run_standalone
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.result import ExitCode, Outcome
from clusterd.model.status import Operation
from scripts.lab.waiting import wait_for_exit, wait_for_text

pytestmark = [
    pytest.mark.process,
    pytest.mark.light,
    pytest.mark.variation_except_first,
]


def run(
    directory: Path,
    text: str,
    *,
    action: str = "start",
    timeout: float = 10.0,
    tools: Path | None = None,
    **params: str,
) -> StandaloneResult:
    """Write an agent and run one of its actions."""
    file = directory / "test" / "Agent"
    file.parent.mkdir(exist_ok=True)
    file.write_text(f"#!/bin/sh\n{text}\n")
    file.chmod(0o755)
    operation = Operation(
        operation_id="1",
        node=NodeName("n1"),
        session=0,
        instance=InstanceName("r"),
        operation=action,
        timeout=timeout,
        agent="ocf:test:Agent",
        params=params,
    )
    return run_standalone(
        operation, RunnerSettings(agent_directories=(directory,), tools=tools)
    )


def test_run_passes_parameters_and_returns_output_and_result(tmp_path: Path) -> None:
    text = """echo "$OCF_RESOURCE_INSTANCE $OCF_RESKEY_x"
    echo 'ocf-exit-reason:no paper' >&2
    exit 5"""

    done = run(tmp_path, text, x="a 'b' \"c\"\nd ü")

    assert done.stdout == "r a 'b' \"c\"\nd ü\n"
    assert done.result.code is ExitCode.NOT_INSTALLED
    assert done.result.reason == "no paper"
    assert done.environment["OCF_RESKEY_x"] == "a 'b' \"c\"\nd ü"


@pytest.mark.parametrize("status", [10, 42, 126, 127, 255])
def test_undefined_exit_code_is_a_generic_error_with_the_number(
    status: int, tmp_path: Path
) -> None:
    result = run(tmp_path, f"exit {status}").result

    assert (result.outcome, result.code) == (Outcome.DONE, ExitCode.GENERIC_ERROR)
    assert str(status) in result.reason


def test_timeout_kills_the_process_group_even_if_sigterm_is_ignored(
    tmp_path: Path,
) -> None:
    text = """trap '' TERM INT HUP
    (trap '' TERM; sleep 300) & echo $!
    sleep 300"""

    done = run(tmp_path, text, timeout=0.5)

    assert done.result.outcome is Outcome.TIMEOUT
    assert "did not complete within 0.5s" in done.result.reason
    wait_for_exit(int(done.stdout))


def test_daemonized_child_survives_the_timeout(tmp_path: Path) -> None:
    text = "setsid sh -c 'echo $$ >pid; exec sleep 300' >/dev/null 2>&1 & sleep 300"

    run(tmp_path, f"cd {tmp_path}; {text}", timeout=0.7)

    pid = int((tmp_path / "pid").read_text())
    assert process_start_time(pid) is not None
    os.kill(pid, 9)


def test_daemon_that_inherited_the_pipe_does_not_get_sigpipe(tmp_path: Path) -> None:
    gate, alive = tmp_path / "gate", tmp_path / "alive"
    os.mkfifo(gate)
    text = f"(read go <{gate}; echo late; echo alive >{alive}) & exit 0"

    done = run(tmp_path, text)

    assert (done.result.outcome, done.result.code) == (Outcome.DONE, 0)
    with gate.open("r+b", buffering=0) as opened:
        opened.write(b"go\n")
        assert wait_for_text(alive) == "alive"


def test_failed_stop_is_not_retried(tmp_path: Path) -> None:
    text = f"echo call >>{tmp_path}/calls; [ $(wc -l <{tmp_path}/calls) -gt 1 ]"

    done = run(tmp_path, text, action="stop")

    assert done.result.code is ExitCode.GENERIC_ERROR
    assert (tmp_path / "calls").read_text() == "call\n"


def test_invalid_utf8_output_is_replaced(tmp_path: Path) -> None:
    done = run(tmp_path, r"printf 'a\377\000b'; exit 1")

    assert done.stdout == "a\ufffd\0b"


def test_parameter_of_64_kib_is_passed(tmp_path: Path) -> None:
    done = run(tmp_path, 'printf %s "$OCF_RESKEY_x" | wc -c', x="x" * 65536)

    assert done.stdout.strip() == "65536"


def test_parameter_above_the_kernel_limit_fails_with_e2big(tmp_path: Path) -> None:
    result = run(tmp_path, "exit 0", x="x" * 200_000).result

    assert result.code is ExitCode.GENERIC_ERROR
    assert "E2BIG" in result.reason


def test_parameter_values_appear_in_no_command_line(tmp_path: Path) -> None:
    """The bracket in the pattern keeps grep from matching itself."""
    text = "cat /proc/[0-9]*/cmdline | tr '\\0' ' ' | grep -c hunter[2]; exit 0"

    assert run(tmp_path, text, password="hunter2").stdout.strip() == "0"  # noqa: S106  # A test value.


def test_helper_commands_are_found_through_path_and_ha_sbin_dir(tmp_path: Path) -> None:
    tools = tmp_path / "tools"
    tools.mkdir()
    tool = tools / "crm_node"
    tool.write_text("#!/bin/sh\necho ours\n")
    tool.chmod(0o755)

    done = run(tmp_path, "crm_node -n; $HA_SBIN_DIR/crm_node -n", tools=tools)

    assert done.stdout == "ours\nours\n"


def test_agent_deleted_during_a_run_is_missing_on_the_next(
    tmp_path: Path,
) -> None:
    done = run(tmp_path, 'rm "$0"; exit 0')

    assert done.result.code is ExitCode.SUCCESS
    operation = Operation(
        operation_id="2",
        node=NodeName("n1"),
        session=0,
        instance=InstanceName("r"),
        operation="monitor",
        agent="ocf:test:Agent",
    )
    result = run_standalone(
        operation, RunnerSettings(agent_directories=(tmp_path,))
    ).result
    assert result.code is ExitCode.NOT_INSTALLED
    assert f"not found in {tmp_path}" in result.reason
