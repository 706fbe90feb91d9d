"""Names that other processes, scripts and agent authors rely on still exist."""

import importlib
import importlib.util
import subprocess
import sys
import tomllib
from pathlib import Path
from pkgutil import resolve_name

import pytest

import clusterd
from clusterd.host.tool_directory import write_tool_directory
from tests.compat import interfaces
from tests.compat.release import LATEST, RELEASES, ROOT

pytestmark = pytest.mark.untimed

NAMES = {kind: set(names) for kind, names in LATEST.fixture("names").items()}


@pytest.mark.parametrize("kind", interfaces.NAME_LISTS)
def test_released_names_still_exist(kind):
    assert NAMES[kind] - set(interfaces.NAME_LISTS[kind]()) == set()


def test_prefixes_and_service_names_are_unchanged():
    released = LATEST.fixture("constants")

    assert {name: interfaces.constant(name) for name in released} == released


def test_environment_variables_and_event_kinds_are_still_used():
    assert NAMES["literals"] - interfaces.string_literals() == set()


@pytest.mark.parametrize(
    "module",
    [
        "clusterd.__main__",
        "clusterd.guard.__main__",
        "clusterd.runner.__main__",
        "clusterd.planner.__main__",
        "clusterd.runner.unit",
        "clusterd.runner.teardown",
        "clusterd.host.machine_facts",
    ],
)
def test_module_started_by_a_released_daemon_is_a_program(module):
    source = Path(importlib.util.find_spec(module).origin).read_text()

    assert module.endswith("__main__") or 'if __name__ == "__main__":' in source


def test_launchers_keep_their_targets():
    """Installed launchers and a running daemon's tool wrapper name these."""
    scripts = {
        "clusterd": "clusterd.daemon.main:main",
        "clusterctl": "clusterd.cli.main:main",
        "clusterd-web": "clusterd.web.main:main",
        "clusterd-python": "clusterd.tools.python:main",
    }
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]

    assert scripts.items() <= project["scripts"].items()
    assert all(callable(resolve_name(each)) for each in scripts.values())


def test_octavia_entry_points_keep_their_targets():
    """A running Octavia has read these from the installed metadata."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]

    assert {each["clusterd"] for each in project["entry-points"].values()} >= {
        "clusterd.octavia_provider.driver:Driver",
        "clusterd.octavia_provider.agent:run",
    }


def test_released_tool_wrapper_runs_the_current_code(tmp_path):
    wrapper = tmp_path / "crm_attribute"
    wrapper.write_text(
        f"import sys\nsys.path.insert(0, {str(ROOT)!r})\n"
        "from clusterd.tools.program import main\n"
        f"sys.exit(main({str(tmp_path / 'api.sock')!r}))\n"
    )

    output = subprocess.check_output([sys.executable, "-IS", wrapper, "--version"])

    assert output.strip()


def test_tools_for_agents_are_still_installed(tmp_path):
    write_tool_directory(tmp_path, tmp_path / "api.sock")

    assert NAMES["tools"] - {each.name for each in tmp_path.iterdir()} == set()


def test_sdk_modules_keep_their_import_paths():
    # A released runner or daemon imports these two late, from the new files.
    late = ("clusterd.runner.unit_bus", "clusterd.net.pem_checks")
    for module in (*NAMES["SDK modules"], *late):
        assert importlib.import_module(module)


def _accepts_released_calls(old, new):
    positional = [each.rstrip("=") for each in old if not each.startswith("*")]
    now_positional = [each.rstrip("=") for each in new if not each.startswith("*")]
    names = {each.strip("*=") for each in old}
    required = {each.strip("*") for each in old if not each.endswith("=")}
    return (
        now_positional[: len(positional)] == positional
        and names <= {each.strip("*=") for each in new}
        and required >= {each.strip("*") for each in new if not each.endswith("=")}
    )


def test_client_and_sdk_accept_released_calls():
    changed = {
        path: (released, interfaces.parameters(path))
        for path, released in LATEST.fixture("python").items()
        if not _accepts_released_calls(released.split(), interfaces.parameters(path))
    }

    assert changed == {}


def test_version_differs_from_the_releases():
    """`cluster upgrade finalize` recognizes older members only by their version."""
    assert clusterd.__version__ not in {each.version for each in RELEASES}
