"""Warm start: a forked agent behaves like one in a new interpreter."""

import os
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

import clusterd
from clusterd.host.helpers.runner_protocol import Exited
from clusterd.runner.orphans import MARK
from tests.process.runner_harness import RunnerProcess, run_request, running_runner

pytestmark = [pytest.mark.process, pytest.mark.variation_except_first]

SDK = "#!/usr/bin/env python3\n# clusterd.ocf\n"
EXEC = f"#!{sys.executable} -E\n"  # An option in the first line: never warm.


@pytest.fixture
def runner(tmp_path: Path) -> Iterator[RunnerProcess]:
    """Start a runner that has the SDK preloaded."""
    with running_runner(tmp_path) as started:
        yield started


def both(runner: RunnerProcess, text: str) -> tuple[Exited, Exited]:
    """Run the same program warm and by exec."""
    daemon = runner.connect()
    ends = []
    for name, first in (("warm", SDK), ("cold", EXEC)):
        folder = runner.directory / name
        folder.mkdir()
        agent = folder / "Agent"
        agent.write_text(first + text)
        agent.chmod(0o755)
        environment = {"OCF_RESKEY_x": "ü", "CLUSTERD_RUN": "/run/clusterd"}
        ends.append(daemon.run(run_request(agent, run=name, environment=environment)))
    return ends[0], ends[1]


@pytest.mark.parametrize(
    "text",
    [
        pytest.param("raise SystemExit(7)", id="a number"),
        pytest.param("raise SystemExit(-1)", id="a negative number"),
        pytest.param("raise SystemExit(None)", id="nothing"),
        pytest.param("raise SystemExit('no such thing')", id="a sentence"),
        pytest.param("import os; os._exit(3)", id="without farewell"),
        pytest.param("x = 1", id="by its end"),
        pytest.param("import os; os.kill(os.getpid(), 9)", id="a signal"),
        pytest.param("raise KeyboardInterrupt", id="an interrupt"),
        pytest.param("import atexit; atexit.register(print, 'bye')", id="atexit"),
        pytest.param(
            "import threading, time\n"
            "threading.Thread(target=lambda: (time.sleep(0.1), print('t'))).start()",
            id="a thread that is still at work",
        ),
        pytest.param("print('a'); import sys; sys.stderr.write('b')", id="output"),
    ],
)
def test_exit_status_and_output_match_a_new_interpreter(
    runner: RunnerProcess, text: str
) -> None:
    warm, cold = both(runner, text)

    assert (warm.status, warm.signal) == (cold.status, cold.signal)
    assert warm.stdout == cold.stdout
    assert warm.stderr.splitlines()[-1:] == cold.stderr.splitlines()[-1:]


@pytest.mark.parametrize(
    "question",
    [
        "sys.argv[1:]",
        "os.path.basename(sys.argv[0])",
        "sys.path[0] == os.path.dirname(__file__)",
        "sorted(e for e in os.environ.items() if e[0] not in ('LC_CTYPE', MARK))",
        "os.environ['OCF_RESKEY_x']",
        "os.getenvb(b'OCF_RESKEY_x')",
        "__name__, __doc__, os.path.basename(__file__)",
        "sys.modules['__main__'].__dict__ is globals()",
        "os.getpgid(0) == os.getpid()",
        "sorted(os.listdir('/proc/self/fd'))",
        "os.umask(0), os.getcwd()",
        "signal.getsignal(signal.SIGPIPE), signal.getsignal(signal.SIGTERM)",
        "signal.getsignal(signal.SIGINT) is signal.default_int_handler",
        "signal.pthread_sigmask(signal.SIG_BLOCK, ())",
        "sys.stdin.read(), sys.stdin.isatty(), sys.stdout.encoding, sys.stdout.errors",
        "sys.stdout.line_buffering, sys.stderr.line_buffering, sys.stderr.errors",
        "gc.isenabled(), threading.active_count(), sys.gettrace()",
        "open('/proc/self/comm').read()",
    ],
)
def test_process_state_matches_a_new_interpreter(
    runner: RunnerProcess, question: str
) -> None:
    text = f"import gc, os, signal, sys, threading\nMARK = {MARK!r}\n"
    text += f"print(repr(({question})))\n"

    warm, cold = both(runner, text)

    assert warm.stdout == cold.stdout
    assert warm.stderr == cold.stderr == ""


