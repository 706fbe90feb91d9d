"""`clusterctl agent` without a daemon: run, validate, lint, new and trace."""

import json
import os
import signal
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

from scripts.lab.waiting import wait_for_exit, wait_for_text

pytestmark = [
    pytest.mark.process,
    pytest.mark.light,
    pytest.mark.variation_except_first,
]

SECRET = "hunter2"  # noqa: S105  # Test value.
SHOP = """#!/bin/sh
# A file is the resource.
state="$HA_RSCTMP/clusterctl-test-$OCF_RESOURCE_INSTANCE"
case "$1" in
    start) echo "$OCF_RESKEY_port" >"$state" ;;
    stop) rm -f "$state" ;;
    monitor) [ -e "$state" ] || exit 7 ;;
    validate-all)
        [ "$OCF_RESKEY_port" -gt 0 ] && exit 0
        echo "ocf-exit-reason:no such port" >&2
        exit 6 ;;
    meta-data) cat <<END
<resource-agent name="Shop" version="1.0">
  <version>1.1</version>
  <longdesc lang="en">A shop.</longdesc>
  <shortdesc lang="en">A shop</shortdesc>
  <parameters>
    <parameter name="port" required="1">
      <longdesc lang="en">Where.</longdesc>
      <shortdesc lang="en">Where</shortdesc>
      <content type="integer"/>
    </parameter>
    <parameter name="password" private="1">
      <longdesc lang="en">A secret.</longdesc>
      <shortdesc lang="en">A secret</shortdesc>
      <content type="string"/>
    </parameter>
  </parameters>
  <actions>
    <action name="start" timeout="1s"/>
    <action name="stop" timeout="2s"/>
    <action name="monitor" timeout="20s" interval="10s"/>
    <action name="validate-all" timeout="5s"/>
    <action name="meta-data" timeout="5s"/>
  </actions>
</resource-agent>
END
        ;;
    *) exit 3 ;;
esac
"""


@dataclass(frozen=True, slots=True)
class CommandResult:
    """The exit code and output of a command."""

    code: int
    out: str
    err: str

    def data(self) -> dict[str, object]:
        """Return the document on stdout."""
        found = json.loads(self.out)
        assert isinstance(found, dict)
        return found


def agent(*words: str | Path) -> CommandResult:
    """Run `clusterctl agent WORDS`."""
    command = [sys.executable, "-m", "clusterd.cli.main", "agent", *map(str, words)]
    done = subprocess.run(command, check=False, capture_output=True, text=True)
    return CommandResult(done.returncode, done.stdout, done.stderr)


@pytest.fixture
def shop(tmp_path: Path) -> Path:
    """Return an agent that is not installed."""
    file = tmp_path / "Shop"
    file.write_text(SHOP)
    file.chmod(0o755)
    return file


@pytest.mark.parametrize("pattern", ["VIP", "clusterd:V*", "ocf:clusterd:V*"])
def test_list_matches_a_type_or_a_name_as_written_in_a_configuration(
    pattern: str,
) -> None:
    assert agent("list", pattern, "-o", "name").out == "ocf:clusterd:VIP\n"


def test_show_prints_parameters_and_operations(shop: Path) -> None:
    document = agent("show", shop, "-o", "json").data()

    parameters = [(e["name"], e["private"]) for e in document["parameters"]]
    assert parameters == [("port", False), ("password", True)]
    assert document["operations"][2]["interval"] == 10


def test_run_maps_agent_result_to_exit_code(shop: Path) -> None:
    name = ("--instance", f"t{os.getpid()}")
    actions = ("monitor", "start", "monitor", "stop", "monitor", "nonsense")
    codes = [agent("run", shop, each, "port=80", *name).code for each in actions]

    assert codes == [2, 0, 0, 0, 2, 1]


def test_run_json_has_code_meaning_and_reason(shop: Path) -> None:
    document = agent("run", shop, "validate-all", "port=0", "-o", "json").data()

    assert (document["code"], document["meaning"]) == (6, "not configured")
    assert document["reason"] == "no such port"
    assert document["outcome"] == "done"


