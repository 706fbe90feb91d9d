"""What all tests share: options and how hard hypothesis tries."""

import os
from pathlib import Path

import pytest
from hypothesis import settings

settings.register_profile("dev", max_examples=50, deadline=None)
settings.register_profile("ci", max_examples=75, deadline=None, derandomize=True)
settings.load_profile(os.environ.get("HYPOTHESIS_PROFILE", "dev"))


def pytest_addoption(parser: pytest.Parser) -> None:
    """Let golden files be accepted, and foreign data be compared with."""
    parser.addoption(
        "--accept",
        action="store_true",
        help="write what came out into the golden files; then review the diff",
    )
    parser.addoption("--long", action="store_true", help="run also what takes minutes")
    parser.addoption(
        "--raft-scenarios",
        type=Path,
        default=None,
        metavar="DIR",
        help="replay the data-driven scenarios of etcd-io/raft found in DIR",
    )
    parser.addoption(
        "--compat",
        type=Path,
        default=None,
        metavar="DIR",
        help="play cases with foreign agents (runner.py and cases/) found in DIR",
    )
    parser.addoption(
        "--compat-case",
        action="append",
        default=[],
        metavar="NAME",
        help="play only this case, or this file of cases (may be repeated)",
    )
    parser.addoption(
        "--corpus",
        type=Path,
        default=None,
        metavar="DIR",
        help="compare decisions with those of Pacemaker found in DIR",
    )
    parser.addoption(
        "--releases",
        type=Path,
        default=None,
        metavar="DIR",
        help="check compatibility with the released versions found in DIR",
    )


def pytest_collection_modifyitems(
    config: pytest.Config, items: list[pytest.Item]
) -> None:
    """Leave out what takes minutes unless asked for; group what needs the machine.

    With several workers (`pytest -n`), one of them runs all tests with processes and
    hosts, one after the other: two clusters at once would disturb each other's times.
    """
    for each in items:
        if each.get_closest_marker("lab") or each.get_closest_marker("process"):
            each.add_marker(pytest.mark.xdist_group("machine"))
    if not config.getoption("--long"):
        reason = pytest.mark.skip(reason="takes minutes: --long")
        for each in items:
            if each.get_closest_marker("long"):
                each.add_marker(reason)
