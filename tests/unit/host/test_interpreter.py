"""No child process imports code from its working directory."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

import clusterd
from clusterd.host.interpreter import interpreter_arguments, module_command

ROOT = Path(clusterd.__file__).parents[1]


@pytest.mark.parametrize("decoy", ["clusterd/__init__.py", "argparse.py"])
def test_module_ignores_a_decoy_in_the_working_directory(tmp_path, decoy):
    (tmp_path / decoy).parent.mkdir(exist_ok=True)
    (tmp_path / decoy).write_text("raise SystemExit('decoy')")

    def run(*command: str) -> subprocess.CompletedProcess[str]:
        environment = {**os.environ, "PYTHONPATH": str(ROOT)}
        return subprocess.run(
            command,
            cwd=tmp_path,
            env=environment,
            capture_output=True,
            text=True,
            check=False,
        )

    assert "decoy" in run(sys.executable, "-m", "clusterd.guard", "--help").stderr
    assert "usage" in run(*module_command("clusterd.guard", "--help")).stdout


def test_children_of_a_checkout_run_that_checkout():
    program = (
        "import os, sys; sys.path[0] = os.getcwd()\n"  # As `python -m` does.
        "from clusterd.host.interpreter import PYTHON, forget_working_directory\n"
        "forget_working_directory(); os.chdir('/')\n"
        "child = 'import clusterd; print(clusterd.__file__)'\n"
        "os.execv(PYTHON[0], [*PYTHON, '-c', child])"
    )
    output = subprocess.check_output(
        [sys.executable, "-c", program], cwd=ROOT, text=True
    )

    assert output.strip() == clusterd.__file__


def test_command_lines_of_older_versions_have_the_same_arguments():
    old = (sys.executable, "-m", "clusterd.runner")

    assert interpreter_arguments(old) == old[1:]
    assert interpreter_arguments(module_command("clusterd.runner")) == old[1:]


def test_no_program_starts_python_without_the_helper():
    files = (*ROOT.glob("clusterd/**/*.py"), *ROOT.glob("resource_agents/[A-Z]*"))
    pattern = re.compile(r'sys\.executable,\s*"-[mc]"')

    assert [each.name for each in files if pattern.search(each.read_text())] == []
