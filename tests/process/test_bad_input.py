"""Messages and exit codes for invalid configurations and broken agents."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.process.local_daemon import LocalDaemon, machines

pytestmark = [pytest.mark.process, pytest.mark.variation]

GOOD = """\
cluster: {name: demo}
resources:
  good: {agent: "clusterd:Dummy"}
"""
METADATA = """\
if [ "$1" = meta-data ]; then
    cat <<END
<?xml version="1.0"?>
<resource-agent name="Test" version="1"><version>1.1</version>
<longdesc>A test.</longdesc><shortdesc>A test.</shortdesc><parameters/>
<actions><action name="start" timeout="5s"/><action name="stop" timeout="5s"/>
<action name="monitor" timeout="5s" interval="10s"/></actions></resource-agent>
END
    exit 0
fi
"""
STUB_AGENT = METADATA + '[ "$1" = monitor ] && exit 7\n[ "$1" = stop ] && exit 0\n'
"""A stub agent with metadata, monitor (always stopped) and stop; append its start."""


@pytest.fixture(scope="module")
def node() -> Iterator[LocalDaemon]:
    """Run a one-node cluster whose resource `good` must survive every test."""
    with machines("n1") as (lone,):
        lone.bootstrap()
        assert lone.apply(GOOD).returncode == 0
        lone.wait("good", lambda: lone.resource("good")["state"] == "started")
        yield lone


@pytest.fixture(autouse=True)
def healthy(node: LocalDaemon) -> None:
    def only_good_runs() -> bool:
        resources = node.status()["resources"]
        return [(each["name"], each["state"]) for each in resources] == [
            ("good", "started")
        ]

    node.wait("the initial state before the test", only_good_runs)


def _with(agent: str, more: str = "") -> str:
    return f'{GOOD}  bad: {{agent: "test:{agent}"{more}}}\n'


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        pytest.param(b"resources: [a, b", "unclosed bracket or brace", id="no YAML"),
        pytest.param(b"resources: {\x00}", "", id="a zero byte"),
        pytest.param(b"cluster: {name: \xff\xfe}", "UTF-8", id="no UTF-8"),
        pytest.param(b"", "the file contains no configuration", id="empty"),
        pytest.param(b"- 1\n- 2\n", "", id="a list"),
        pytest.param(b"resources: {a: &x [*x]}", "", id="a loop"),
        pytest.param(
            b"resources:\n  vip: {agent: 'clusterd:VIP', agnet: x}\n",
            "did you mean `agent`",
            id="a typo",
        ),
    ],
)
def test_invalid_file_is_rejected_with_location(
    node: LocalDaemon, tmp_path: Path, content: bytes, expected: str
) -> None:
    file = tmp_path / "wrong.yaml"
    file.write_bytes(content)
    before = node.status()["config"]

    done = node.ctl("config", "apply", str(file), "--yes", "--no-wait")

    assert done.returncode == 64, done
    assert "wrong.yaml:" in done.stderr
    assert expected in done.stderr
    assert "nothing was changed" in done.stderr
    assert node.status()["config"] == before


def test_all_errors_in_file_are_reported_together(node: LocalDaemon) -> None:
    text = """\
resources:
  a: {agent: "clusterd:Dumy"}
  b: {agent: "clusterd:Dummy", params: {stat: x}}
  c: {agent: "clusterd:VIP", params: {prefix: 24}}