def test_secret_parameter_is_shown_only_with_show_secrets(
    shop: Path, tmp_path: Path
) -> None:
    (tmp_path / "secret").write_text(f"{SECRET}\n")
    words = ("run", shop, "stop", "port=1", f"password=@{tmp_path}/secret")

    hidden = agent(*words, "-o", "json", "--environment")
    shown = agent(*words, "-o", "json", "--environment", "--show-secrets")

    assert SECRET not in hidden.out + hidden.err
    environment = shown.data()["environment"]
    assert isinstance(environment, dict)
    assert environment["OCF_RESKEY_password"] == SECRET


def test_secret_in_agent_output_is_masked(shop: Path) -> None:
    shop.write_text(SHOP.replace("stop) ", 'stop) echo "<$OCF_RESKEY_password>"; '))
    words = ("run", shop, "stop", "port=1", f"password={SECRET}")

    hidden, shown = agent(*words), agent(*words, "--show-secrets")

    assert "<(hidden: --show-secrets)>" in hidden.out
    assert SECRET not in hidden.out
    assert f"<{SECRET}>" in shown.out


@pytest.mark.variation
def test_timeout_comes_from_metadata_or_option(tmp_path: Path, shop: Path) -> None:
    shop.write_text(SHOP.replace("start) ", "start) sleep 30; "))

    by_advice = agent("run", shop, "start", "port=1")
    by_hand = agent("run", shop, "start", "port=1", "--timeout", "200ms")

    assert (by_advice.code, by_hand.code) == (124, 124)
    assert "within 1s" in by_advice.out
    assert "within 0.2s" in by_hand.out


@pytest.mark.parametrize(
    ("number", "code"),
    [(signal.SIGINT, 130), (signal.SIGTERM, 130), (signal.SIGKILL, -signal.SIGKILL)],
)
def test_interrupted_run_leaves_no_agent_or_runner(
    number: int, code: int, shop: Path, tmp_path: Path
) -> None:
    pid_file = tmp_path / "pid"
    body = f"start) echo $$ $PPID >{pid_file}; sleep 300; "
    shop.write_text(SHOP.replace("start) ", body))
    words = ("agent", "run", str(shop), "start", "port=1", "--timeout", "1min")
    command = [sys.executable, "-m", "clusterd.cli.main", *words]

    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as running:
        agent, runner = map(int, wait_for_text(pid_file).split())
        running.send_signal(number)
        assert running.wait(10) == code

    wait_for_exit(agent)
    wait_for_exit(runner)


@pytest.mark.variation
def test_recurring_monitor_gets_interval_and_check_level(shop: Path) -> None:
    shop.write_text(
        SHOP.replace("monitor) ", "monitor) env | grep -E 'LEVEL|interval|name'; ")
    )

    result = agent("run", shop, "monitor", "--interval", "10s", "--level", "10")

    assert "OCF_CHECK_LEVEL=10" in result.out
    assert "OCF_RESKEY_CRM_meta_interval=10000" in result.out
    assert "OCF_RESKEY_CRM_meta_name=monitor" in result.out
    assert "CRM_meta" not in agent("run", shop, "monitor").out


@pytest.mark.parametrize(
    ("words", "code", "expected"),
    [
        (("port=80",), 0, "valid"),
        (("prt=80",), 64, 'unknown parameter "prt" (did you mean "port"?)'),
        ((), 64, '"port" is required'),
        (("port=many",), 64, "must be an integer"),
        (("port=0",), 64, "validate-all returned 6: no such port"),
        (("port",), 64, "expected NAME=VALUE"),
        (("port=1", "port=2"), 64, "given twice"),
        (("port=@/nowhere",), 64, "no such file"),
        ((f"port={'x' * 70_000}",), 64, "longer than 65536"),
    ],
)
def test_validate_checks_metadata_then_runs_validate_all(
    shop: Path, words: tuple[str, ...], code: int, expected: str
) -> None:
    result = agent("validate", shop, *words)

    assert result.code == code
    assert expected in result.out + result.err


