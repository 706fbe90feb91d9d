"""`scripts/test` schedules and resumes its stages, and reports every test."""

import csv
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from scripts.cpu_account import HIERARCHY, cpu_account
from scripts.lab.waiting import wait_for_text
from scripts.run_tests import DURATIONS, JournalEntry, Stage, read_journal
from tests.tiers import NOT_QUICK, QUICK

ROOT = Path(__file__).resolve().parents[2]
RUNNER = (sys.executable, "-m", "scripts.run_tests")
OWN_PIDS = Path("/proc/self/ns/pid")
PLUGINS = 'pytest_plugins = ["tests.skips", "tests.journal", "tests.tiers"]\n'
MARKERS = ("databases", "lab", "light", "long", "parallel", "process", "sim", "untimed")
GATE_MARKERS = ("in_gate", "variation", "variation_except", "variation_except_first")
SETTINGS = "\n ".join(("[pytest]\nmarkers =", "long_except", *GATE_MARKERS, *MARKERS))
ENVIRONMENT = {
    "PYTHONPATH": str(ROOT),
    "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",  # Loading Hypothesis takes seconds.
    "PYTEST_PLUGINS": "xdist.plugin",
}
INTERRUPTED = """\
import pathlib, pytest

pytestmark = [pytest.mark.process, pytest.mark.long]

@pytest.fixture(autouse=True)
def count(request):
    with open("calls", "a") as file:
        print(request.node.name, file=file)

@pytest.fixture
def broken_teardown():
    yield
    raise OSError

def test_a(): pass
def test_b(broken_teardown): pass
def test_c():
    if pathlib.Path("interrupt").exists():
        raise KeyboardInterrupt
def test_d(): pytest.skip("no tool")
@pytest.mark.lab
def test_e(): pass
@pytest.mark.databases
def test_f(): pass
"""
OVERLAPPING = """\
import os, pathlib, pytest

def meet(mode):
    open("fifo", mode).close()  # Blocks until the other tier opens it too.
    pathlib.Path(mode).write_text(os.readlink("/proc/self/ns/pid"))

@pytest.mark.process
def test_process():
    meet("r")
    assert False
@pytest.mark.lab
def test_lab():
    assert pathlib.Path("built").exists()
    open("light", "r").close()  # Both lanes are taken until the light test has run.
    meet("w")
@pytest.mark.lab
@pytest.mark.light
def test_light(): open("light", "w").close()
@pytest.mark.databases
def test_database(): pass
@pytest.mark.sim
def test_simulation():
    assert os.sched_getscheduler(0) == os.SCHED_IDLE
@pytest.mark.untimed
def test_untimed(): test_simulation()
@pytest.mark.process
@pytest.mark.parallel
def test_parallel():
    open("before", "w").close()
    pathlib.Path("parallel").write_text(os.readlink("/proc/self/ns/pid"))
"""
EXITING = """\
import os, pytest

pytestmark = pytest.mark.process

def test_a(): sum(range(10**7))
def test_b(): os._exit(0)
def test_c(): pass
"""
WAITING = """\
import pathlib, pytest, signal

@pytest.fixture
def cluster(request):
    file = pathlib.Path(request.node.name)
    yield file
    file.write_text("torn down")

def wait(file):
    file.write_text("running\\n")
    signal.pause()

@pytest.mark.process
def test_process(cluster): wait(cluster)
@pytest.mark.lab
def test_lab(cluster): wait(cluster)
@pytest.mark.databases
def test_database(): pass
"""
DETACHING = """\
import pytest, subprocess, sys

@pytest.mark.process
def test_a():
    spin = "import time\\nwhile time.process_time() < 1: pass"
    # This returns when the orphan has closed its output.
    subprocess.run(["setsid", "--fork", sys.executable, "-c", spin], stdout=-1)
"""
WRITING = """\
import pathlib, pytest

@pytest.mark.process
def test_process(tmp_path): (tmp_path / "log").touch()
@pytest.mark.lab
def test_lab(tmp_path):
    (tmp_path / "log").touch()
    assert not pathlib.Path("fail").exists()
"""
VARIATIONS = """\
import pytest

pytestmark = pytest.mark.{}
long = pytest.param("a", marks=pytest.mark.long)
cases = pytest.mark.parametrize("case", [long, "b", "c"])

@cases
def test_plain(case): pass
@cases
@pytest.mark.in_gate
@pytest.mark.variation_except("c")
def test_kept(case): pass
@pytest.mark.variation
def test_variation(): pass
"""
SKIPPING = """\
import pytest

@pytest.mark.skipif(True, reason="no tool")
def test_marked(): pass
def test_called(): pytest.skip("no tool")
def test_allowed(): pytest.skip("no --corpus given")
@pytest.mark.long
@pytest.mark.skipif(True, reason="no tool")
def test_long(): pass
"""


