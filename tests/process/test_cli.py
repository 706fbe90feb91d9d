"""`clusterctl` as a real process, talking to a fake cluster over a socket."""

import json
import os
import pty
import signal
import socket
import subprocess
import sys
import tarfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.fakes.api_server import ApiServerThread
from tests.fakes.backend import CONFIGURATION, FakeBackend

pytestmark = pytest.mark.process

SECONDS = 20.0
"""Long enough for a busy machine; only a hang exceeds it."""
_START = (
    "import sys; from clusterd.cli.main import main; sys.argv[0] = 'clusterctl'; main()"
)


def _command(*args: str) -> list[str]:
    return [sys.executable, "-c", _START, *args]


def _environment(path: Path | str) -> dict[str, str]:
    return {
        "PATH": os.environ.get("PATH", ""),
        "CLUSTERD_SOCKET": str(path),
        "USER": "alice",
        "LANG": "C.UTF-8",
        "TZ": "UTC",
    }


def _run(
    path: Path | str, *args: str, stdin: str = ""
) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        _command(*args),
        env=_environment(path),
        input=stdin,
        capture_output=True,
        text=True,
        timeout=SECONDS,
        check=False,
    )


@pytest.fixture
def server(tmp_path: Path) -> Iterator[ApiServerThread]:
    """Serve a settled cluster of three nodes behind a socket."""
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as serving:
        yield serving
    assert serving.faults == []


def test_status_starts_with_health_line(server: ApiServerThread) -> None:
    done = _run(server.path, "status")

    assert done.returncode == 0
    assert done.stdout.splitlines()[0].startswith("prod  OK   quorum 3/3")
    assert done.stderr == ""
    assert "\x1b" not in done.stdout


def test_json_output_is_only_the_document(server: ApiServerThread) -> None:
    done = _run(server.path, "status", "-o", "json")

    document = json.loads(done.stdout)
    assert document["apiVersion"] == "clusterd/v1"
    assert [each["name"] for each in document["nodes"]] == ["n1", "n2", "n3"]
    assert done.stderr == ""


def test_output_option_may_precede_command(server: ApiServerThread) -> None:
    done = _run(server.path, "-o", "json", "status")

    assert json.loads(done.stdout)["kind"] == "Status"


def _run_without_reader(path: Path | str, line: str) -> subprocess.CompletedProcess:
    reading, writing = os.pipe()
    os.close(reading)
    with os.fdopen(writing, "wb") as pipe:
        return subprocess.run(
            _command(*line.split()),
            env=_environment(path),
            stdout=pipe,
            stderr=subprocess.PIPE,
            text=True,
            timeout=SECONDS,
            check=False,
        )


@pytest.mark.parametrize("line", ["status", "status -w", "events -f --since 1000w"])
def test_closed_pipe_exits_0_silently(server: ApiServerThread, line: str) -> None:
    done = _run_without_reader(server.path, line)

    assert (done.returncode, done.stderr) == (0, "")


def test_closed_stdout_keeps_the_exit_code(tmp_path: Path) -> None:
    done = _run_without_reader(tmp_path / "nobody.sock", "status --check")

    assert done.returncode == 3


def test_closed_stdout_does_not_cancel_a_change(server: ApiServerThread) -> None:
    done = _run_without_reader(server.path, "resource delete vip --yes")

    assert done.returncode == 0, done.stderr
    assert "vip" not in _run(server.path, "resource", "list", "-o", "name").stdout


def test_closed_stderr_keeps_the_exit_code(server: ApiServerThread) -> None:
    reading, writing = os.pipe()
    os.close(reading)

    with os.fdopen(writing, "wb") as pipe:
        code = subprocess.call(
            _command("move", "nothing"),
            env=_environment(server.path),
            stderr=pipe,
            timeout=SECONDS,
        )

    assert code == 5


def test_missing_daemon_exits_8_and_names_socket(tmp_path: Path) -> None:
    path = tmp_path / "nobody.sock"

    done = _run(path, "status")

    assert done.returncode == 8
    assert f"Error [E-UNREACHABLE]: no daemon on {path}" in done.stderr
    assert done.stdout == ""


