"""Pytest plugin for `--journal FILE`: record each result at once, and resume from it.

Each line of the file is a JSON list: test ID, outcome, the reason for a skip, seconds
and CPU seconds. A test that the file shows as passed or failed is not run again.
"""

import contextlib
import json
import os
from collections import Counter
from pathlib import Path

import pytest

from scripts.cpu_account import CpuAccount, cpu_account
from scripts.run_tests import read_journal
from tests.skips import skip_reason

_ACCOUNT = pytest.StashKey[CpuAccount]()
_CPU_AT_START = pytest.StashKey[float]()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--journal",
        type=Path,
        metavar="FILE",
        help="append each result to FILE; leave out tests that passed or failed there",
    )


def pytest_configure(config: pytest.Config) -> None:
    if (file := config.getoption("--journal")) is None:
        return
    cleanup = contextlib.ExitStack()
    config.add_cleanup(cleanup.close)
    if account := cleanup.enter_context(cpu_account()):
        account.join()
        config.stash[_ACCOUNT] = account
    if hasattr(config, "workerinput"):
        # Not from the file, which grows: all workers must collect the same tests.
        config.pluginmanager.register(_Resumer(config.workerinput["finished"]))
        return
    recorded = read_journal(file)
    finished = [test for test, each in recorded.items() if each.outcome != "skipped"]
    config.pluginmanager.register(_Resumer(finished))
    config.pluginmanager.register(_Recorder(file))


def _cpu_seconds(config: pytest.Config) -> float:
    """Return the CPU time of this process and of its descendants.

    Without an account, only the children that it has reaped count.
    """
    account = config.stash.get(_ACCOUNT, None)
    return account.seconds() if account else sum(os.times()[:4])


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item) -> None:
    item.stash[_CPU_AT_START] = _cpu_seconds(item.config)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item):
    report = yield
    # xdist sends the attribute to the controller.
    report.cpu_seconds = _cpu_seconds(item.config) - item.stash[_CPU_AT_START]
    return report


class _Resumer:
    """Deselects the tests that an earlier run finished."""

    def __init__(self, finished: list[str]) -> None:
        self._finished = finished

    @pytest.hookimpl(optionalhook=True)
    def pytest_configure_node(self, node) -> None:
        node.workerinput["finished"] = self._finished

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(
        self, config: pytest.Config, items: list[pytest.Item]
    ) -> None:
        finished = set(self._finished)
        config.hook.pytest_deselected(items=[e for e in items if e.nodeid in finished])
        items[:] = [each for each in items if each.nodeid not in finished]


class _Recorder:
    """Appends results. A test has passed only when its teardown has succeeded too."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._passed_calls: set[str] = set()
        self._seconds: Counter[str] = Counter()

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if not report.passed:
            self._append(report)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._seconds[report.nodeid] += report.duration
        if report.passed and report.when == "call":
            self._passed_calls.add(report.nodeid)
        elif not report.passed or report.nodeid in self._passed_calls:
            self._append(report)

    def _append(self, report: pytest.TestReport | pytest.CollectReport) -> None:
        reason = skip_reason(report) if report.skipped else ""
        times = self._seconds[report.nodeid], getattr(report, "cpu_seconds", 0)
        line = [report.nodeid, report.outcome, reason, *(round(e, 3) for e in times)]
        with self._file.open("a") as file:
            # The line break comes first, to end a line that a power cut left partial.
            file.write(f"\n{json.dumps(line)}")
