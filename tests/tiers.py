"""Pytest plugin that sorts tests into tiers and skips what cannot run here.

`scripts/test` runs one pytest process per tier; see tests/README.md.
"""

import functools
import os
import shutil
import subprocess

import pytest

TIERS = ("fast", "smoke", "process", "databases", "lab")
LAB_PROGRAMS = ("bridge", "haproxy", "ip", "nft", "nsenter", "pgrep", "unshare")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--tier", choices=TIERS, help="run only the tests of this tier")
    parser.addoption("--long", action="store_true", help="also run tests marked long")


def tier_of(item: pytest.Item) -> str:
    """Return the one tier that runs this test."""
    markers = ("smoke", "databases", "lab", "process")
    return next((e for e in markers if item.get_closest_marker(e)), "fast")


@pytest.hookimpl(tryfirst=True)  # Before xdist reads the group markers.
def pytest_collection_modifyitems(
    config: pytest.Config, items: list[pytest.Item]
) -> None:
    if tier := config.getoption("--tier"):
        others = [item for item in items if tier_of(item) != tier]
        config.hook.pytest_deselected(items=others)
        items[:] = [item for item in items if tier_of(item) == tier]
    for item in items:
        if tier_of(item) != "fast":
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
