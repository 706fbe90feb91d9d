"""`clusterctl agent` without any daemon: run, validate, lint, new, trace."""

import json
import os
import signal
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

from scripts.lab.waiting import wait_for_exit, wait_for_text

pytestmark = pytest.mark.process

SECRET = "hunter2"  # noqa: S105  # Nobody's.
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
class Said:
    """How a command ended."""

    code: int
    out: str
    err: str

    def data(self) -> dict[str, object]:
        """Return the document on stdout."""
        found = json.loads(self.out)
        assert isinstance(found, dict)
        return found


def agent(*words: str | Path) -> Said:
    """Run `clusterctl agent WORDS`."""
    command = [sys.executable, "-m", "clusterd.cli.main", "agent", *map(str, words)]
    done = subprocess.run(command, check=False, capture_output=True, text=True)
    return Said(done.returncode, done.stdout, done.stderr)


@pytest.fixture
def shop(tmp_path: Path) -> Path:
    """Return an agent that is not installed."""
    file = tmp_path / "Shop"
    file.write_text(SHOP)
    file.chmod(0o755)
    return file


def test_one_operation_at_a_time(shop: Path) -> None:
    """The exit code says how it went: 2 is "not running"."""
    name = ("--instance", f"t{os.getpid()}")
    actions = ("monitor", "start", "monitor", "stop", "monitor", "nonsense")
    codes = [agent("run", shop, each, "port=80", *name).code for each in actions]

    assert codes == [2, 0, 0, 0, 2, 1]


def test_the_answer_for_a_program_has_everything(shop: Path) -> None:
    """Code, meaning, reason, output."""
    told = agent("run", shop, "validate-all", "port=0", "-o", "json").data()

    assert (told["code"], told["meaning"]) == (6, "not configured")
    assert told["reason"] == "no such port"
    assert told["outcome"] == "done"


def test_a_secret_is_shown_only_when_asked_for(shop: Path, tmp_path: Path) -> None:
    """It comes from a file, so that `ps` does not show it either."""
    (tmp_path / "secret").write_text(f"{SECRET}\n")
    words = ("run", shop, "stop", "port=1", f"password=@{tmp_path}/secret")

    hidden = agent(*words, "-o", "json", "--environment")
    shown = agent(*words, "-o", "json", "--environment", "--show-secrets")

    assert SECRET not in hidden.out + hidden.err
    environment = shown.data()["environment"]
    assert isinstance(environment, dict)
    assert environment["OCF_RESKEY_password"] == SECRET


def test_a_secret_that_an_agent_prints_is_struck_out(shop: Path) -> None:
    """Users paste such output into tickets."""
    shop.write_text(SHOP.replace("stop) ", 'stop) echo "<$OCF_RESKEY_password>"; '))
    words = ("run", shop, "stop", "port=1", f"password={SECRET}")

    hidden, shown = agent(*words), agent(*words, "--show-secrets")

    assert "<(hidden: --show-secrets)>" in hidden.out
    assert SECRET not in hidden.out
    assert f"<{SECRET}>" in shown.out


def test_the_time_limit_is_the_agents_advice(tmp_path: Path, shop: Path) -> None:
    """Or the user's; a killed action exits as other time-outs do."""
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
def test_an_interrupted_run_kills_the_agent(
    number: int, code: int, shop: Path, tmp_path: Path
) -> None:
    """However the command ends, neither agent nor runner is left behind."""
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


def test_a_recurring_monitor_has_interval_and_level(shop: Path) -> None:
    """Without an interval it is a probe."""
    shop.write_text(
        SHOP.replace("monitor) ", "monitor) env | grep -E 'LEVEL|interval|name'; ")
    )

    told = agent("run", shop, "monitor", "--interval", "10s", "--level", "10")

    assert "OCF_CHECK_LEVEL=10" in told.out
    assert "OCF_RESKEY_CRM_meta_interval=10000" in told.out
    assert "OCF_RESKEY_CRM_meta_name=monitor" in told.out
    assert "CRM_meta" not in agent("run", shop, "monitor").out