def test_error_is_json_when_json_is_requested(tmp_path: Path) -> None:
    done = _run(tmp_path / "nobody.sock", "status", "-o", "json")

    error = json.loads(done.stdout)["error"]
    assert (error["code"], error["exit"]) == ("E-UNREACHABLE", 8)


def test_unresponsive_daemon_times_out(tmp_path: Path) -> None:
    path = tmp_path / "silent.sock"
    with socket.socket(socket.AF_UNIX) as silent:
        silent.bind(str(path))
        silent.listen()

        done = _run(path, "--timeout", "200ms", "status")

    assert done.returncode == 8
    assert "did not answer in 0.2 s" in done.stderr


def test_status_and_explain_work_without_planner_or_quorum(
    server: ApiServerThread,
) -> None:
    server.on_loop(lambda: setattr(server.backend, "is_planning", False))
    server.on_loop(lambda: setattr(server.backend, "has_quorum", False))

    status = _run(server.path, "status")
    explained = _run(server.path, "explain", "vip")

    assert status.returncode == 0
    assert status.stdout.startswith("prod  FAILED   NO QUORUM 1/3")
    assert explained.returncode == 0
    assert "vip (ocf:clusterd:VIP) is stopped" in explained.stdout


def test_move_preview_times_out_when_planner_hangs(
    server: ApiServerThread,
) -> None:
    server.on_loop(lambda: setattr(server.backend, "is_planning", False))

    moved = _run(server.path, "move", "vip", "n2", "--dry-run")

    assert moved.returncode == 124
    assert "[E-TIMEOUT]: the scheduler process did not respond within" in moved.stderr


def test_simulate_uses_live_state_without_changing_it(
    server: ApiServerThread,
) -> None:
    before = _run(server.path, "status", "-o", "json").stdout

    lost = _run(server.path, "simulate", "--node-fail", "n1")
    nothing = _run(server.path, "simulate")

    assert lost.returncode == 10
    assert "ONE MORE FAILURE LOSES QUORUM" in lost.stdout
    assert nothing.returncode == 0
    after = _run(server.path, "status", "-o", "json").stdout
    assert json.loads(after)["index"] == json.loads(before)["index"]


def test_unknown_resource_suggests_closest(server: ApiServerThread) -> None:
    done = _run(server.path, "move", "vpi", "n2")

    assert done.returncode == 5
    assert 'Error [E-UNKNOWN-RES]: no resource "vpi". Did you mean vip?' in done.stderr


def test_change_without_quorum_exits_7(
    server: ApiServerThread,
) -> None:
    server.on_loop(lambda: setattr(server.backend, "has_quorum", False))

    done = _run(server.path, "standby", "n2")

    assert done.returncode == 7
    assert (
        "[E-NO-QUORUM]: no quorum; nothing was changed. This node sees 1 of 3 votes"
        in done.stderr
    )


def test_move_completes_and_leaves_no_hold(server: ApiServerThread) -> None:
    done = _run(server.path, "move", "vip", "n2", "--wait", "-m", "disk swap")
    status = json.loads(_run(server.path, "status", "-o", "json").stdout)

    assert done.returncode == 0, done.stderr
    assert "vip  n1 → n2" in done.stdout
    assert status["resources"][0]["nodes"] == ["n2"]
    assert status["resources"][0]["note"] == 'moved by alice "disk swap"'
    assert status["holds"] == []


def test_move_is_rejected_if_resource_would_return(tmp_path: Path) -> None:
    text = (
        f"nodes: {{n1: {{}}}}\n{CONFIGURATION}"
        "  location:\n    - {resource: vip, node: n1, score: 1000}\n"
    )
    backend = FakeBackend.with_nodes("n1", "n2", text=text)

    with ApiServerThread(backend, str(tmp_path / "api.sock")).serving() as server:
        done = _run(server.path, "move", "vip", "n2", "--yes")

    assert done.returncode == 1
    assert "Error [E-NOT-STAY]: vip would move back to n1 immediately." in done.stderr
    assert backend.replicated.status.moves == ()