@pytest.mark.long
def test_lint_finds_nothing_in_correct_agent(shop: Path) -> None:
    result = agent("lint", shop, "port=80", "--lifecycle")

    assert (result.code, result.out.splitlines()[0]) == (
        0,
        "ocf:local:Shop: 0 errors, 0 hints",
    )


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("#!/bin/sh", "#!/bin/nowhere", "interpreter /bin/nowhere from the"),
        ("#!/bin/sh\n", "#!/bin/sh\r\n", "CR LF"),
        ("#!/bin/sh\n", "", "does not name an interpreter"),
        pytest.param(
            "<version>1.1</version>", "", "missing `<version>`", marks=pytest.mark.long
        ),
        ("rm -f", "rm", "`stop` returned 1"),
        pytest.param(
            "exit 7", "exit 1", "a probe must return 7", marks=pytest.mark.long
        ),
        pytest.param("exit 3", "exit 0", "unimplemented", marks=pytest.mark.long),
        pytest.param(
            "rm -f",
            "trap '' TERM; sleep 60; rm",
            "`stop` took longer than 2 s",
            marks=pytest.mark.long,
        ),
        pytest.param(
            "rm -f",
            "exit 77; rm",
            "exit status 77, which OCF does not define",
            marks=pytest.mark.long,
        ),
        pytest.param(
            "rm -f",
            "kill -SEGV $$; rm",
            "`stop`: interrupted by SIGSEGV",
            marks=pytest.mark.long,
        ),
    ],
)
def test_lint_reports_agent_defect(
    shop: Path, old: str, new: str, expected: str
) -> None:
    shop.write_text(SHOP.replace(old, new, 1))

    assert expected in agent("lint", shop, "port=80", "--lifecycle").out


@pytest.mark.variation
def test_lint_shows_the_last_error_of_an_agent_that_cannot_run(shop: Path) -> None:
    shop.write_text("#!/usr/bin/env python3\nimport absent_library\n")

    assert "No module named 'absent_library'" in agent("lint", shop).out


def test_lint_rejects_non_executable_agent(shop: Path) -> None:
    shop.chmod(0o644)

    result = agent("lint", shop)

    assert result.code == 2
    assert "not executable (chmod 755)" in result.out


@pytest.mark.parametrize(
    "language", ["python", pytest.param("shell", marks=pytest.mark.long)]
)
def test_new_agent_passes_lint_and_is_not_overwritten(
    language: str, tmp_path: Path
) -> None:
    file = tmp_path / "My_Shop"

    assert agent("new", file, "--language", language).code == 0
    result = agent("lint", file, "--lifecycle")
    assert (result.code, result.out.splitlines()[0]) == (
        0,
        "ocf:local:My_Shop: 0 errors, 0 hints",
    )
    assert agent("new", file).code == 6
    assert agent("new", tmp_path / "my.shop").code == 64


def test_trace_goes_to_stderr_and_keeps_result(shop: Path) -> None:
    result = agent("trace", shop, "validate-all", "port=0")

    assert "+ [ 0 -gt 0 ]" in result.err
    assert "reason: no such port" in result.out
    assert result.code == 1


@pytest.mark.variation
def test_python_trace_omits_the_standard_library(tmp_path: Path) -> None:
    file = tmp_path / "Mine"
    assert agent("new", file).code == 0

    result = agent("trace", file, "meta-data")

    assert "Mine(4): " in result.err
    assert "importlib" not in result.err


def test_shipped_agent_is_found_by_type() -> None:
    result = agent("show", "VIP")

    assert (result.code, result.out.splitlines()[0][:16]) == (0, "ocf:clusterd:VIP")


def test_missing_agent_file_exits_5() -> None:
    result = agent("show", "./nowhere/Shop")

    assert result.code == 5
    assert "/nowhere/Shop does not exist" in result.err


def test_shell_template_reports_its_process_in_a_monitor(tmp_path: Path) -> None:
    file, watch = tmp_path / "Shop", tmp_path / "watch"
    agent("new", file, "--language", "shell")
    environment = {
        "PATH": os.environ["PATH"],
        "HA_RSCTMP": str(tmp_path),
        "OCF_RESOURCE_INSTANCE": "shop",
        "CLUSTERD_WATCH": str(watch),
    }

    def run(action: str) -> None:
        subprocess.run([file, action], env=environment, check=True)

    run("start")
    try:
        started = watch.read_text()
        watch.unlink()
        run("monitor")
        assert watch.read_text() == started
    finally:
        run("stop")
