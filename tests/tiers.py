"""Pytest plugin that sorts tests into tiers and skips what cannot run here.

`scripts/test` first has it write an inventory, which lists the tests of each stage.
A stage then imports only its own files; see tests/README.md.
"""

import functools
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from scripts.run_tests import HOWTO, LIGHT, PARALLEL, TIERS, UNTIMED

LAB_PROGRAMS = ("bridge", "haproxy", "ip", "nft", "nsenter", "pgrep", "unshare")
PURE_DIRECTORIES = re.compile(
    r"tests/(cluster|corpus|properties|unit/"
    r"(config|coordinator|executor|membership|model|node|policy|raft|sim|state|views))/"
)
"""Tests of the pure packages, which take the time as an argument."""
TIMED_IMPORTS = re.compile(
    r"^\s*(from|import) (asyncio|concurrent|signal|socket|subprocess|threading|time"
    r"|scripts\.lab|tests\.fakes\.(api_server|console|lbaas|web_site)"
    r"|tests\.(process|unit\.(api|cli|daemon|web)))\b",
    re.MULTILINE,
)
"""A file with one of these imports may have a real timeout."""
QUICK = (
    *("unit", "golden", "tidy/test_repository.py"),
    *("agents/test_dummy.py", "lab/test_cluster.py"),
)
"""The paths below `tests` that plain `scripts/test` runs."""
NOT_QUICK = (
    # These use much CPU time, mostly for whole clusters or generated input.
    *("unit/node", "unit/sim", "unit/api/test_protocol.py", "unit/cli/test_dry_run.py"),
    *("unit/web", "unit/config/keepalived/test_placement.py"),
    *("unit/cli/test_lasting_stops.py", "unit/cli/test_rollouts.py"),
    *("unit/cli/test_backup.py", "unit/views/test_incident_alerts.py"),
    *("unit/coordinator/test_remote_scheduling.py", "unit/host/test_build.py"),
    *("unit/config/cib/test_document.py", "unit/config/keepalived/test_syntax.py"),
    *("unit/tools/test_cib_file.py", "unit/builtin_agents/test_galera_activity.py"),
    # These need more than `scripts/prepare test` installs.
    *("unit/installer", "unit/octavia_provider"),
)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--tier",
        action="append",
        choices=TIERS,
        help="run only the tests of this tier (may be repeated)",
    )
    parser.addoption(
        "--inventory",
        type=Path,
        metavar="FILE",
        help="only write the tests of each stage of scripts/test to FILE",
    )
    parser.addoption(
        "--inventory-stage",
        metavar="NAME",
        help="read the inventory instead, and run only the tests of this stage",
    )
    parser.addoption(
        "--quick",
        action="store_true",
        help="collect only the files that plain scripts/test runs",
    )
    parser.addoption(
        "--gate", action="store_true", help="leave out the tests marked variation"
    )
    parser.addoption("--long", action="store_true", help="also run tests marked long")


def tier_of(item: pytest.Item) -> str:
    """Return the one tier that runs this test."""
    markers = ("smoke", "databases", "lab", "process", "sim")
    default = "sim" if item.nodeid.startswith("tests/sim/") else "fast"
    return next((e for e in markers if item.get_closest_marker(e)), default)


def stage_of(item: pytest.Item) -> str:
    """Return the stage of `scripts/test` that runs this test."""
    tier = tier_of(item)
    if tier == "sim" or item.get_closest_marker("untimed"):
        return UNTIMED
    if tier == "fast" and _is_untimed(item.path, item.config):
        return UNTIMED
    if tier in ("process", "lab") and item.get_closest_marker("light"):
        return LIGHT
    if tier == "lab" and item.path.parent.name == HOWTO:
        return HOWTO
    return PARALLEL if tier == "fast" or item.get_closest_marker("parallel") else tier


@functools.cache
def _is_untimed(file: Path, config: pytest.Config) -> bool:
    is_pure = PURE_DIRECTORIES.match(os.path.relpath(file, config.rootpath))
    return bool(is_pure) and not TIMED_IMPORTS.search(file.read_text())


@functools.cache
def _stage_paths(config: pytest.Config) -> set[Path]:
    """Return the files of the requested stage, and the directories above them."""
    inventory = json.loads(config.getoption("--inventory").read_text())
    tests = inventory[config.getoption("--inventory-stage")]
    files = [config.rootpath / name for name in {e.partition("::")[0] for e in tests}]
    return {path for file in files for path in (file, *file.parents)}