def test_dry_run_changes_nothing_and_exits_10(server: ApiServerThread) -> None:
    before = server.backend.replicated.index

    done = _run(server.path, "standby", "n1", "--dry-run")

    assert done.returncode == 10
    assert "move vip n1 → " in done.stdout
    assert server.backend.replicated.index == before


def test_standby_is_idempotent_and_online_ends_it(
    server: ApiServerThread,
) -> None:
    away = _run(server.path, "standby", "n1", "--wait", "-m", "kernel", "--for", "2h")
    held = json.loads(_run(server.path, "status", "-o", "json").stdout)["holds"]
    again = _run(server.path, "standby", "n1")
    back = _run(server.path, "online", "n1", "--wait")
    after = json.loads(_run(server.path, "status", "-o", "json").stdout)

    assert (away.returncode, again.returncode, back.returncode) == (0, 0, 0)
    assert (held[0]["author"], held[0]["message"]) == ("alice", "kernel")
    assert held[0]["undo"] == "clusterctl online n1"
    assert "n1 is already in standby" in again.stdout
    assert after["holds"] == []
    assert after["nodes"][0]["state"] == "online"


def test_apply_with_wrong_base_version_is_conflict(
    server: ApiServerThread, tmp_path: Path
) -> None:
    file = tmp_path / "site.yaml"
    file.write_text(CONFIGURATION.replace("203.0.113.10", "203.0.113.11"))

    done = _run(server.path, "config", "apply", str(file), "--if-version", "7")

    assert done.returncode == 6
    assert (
        "[E-CONFLICT]: the configuration is now v1, but your change is based on v7"
        in (done.stderr)
    )


def test_config_diff_apply_and_show_round_trip(
    server: ApiServerThread, tmp_path: Path
) -> None:
    file = tmp_path / "site.yaml"
    text = CONFIGURATION.replace("203.0.113.10", "203.0.113.11")
    file.write_text(text)

    before = _run(server.path, "config", "diff", str(file))
    applied = _run(server.path, "config", "apply", "-f", str(file), "--wait")
    after = _run(server.path, "config", "diff", "-", stdin=text)
    shown = _run(server.path, "config", "show")
    since = _run(server.path, "config", "diff", "--version", "1")

    assert before.returncode == 10
    assert "params.ip 203.0.113.10 → 203.0.113.11" in before.stdout
    assert applied.returncode == 0, applied.stderr
    assert "Configuration v2 applied" in applied.stdout
    assert (after.returncode, shown.stdout) == (0, text)
    assert since.returncode == 10


def test_invalid_configuration_is_reported_with_location(
    server: ApiServerThread, tmp_path: Path
) -> None:
    file = tmp_path / "site.yaml"
    file.write_text(CONFIGURATION.replace("resource: vip", "resource: vpi"))

    done = _run(server.path, "config", "apply", str(file))

    assert done.returncode == 64
    assert "unknown resource `vpi`" in done.stderr
    assert f"--> {file}:20:" in done.stderr
    assert server.backend.replicated.version == 1


def test_config_validate_works_without_daemon(tmp_path: Path) -> None:
    good, bad = tmp_path / "good.yaml", tmp_path / "bad.yaml"
    good.write_text(CONFIGURATION)
    bad.write_text("resorces: {}\n")
    nobody = tmp_path / "nobody.sock"

    fine = _run(nobody, "config", "validate", str(good))
    wrong = _run(nobody, "config", "validate", str(bad))

    assert (fine.returncode, wrong.returncode) == (0, 64)
    assert "did you mean `resources`?" in wrong.stderr


def test_usage_error_exits_64_with_help_hint(tmp_path: Path) -> None:
    done = _run(tmp_path / "x", "standby")

    assert done.returncode == 64
    assert "hint: clusterctl standby --help" in done.stderr