def test_traceback_has_no_frames_of_the_runner(runner: RunnerProcess) -> None:
    text = "def fail():\n    return 1 / 0\n\nfail()\n"

    warm, cold = both(runner, text)

    directory = str(runner.directory)
    assert warm.status == cold.status == 1
    assert warm.stderr.replace("/warm/", "/cold/").count(directory) == 2
    assert warm.stderr.splitlines()[-1] == "ZeroDivisionError: division by zero"
    assert "clusterd/runner" not in warm.stderr


def test_random_numbers_differ_between_forks(runner: RunnerProcess) -> None:
    text = SDK + "import random\nprint(random.random())\n"
    agent = runner.agent("A", text)
    daemon = runner.connect()

    seen = {
        daemon.run(run_request(agent, run=str(number))).stdout for number in range(3)
    }

    assert len(seen) == 3


def test_changes_by_one_agent_are_invisible_to_the_next(runner: RunnerProcess) -> None:
    text = SDK + "import clusterd.ocf as kit\nprint(vars(kit).pop('mark', 0))\n"
    agent = runner.agent("A", text + "kit.mark = 1\n")
    daemon = runner.connect()

    seen = [
        daemon.run(run_request(agent, run=str(number))).stdout for number in range(2)
    ]

    assert seen == ["0\n", "0\n"]


def test_sdk_is_preloaded_only_for_agents_that_use_it(runner: RunnerProcess) -> None:
    # In two parts: a program that names the kit as a whole counts as ours.
    question = "import sys\nprint('clusterd' '.ocf.program' in sys.modules)\n"
    ours = runner.agent("A", SDK + question)
    foreign = runner.agent("B", f"#!{sys.executable}\n{question}")
    daemon = runner.connect()

    assert daemon.run(run_request(ours, run="1")).stdout == "True\n"
    assert daemon.run(run_request(foreign, run="2")).stdout == "False\n"


def test_agents_are_executed_if_the_preload_fails(tmp_path: Path) -> None:
    with running_runner(tmp_path, "--warm", "no.such.kit") as runner:
        question = "import sys\nprint('clusterd.runner.warm' in sys.modules)\n"
        agent = runner.agent("A", f"#!/usr/bin/env python3\n# no.such.kit\n{question}")

        exited = runner.connect().run(run_request(agent))

    assert (exited.status, exited.stdout) == (0, "False\n")


def test_non_executable_agent_is_rejected(runner: RunnerProcess) -> None:
    agent = runner.agent("A", SDK, mode=0o644)

    exited = runner.connect().run(run_request(agent))

    assert exited.errno == 13


def test_hanging_agent_is_killed_at_the_timeout(runner: RunnerProcess) -> None:
    agent = runner.agent("A", SDK + "import time\nwhile True: time.sleep(9)\n")

    exited = runner.connect().run(run_request(agent, timeout=0.2))

    assert exited.timed_out


def test_agent_internals_and_h11_are_preloaded_but_not_pytest(
    runner: RunnerProcess,
) -> None:
    wanted = {"clusterd.builtin_agents.vip.neighbours", "clusterd.netlink.route", "h11"}
    text = f"import sys\nprint({wanted} - set(sys.modules), 'pytest' in sys.modules)\n"

    exited = runner.connect().run(run_request(runner.agent("A", SDK + text)))

    assert exited.stdout == "set() False\n"


@pytest.mark.parametrize(
    "changed", ["ocf/agent.py", "builtin_agents/galera/election.py", "netlink/route.py"]
)
def test_agents_are_executed_once_a_preloaded_file_changes(
    tmp_path: Path, changed: str
) -> None:
    package = tmp_path / "tree/clusterd"
    shutil.copytree(Path(clusterd.__file__).parent, package)
    with running_runner(tmp_path, prefix=("env", "-C", str(package.parent))) as runner:
        text = "import sys\nprint('clusterd.runner' in sys.modules)\n"
        agent, daemon = runner.agent("A", SDK + text), runner.connect()

        before = daemon.run(run_request(agent, run="1"))
        os.utime(package / changed, (1, 1))
        after = daemon.run(run_request(agent, run="2"))

    assert (before.stdout, after.stdout) == ("True\n", "False\n")