def _is_left_out_of_quick(path: Path, tests: Path) -> bool:
    def is_in(names: tuple[str, ...]) -> bool:
        return any(path.is_relative_to(tests / each) for each in names)

    is_test_file = path.is_relative_to(tests) and path.match("test_*.py")
    return is_in(NOT_QUICK) or (is_test_file and not is_in(QUICK))


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    tests = config.rootpath / "tests"
    if config.getoption("--quick") and _is_left_out_of_quick(collection_path, tests):
        return True
    is_stage = config.getoption("--inventory-stage") is not None
    return True if is_stage and collection_path not in _stage_paths(config) else None


@pytest.hookimpl(wrapper=True)
def pytest_pycollect_makeitem(name: str):
    """Apply `long_except`, `variation_except` and `variation_except_first`.

    An unknown ID is an error, so that a case always remains.
    """
    made = yield
    cases = made if isinstance(made, list) else []
    for mark in ("long", "variation"):
        if cases and (kept := cases[0].get_closest_marker(f"{mark}_except")):
            unknown = set(kept.args) - {each.callspec.id for each in cases}
            if unknown or not kept.args:
                message = f"{name}: {kept.name} needs case IDs: {unknown}"
                raise pytest.UsageError(message)
            for each in cases:
                if each.callspec.id not in kept.args:
                    each.add_marker(mark)
    if cases and _keeps_only_first_case(cases[0]):
        for each in [e for e in cases if not e.get_closest_marker("long")][1:]:
            each.add_marker("variation")
    return made


def _keeps_only_first_case(case: pytest.Item) -> bool:
    markers = {each.name for each in case.iter_markers()}
    names_its_cases = bool(markers & {"long_except", "variation_except"})
    return "variation_except_first" in markers and not names_its_cases


def is_variation(item: pytest.Item) -> bool:
    """Return whether `--gate` leaves out this test."""
    is_exempt = item.get_closest_marker("in_gate") is not None
    markers = item.own_markers if is_exempt else item.iter_markers()
    return any(each.name == "variation" for each in markers)


@pytest.hookimpl(tryfirst=True)
def pytest_runtestloop(session: pytest.Session) -> bool | None:
    """Write the inventory instead of running tests, also if a module is broken."""
    file = session.config.getoption("--inventory")
    if file is None or session.config.getoption("--inventory-stage") is not None:
        return None
    inventory: dict[str, list[str]] = {}
    for item in session.items:
        inventory.setdefault(stage_of(item), []).append(item.nodeid)
    file.write_text(json.dumps(inventory))
    return True


@pytest.hookimpl(tryfirst=True)  # Before xdist reads the group markers.
def pytest_collection_modifyitems(
    config: pytest.Config, items: list[pytest.Item]
) -> None:
    tiers = config.getoption("--tier") or TIERS
    stage = config.getoption("--inventory-stage")

    def is_wanted(item: pytest.Item) -> bool:
        if config.getoption("--gate") and is_variation(item):
            return False
        return tier_of(item) in tiers and stage in (None, stage_of(item))

    config.hook.pytest_deselected(items=[e for e in items if not is_wanted(e)])
    items[:] = filter(is_wanted, items)
    if stage == UNTIMED:  # The longest files first, so that the workers end together.
        simulating = {each.path for each in items if tier_of(each) == "sim"}
        items.sort(key=lambda each: each.path not in simulating)
    if stage == "lab":  # The matrix needs both cores, so it runs after `light` ends.
        items.sort(key=lambda each: each.path.parent.name == "matrix")
    for item in items:
        if tier_of(item) not in ("fast", "sim"):
            # With `-n`, two clusters at once would disturb each other's timing.
            item.add_marker(pytest.mark.xdist_group("machine"))


@pytest.hookimpl(tryfirst=True)  # Before the test's own `skipif` gives another reason.
def pytest_runtest_setup(item: pytest.Item) -> None:
    if item.get_closest_marker("long") and not item.config.getoption("--long"):
        pytest.skip("marked long; add --long")
    if item.get_closest_marker("lab") and (reason := _why_no_lab()):
        pytest.skip(reason)


@functools.cache
def _why_no_lab() -> str:
    """Return why this process cannot build lab hosts, or "" if it can."""
    if os.geteuid() != 0:
        return "the lab needs root"
    if missing := [name for name in LAB_PROGRAMS if shutil.which(name) is None]:
        return f"the lab needs these programs in PATH: {', '.join(missing)}"
    namespaces = ("--net", "--mount", "--pid", "--uts", "--ipc", "--fork")
    probe = subprocess.run(
        ["unshare", *namespaces, "true"], capture_output=True, text=True, check=False
    )
    return (
        f"the lab needs namespaces: {probe.stderr.strip()}" if probe.returncode else ""
    )