def run(project: Path, *words: str) -> tuple[int, str]:
    """Run `scripts/test` without its preparation; return its status and summary."""
    done = subprocess.run(
        [*RUNNER, *words],
        cwd=project,
        env={**os.environ, **ENVIRONMENT},
        capture_output=True,
        text=True,
        check=False,
        timeout=600,
    )
    return done.returncode, done.stdout.partition("== summary")[2]


def durations(project: Path) -> list[dict[str, str]]:
    rows = (project / DURATIONS).read_text().splitlines()
    return list(csv.DictReader(rows, delimiter="\t"))


def take_calls(project: Path) -> list[str]:
    calls = (project / "calls").read_text().split()
    (project / "calls").write_text("")
    return calls


@pytest.fixture(autouse=True)
def temporary_files(tmp_path_factory, monkeypatch):
    directory = tmp_path_factory.mktemp("tmp")
    monkeypatch.setenv("TMPDIR", str(directory))
    return directory


@pytest.fixture
def project(tmp_path: Path) -> Path:
    (tmp_path / "conftest.py").write_text(PLUGINS)
    (tmp_path / "pytest.ini").write_text(SETTINGS)
    (tmp_path / ".gitignore").write_text("calls\ninterrupt\n.*\n__pycache__\n")
    author = ("-c", "user.name=test", "-c", "user.email=test@localhost")
    for words in (("init",), (*author, "commit", "--allow-empty", "--message=x")):
        subprocess.run(["git", *words], cwd=tmp_path, check=True, capture_output=True)
    return tmp_path


@pytest.mark.variation
def test_long_run_resumes_until_the_sources_change(project: Path) -> None:
    (project / "test_x.py").write_text(INTERRUPTED)
    (project / "interrupt").touch()
    assert run(project, "--lab", "--long")[0] == pytest.ExitCode.INTERRUPTED
    assert take_calls(project) == ["test_a", "test_b", "test_c"]
    (project / "interrupt").unlink()

    status, summary = run(project, "--lab", "--long")

    assert take_calls(project)[:2] == ["test_c", "test_d"]
    assert status == pytest.ExitCode.TESTS_FAILED
    assert "process: 2 passed, 1 failed, 1 skipped" in summary
    assert "FAILED test_x.py::test_b" in summary

    (project / "test_x.py").write_text(INTERRUPTED.replace("raise OSError", "pass"))
    assert run(project, "--lab", "--long")[0] == 0
    assert take_calls(project)[:4] == ["test_a", "test_b", "test_c", "test_d"]