"""

    done = node.apply(text)

    assert done.returncode == 64
    for expected in (
        "did you mean `ocf:clusterd:Dummy`",
        "did you mean `state`",
        "`ip`",
    ):
        assert expected in done.stderr
    assert "nothing was changed" in done.stderr


def test_missing_file_is_reported_without_traceback(node: LocalDaemon) -> None:
    done = node.ctl("config", "apply", "/nowhere/cluster.yaml", "--yes")

    assert done.returncode == 64
    assert "/nowhere/cluster.yaml" in done.stderr
    assert "Traceback" not in done.stderr


@pytest.mark.parametrize(
    ("text", "mode", "expected"),
    [
        pytest.param("exit 0", 0o644, "is it executable? try chmod +x", id="no x bit"),
        pytest.param("sleep 1000", 0o755, "did not return `meta-data`", id="hangs"),
        pytest.param("exit 127", 0o755, "exit status 127", id="exits 127"),
        pytest.param(
            "head -c 8000000 /dev/zero", 0o755, "invalid `meta-data`", id="megabytes"
        ),
        pytest.param("echo '<a>'", 0o755, "invalid `meta-data`", id="no XML"),
        pytest.param("kill -9 $$", 0o755, "interrupted by SIGKILL", id="killed"),
    ],
)
def test_agent_without_valid_metadata_is_rejected_with_reason(
    node: LocalDaemon, text: str, mode: int, expected: str
) -> None:
    file = node.agent("Silent", text, mode=mode)

    done = node.apply(_with("Silent"))

    assert done.returncode == 64, done
    assert "agent `ocf:test:Silent` cannot be used: " in done.stderr
    assert expected in done.stderr
    assert str(file) in done.stderr
    assert "cluster.yaml:4:" in done.stderr


@pytest.mark.long
def test_hanging_meta_data_does_not_block_other_agents(node: LocalDaemon) -> None:
    for number in range(9):
        node.agent(f"Asleep{number}", "sleep 1000")
    node.agent("Fine", STUB_AGENT + "exit 0")
    lines = "".join(f'  bad{n}: {{agent: "test:Asleep{n}"}}\n' for n in range(9))

    done = node.apply(f'{GOOD}  fine: {{agent: "test:Fine"}}\n{lines}')

    assert done.returncode == 64, done
    assert done.stderr.count("did not return `meta-data`") == 9
    assert "test:Fine` cannot" not in done.stderr


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        pytest.param("sleep 1000", "did not complete within 1s", id="hangs"),
        pytest.param("exit 127", "a command in the agent was not found", id="127"),
        pytest.param(
            "head -c 8000000 /dev/urandom; head -c 8000000 /dev/urandom >&2\n"
            "printf '\\nthe disk is on fire\\n' >&2; exit 1",
            "the disk is on fire",
            id="megabytes",
        ),
        pytest.param("kill -9 $$", "interrupted by SIGKILL", id="killed"),
        pytest.param("exit 77", "exit status 77", id="no such code"),
    ],
)
def test_failed_start_is_shown_in_status_with_reason(
    node: LocalDaemon, text: str, expected: str
) -> None:
    node.agent("Bad", STUB_AGENT + text)
    good = node.resource("good")

    applied = node.apply(_with("Bad", ", operations: {start: {timeout: 1s}}"))
    seen = []

    def is_shown() -> bool:  # The start is retried, so each status may differ.
        seen.append(node.must("status").stdout)
        return expected in seen[-1] and "bad is down: start failed on n1" in seen[-1]

    node.wait("the failure", is_shown)

    assert applied.returncode == 0, applied
    assert "clusterctl cleanup bad" in seen[-1]
    assert "\x1b" not in seen[-1]
    assert "failed: start of bad failed on n1" in node.log
    assert node.resource("good") == good
    assert node.apply(GOOD).returncode == 0
    node.wait("its end", lambda: "bad" not in node.ctl("status").stdout)


def test_fixed_agent_runs_after_cleanup(node: LocalDaemon) -> None:
    state = node.directory / "state"
    program = METADATA + (
        f'case "$1" in start) touch {state};; stop) rm -f {state};; '
        f"monitor) [ -e {state} ] || exit 7;; esac"
    )
    file = node.agent("Frail", program)
    often = ", operations: {monitor: {interval: 1s}}"
    assert node.apply(_with("Frail", often)).returncode == 0
    node.wait("a start", lambda: node.resource("bad")["state"] == "started")

    file.chmod(0o644)
    node.must("cleanup", "bad")
    node.wait("a failure", lambda: "try chmod +x" in node.ctl("status").stdout)
    assert state.exists(), "a resource that cannot be stopped keeps running"
    file.chmod(0o755)
    node.must("cleanup", "bad")

    node.wait("a start", lambda: node.resource("bad")["state"] == "started")
    assert node.apply(GOOD).returncode == 0
    node.wait("its end", lambda: not state.exists())


def test_witness_options_on_another_node_get_a_warning():
    with machines("n1") as (lone,):
        lone.stop()
        lone.start("--address", "127.0.0.1")

        assert "--name and --address apply only to a witness" in lone.log