@pytest.mark.parametrize(
    ("words", "code", "told"),
    [
        (("port=80",), 0, "valid"),
        (("prt=80",), 64, 'parameter "prt" unknown (did you mean "port"?)'),
        ((), 64, '"port" is required'),
        (("port=many",), 64, "is an integer"),
        (("port=0",), 64, "validate-all says 6: no such port"),
        (("port",), 64, "not NAME=VALUE"),
        (("port=1", "port=2"), 64, "given twice"),
        (("port=@/nowhere",), 64, "no such file"),
        ((f"port={'x' * 70_000}",), 64, "longer than 65536"),
    ],
)
def test_parameters_are_checked_before_anything_runs(
    shop: Path, words: tuple[str, ...], code: int, told: str
) -> None:
    """By the description first, then by the agent."""
    said = agent("validate", shop, *words)

    assert said.code == code
    assert told in said.out + said.err


def test_a_good_agent_has_nothing_to_mend(shop: Path) -> None:
    """Neither in its words nor in what it does."""
    said = agent("lint", shop, "port=80", "--lifecycle")

    assert (said.code, said.out.splitlines()[0]) == (
        0,
        "ocf:local:Shop: 0 errors, 0 hints",
    )


@pytest.mark.parametrize(
    ("old", "new", "told"),
    [
        ("#!/bin/sh", "#!/bin/nowhere", "/bin/nowhere, named in its first line"),
        ("#!/bin/sh\n", "#!/bin/sh\r\n", "CR LF"),
        ("#!/bin/sh\n", "", "does not name an interpreter"),
        pytest.param(
            "<version>1.1</version>", "", "no `<version>`", marks=pytest.mark.long
        ),
        ("rm -f", "rm", "`stop` answers 1"),
        pytest.param("exit 7", "exit 1", "a probe says 7", marks=pytest.mark.long),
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
def test_what_is_wrong_with_an_agent_is_told(
    shop: Path, old: str, new: str, told: str
) -> None:
    """Each in a sentence."""
    shop.write_text(SHOP.replace(old, new, 1))

    assert told in agent("lint", shop, "port=80", "--lifecycle").out


def test_an_agent_without_its_bit_is_not_run(shop: Path) -> None:
    """The commonest mistake of all."""
    shop.chmod(0o644)

    said = agent("lint", shop)

    assert said.code == 2
    assert "not executable (chmod 755)" in said.out


@pytest.mark.parametrize(
    "language", ["python", pytest.param("shell", marks=pytest.mark.long)]
)
def test_a_new_agent_works_and_is_not_overwritten(
    language: str, tmp_path: Path
) -> None:
    """It passes our own judgement; a second `new` refuses."""
    file = tmp_path / "My_Shop"

    assert agent("new", file, "--language", language).code == 0
    said = agent("lint", file, "--lifecycle")
    assert (said.code, said.out.splitlines()[0]) == (
        0,
        "ocf:local:My_Shop: 0 errors, 0 hints",
    )
    assert agent("new", file).code == 6
    assert agent("new", tmp_path / "my.shop").code == 64


def test_a_trace_has_every_line_and_the_answer_stays(shop: Path) -> None:
    """The lines on stderr, the result on stdout, the exit code as without."""
    said = agent("trace", shop, "validate-all", "port=0")

    assert "+ [ 0 -gt 0 ]" in said.err
    assert "reason: no such port" in said.out
    assert said.code == 1


def test_the_shipped_agents_are_known() -> None:
    """By their type alone, as the reference shows them."""
    said = agent("show", "VIP")

    assert (said.code, said.out.splitlines()[0][:16]) == (0, "ocf:clusterd:VIP")


def test_an_unknown_agent_has_a_neighbour() -> None:
    """Exit 5, as for everything that does not exist."""
    said = agent("show", "./nowhere/Shop")

    assert said.code == 5
    assert "there is no file" in said.err