@pytest.mark.lab
@pytest.mark.variation
def test_process_and_lab_tiers_overlap_in_separate_pid_namespaces(
    project: Path,
) -> None:
    (project / "test_x.py").write_text(OVERLAPPING)
    for name in ("fifo", "light", "before"):
        os.mkfifo(project / name)
    stages = ["--stage=good=touch good", "--stage=bad=sh -c 'exit 3'"]
    stages.append("--idle=check=sh -c 'chrt --pid $$ >policy; exit 1'")
    stages.append("--before=build=sh -c 'cat before; sleep 2; touch built'")

    status, summary = run(project, "--all", "-n", "0", *stages)

    assert status == pytest.ExitCode.TESTS_FAILED
    assert "process: 0 passed, 1 failed" in summary
    assert "databases: 1 passed, 0 failed" in summary
    assert "lab: 1 passed, 0 failed" in summary
    assert (project / "r").read_text() != (project / "w").read_text()
    assert "untimed: 2 passed, 0 failed" in summary
    assert "light: 1 passed, 0 failed" in summary
    assert (project / "parallel").read_text() == str(OWN_PIDS.readlink())
    assert (project / "good").exists()
    outcomes = {e["stage"]: e["outcome"] for e in durations(project) if e["start"]}
    assert (outcomes["good"], outcomes["bad"]) == ("passed", "failed")
    assert outcomes["check"] == "failed"
    assert "SCHED_IDLE" in (project / "policy").read_text()


@pytest.mark.lab
@pytest.mark.variation
def test_interrupt_tears_down_both_lanes_and_starts_no_stage(project: Path) -> None:
    (project / "test_x.py").write_text(WAITING)
    files = [project / each for each in ("test_process", "test_lab")]
    command = [*RUNNER, "--lab"]

    with subprocess.Popen(command, cwd=project, env=os.environ | ENVIRONMENT) as runner:
        try:
            for each in files:
                wait_for_text(each)
        finally:
            runner.send_signal(signal.SIGINT)

    assert runner.returncode == pytest.ExitCode.INTERRUPTED
    assert [each.read_text() for each in files] == ["torn down"] * 2
    assert {e["outcome"] for e in durations(project) if e["test"]} == {"not run"}


def test_run_fails_and_names_the_tests_that_were_left_out(project: Path) -> None:
    (project / "test_x.py").write_text(EXITING)

    status, summary = run(project, "--lab")

    assert status == pytest.ExitCode.TESTS_FAILED
    assert "NOT RUN test_x.py::test_b\nNOT RUN test_x.py::test_c\n" in summary
    first, *others = (each for each in durations(project) if each["test"])
    assert min(float(first["seconds"]), float(first["cpu_seconds"])) > 0
    assert [each["outcome"] for each in others] == ["not run"] * 2


@pytest.mark.variation
def test_cpu_time_of_a_stage_and_a_file_includes_their_daemons(project: Path) -> None:
    (project / "test_x.py").write_text(DETACHING)

    with cpu_account() as account:
        if account is None:
            pytest.skip(f"needs root and the cgroup v1 hierarchy {HIERARCHY}")
        command = [*account.command_prefix(), *RUNNER, "--lab"]
        subprocess.run(command, cwd=project, env=os.environ | ENVIRONMENT, check=True)
        assert [each for each in account.directory.iterdir() if each.is_dir()] == []

    stage, file, test = (e for e in durations(project) if e["stage"] == "process")
    assert (file["file"], test["test"]) == ("test_x.py", "test_x.py::test_a")
    assert float(stage["cpu_seconds"]) > float(file["cpu_seconds"]) >= 1


def test_broken_module_and_command_fail_the_run_but_not_others(project: Path) -> None:
    (project / "test_x.py").write_text("def test_a(): pass")
    assert run(project, "-n", "0", "--stage=bad=false")[0] == 1
    (project / "test_y.py").write_text("import absent")

    status, summary = run(project, "-n", "0")

    assert status == pytest.ExitCode.TESTS_FAILED
    assert "FAILED test_y.py\n" in summary
    assert "parallel: 1 passed" in summary
    assert "sim, process, databases, lab: not run" in summary