def test_events_follow_streams_json_lines_until_interrupted(
    server: ApiServerThread,
) -> None:
    with subprocess.Popen(
        _command("events", "-f", "-o", "json", "--since-index", "0"),
        env=_environment(server.path),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as following:
        assert following.stdout is not None
        first = json.loads(following.stdout.readline())["event"]
        server.on_loop(lambda: server.backend.lose("n3"))
        kinds = [first["kind"]]
        while kinds[-1] != "node-lost":
            kinds.append(json.loads(following.stdout.readline())["event"]["kind"])
        following.send_signal(signal.SIGINT)
        try:
            following.wait(SECONDS)
        finally:
            following.kill()  # Otherwise `with` could block.

    assert first["kind"] == "founded"
    assert following.returncode == 130


def test_wait_returns_when_state_is_reached_or_times_out(
    server: ApiServerThread,
) -> None:
    server.on_loop(lambda: server.backend.lose("n3"))

    lost = _run(server.path, "wait", "n3", "--for", "lost")
    never = _run(server.path, "wait", "n3", "--for", "online", "--timeout", "300ms")

    assert (lost.returncode, never.returncode) == (0, 124)
    assert "n3 is lost after" in lost.stdout
    assert "cluster operations continue" in never.stderr


def test_status_check_uses_nagios_exit_codes(server: ApiServerThread) -> None:
    fine = _run(server.path, "status", "--check")
    server.on_loop(lambda: server.backend.lose("n3"))
    warned = _run(server.path, "status", "--check")
    no_daemon = _run(f"{server.path}.not", "status", "--check")

    assert (fine.returncode, warned.returncode, no_daemon.returncode) == (0, 1, 3)
    assert fine.stdout.startswith("CLUSTER OK: 3 of 3 nodes online")
    assert "node n3 is lost" in warned.stdout


def test_completion_offers_names_and_is_silent_without_daemon(
    server: ApiServerThread, tmp_path: Path
) -> None:
    environment = {
        **_environment(server.path),
        "_CLUSTERCTL_COMPLETE": "bash_complete",
        "COMP_WORDS": "clusterctl standby ",
        "COMP_CWORD": "2",
    }
    no_daemon = {**environment, "CLUSTERD_SOCKET": str(tmp_path / "no.sock")}

    offered, silent = (
        subprocess.run(
            _command(),
            env=each,
            capture_output=True,
            text=True,
            timeout=SECONDS,
            check=False,
        )
        for each in (environment, no_daemon)
    )

    assert [line.partition(",")[2] for line in offered.stdout.split()] == [
        "n1",
        "n2",
        "n3",
    ]
    assert (silent.stdout.strip(), silent.stderr) == ("", "")


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_completion_script_is_printed_without_daemon(
    shell: str, tmp_path: Path
) -> None:
    done = _run(tmp_path / "nobody.sock", "completion", shell)

    assert done.returncode == 0
    assert "_CLUSTERCTL_COMPLETE" in done.stdout


@pytest.mark.parametrize(
    "command", ["status", "move", "standby", "resource", "node", "cluster", "config"]
)
def test_common_command_imports_no_heavy_modules(command: str) -> None:
    probe = (
        f"import sys; import clusterd.cli.commands.{command}, clusterd.cli.main;"
        "print(' '.join(sorted(sys.modules)))"
    )

    loaded = subprocess.run(
        [sys.executable, "-c", probe],
        capture_output=True,
        text=True,
        timeout=SECONDS,
        check=True,
    ).stdout.split()

    heavy = {"rich", "grpc", "lxml", "yaml", "cryptography", "asyncio", "google"}
    heavy |= {"ssl", "tarfile", "subprocess"}
    heavy |= (
        set() if command in ("cluster", "config") else {"pathlib"}
    )  # These read files.
    assert heavy & {each.partition(".")[0] for each in loaded} == set()
    assert "clusterd.model.configuration" not in loaded


def test_applying_a_file_does_not_load_the_configuration_model() -> None:
    probe = (
        "import sys, clusterd.cli.commands.config_apply;"
        "import clusterd.config.includes.expansion;"
        "assert 'clusterd.model.resource' not in sys.modules"
    )

    subprocess.run([sys.executable, "-c", probe], timeout=SECONDS, check=True)


def test_cluster_init_token_and_join(tmp_path: Path) -> None:
    fresh = FakeBackend()
    with ApiServerThread(fresh, str(tmp_path / "a.sock")).serving() as server:
        lonely = _run(server.path, "status")
        founded = _run(server.path, "cluster", "init", "--cluster", "prod")
        token = _run(server.path, "cluster", "token")
        again = _run(server.path, "cluster", "init")
    other = FakeBackend(node=fresh.node)
    with ApiServerThread(other, str(tmp_path / "b.sock")).serving() as server:
        wrong = _run(server.path, "cluster", "join", "bad-token")
        joined = _run(server.path, "cluster", "join", "-", stdin=token.stdout)

    assert lonely.returncode == 1
    assert "clusterctl cluster init" in lonely.stderr
    assert founded.stdout.startswith("cluster prod created on n1")
    assert again.returncode == 6
    assert wrong.returncode == 1
    assert joined.returncode == 0, joined.stderr


def _on_terminal(path: str, *args: str, answer: str) -> tuple[int, str]:
    """Run a command on a pseudo-terminal, answer its prompt and return its output."""
    main, terminal = pty.openpty()
    with subprocess.Popen(
        _command(*args),
        env={**_environment(path), "TERM": "xterm", "COLUMNS": "120"},
        stdin=terminal,
        stdout=terminal,
        stderr=terminal,
    ) as running:
        os.close(terminal)
        os.write(main, answer.encode())
        output = b"".join(iter(lambda: _read(main), b""))
        running.wait(SECONDS)
    os.close(main)
    return running.returncode, output.decode()


def _read(main: int) -> bytes:
    try:
        return os.read(main, 65_536)
    except OSError:  # EIO: the other end of the terminal is closed.
        return b""


def test_terminal_shows_plan_prompt_progress_and_undo(server: ApiServerThread) -> None:
    code, output = _on_terminal(server.path, "standby", "n1", answer="y\n")

    assert code == 0, output
    plan, question, result = (
        output.index("move vip n1 → "),
        output.index("Proceed?"),
        output.index("Done in"),
    )
    assert plan < question < result
    assert "vip started on n" in output
    assert "To undo: clusterctl online n1" in output


def test_declined_prompt_changes_nothing(server: ApiServerThread) -> None:
    before = server.backend.replicated.index

    code, output = _on_terminal(server.path, "standby", "n1", answer="n\n")

    assert (code, server.backend.replicated.index) == (130, before), output


def test_status_watch_refreshes_until_interrupted(server: ApiServerThread) -> None:
    main, terminal = pty.openpty()
    with subprocess.Popen(
        _command("status", "-w0.1"),
        env={**_environment(server.path), "TERM": "xterm", "COLUMNS": "120"},
        stdin=terminal,
        stdout=terminal,
        stderr=terminal,
    ) as watching:
        os.close(terminal)
        seen = ""
        while "quorum 3/3" not in seen:
            seen += _read(main).decode(errors="replace")
        server.on_loop(lambda: server.backend.lose("n3"))
        while "LOST" not in seen:
            seen += _read(main).decode(errors="replace")
        watching.send_signal(signal.SIGINT)
        while _read(main):
            pass
        watching.wait(SECONDS)
    os.close(main)

    assert watching.returncode == 130


def test_sanitized_report_has_pseudonyms_and_is_not_overwritten(
    server: ApiServerThread, tmp_path: Path
) -> None:
    target = tmp_path / "fault.tar.gz"

    done = _run(server.path, "report", str(target), "--sanitize")
    again = _run(server.path, "report", str(target))

    assert done.returncode == 0, done.stderr
    with tarfile.open(target) as bundle:
        files = {
            each.name.partition("/")[2]: bundle.extractfile(each).read().decode()  # type: ignore[union-attr]
            for each in bundle
        }
    status = json.loads(files["status.json"])
    assert [each["name"] for each in status["nodes"]] == ["node1", "node2", "node3"]
    assert "alice" not in files["history.json"]
    assert files["machines/node3/uname-a.txt"] == "Linux node3\n"
    assert again.returncode == 64, "an existing file is not overwritten"


def test_operation_list_and_metrics_on_idle_cluster(server: ApiServerThread) -> None:
    operations = _run(server.path, "operation", "list", "-o", "json")
    metrics = _run(server.path, "metrics")

    assert json.loads(operations.stdout)["items"] == []
    assert metrics.stdout == "clusterd_quorum 1.0\n"