def test_long_except_keeps_the_named_cases_and_refuses_others(project: Path) -> None:
    for name, kept in (("x", "b"), ("y", "absent")):
        (project / f"test_{name}.py").write_text(
            f"import pytest\n@pytest.mark.long_except({kept!r})\n"
            "@pytest.mark.parametrize('case', 'ab')\ndef test_a(case): pass"
        )

    run(project, "--continue-on-collection-errors", "-k", "test")

    assert {e["test"]: e["outcome"] for e in durations(project) if e["test"]} == {
        "test_x.py::test_a[a]": "skipped",
        "test_x.py::test_a[b]": "passed",
        "test_y.py": "failed",
    }


def test_only_the_gate_leaves_out_variations(project: Path) -> None:
    (project / "test_x.py").write_text(VARIATIONS.format("variation"))
    (project / "test_y.py").write_text(VARIATIONS.format("variation_except_first"))

    assert run(project, "--gate", "-n", "0")[0] == 0

    tests = (each for each in durations(project) if "::" in each["test"])
    assert {each["test"] for each in tests if each["outcome"] == "passed"} == {
        "test_x.py::test_kept[c]",
        "test_y.py::test_kept[c]",
        "test_y.py::test_plain[b]",
    }
    assert "parallel: 10 passed" in run(project, "--all", "-n", "0")[1]


@pytest.mark.variation
def test_default_run_imports_only_the_quick_set(project: Path) -> None:
    (project / "tests/unit/node").mkdir(parents=True)
    (project / "tests/unit/test_x.py").write_text("def test_a(): pass")
    others = ("tests/unit/node/test_y.py", "tests/test_z.py")
    for each in others:
        (project / each).write_text("import absent")

    status, summary = run(project, "-n", "0")

    assert (status, "parallel: 1 passed" in summary) == (0, True)
    assert "the rest of fast and smoke" in summary
    summary = run(project, "--all", "-n", "0")[1]
    assert all(f"FAILED {each}\n" in summary for each in others)


def test_paths_of_the_quick_set_exist() -> None:
    assert [e for e in (*QUICK, *NOT_QUICK) if not (ROOT / "tests" / e).exists()] == []


def test_progress_counts_finished_and_failed_tests(tmp_path: Path) -> None:
    (journal := tmp_path / "journal").write_text('["a", "failed"]\n["b", "passed"]')

    stage = Stage(name="lab", command=(), journal=journal, expected=("a", "b", "c"))

    assert stage.progress() == "lab 2/3 (1 failed)"


def test_journal_keeps_a_failure_and_ignores_a_partial_line(tmp_path: Path) -> None:
    journal = tmp_path / "journal"
    journal.write_text('["a", "failed", ""]\n["b", "pas\n["a", "passed", ""]')

    assert read_journal(journal) == {"a": JournalEntry("failed")}


def test_no_skips_fails_every_skip_that_is_not_allowed(project: Path) -> None:
    (project / "test_x.py").write_text(SKIPPING)
    (project / "test_y.py").write_text("import pytest\npytest.importorskip('absent')")

    status, summary = run(
        project, "-k", "test", "--no-skips", "--continue-on-collection-errors"
    )

    assert status == pytest.ExitCode.TESTS_FAILED
    assert "0 passed, 3 failed, 2 skipped" in summary
    for test in ("test_x.py::test_marked", "test_x.py::test_called", "test_y.py"):
        assert f"FAILED {test}\n" in summary


@pytest.mark.variation
def test_stages_have_their_own_temporary_files_which_only_a_failure_keeps(
    project, temporary_files
):
    (project / "test_x.py").write_text(WRITING)
    assert run(project, "--lab")[0] == 0
    assert not list(temporary_files.iterdir())

    (project / "fail").touch()
    status, summary = run(project, "--lab")
    [kept] = temporary_files.iterdir()
    assert status == 1
    assert f"temporary files: {kept}\n" in summary
    assert {each.parents[1].name for each in kept.glob("*/*/log")} == {"lab", "process"}
