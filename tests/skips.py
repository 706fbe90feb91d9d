"""Pytest plugin for `--no-skips`: a test that lacks a tool fails instead of skipping.

The merge gate uses it, so that a feature cannot go untested because its real
counterpart is missing from `scripts/prepare.py`.
"""

import re

import pytest

ALLOWED = (
    "marked long",
    # Data from outside the repository, which a plain clone does not have.
    "--(adoption|corpus|compat|raft-scenarios)",
    # Properties of the machine that no package changes.
    "needs a cgroup that limits memory",
    "cgroup v1",
    "needs RabbitMQ 4",  # Debian 12 has 3.10.
    "needs --postgresql with version",  # It has 15.
)
"""Patterns for the only reasons to skip under `--no-skips`."""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--no-skips",
        action="store_true",
        help="fail a test that would be skipped, except as tests/skips.py allows",
    )


def skip_reason(report: pytest.TestReport | pytest.CollectReport) -> str:
    """Return why a test or module was skipped, or was expected to fail."""
    if hasattr(report, "wasxfail"):
        return f"expected to fail: {report.wasxfail}"
    return report.longrepr[2].removeprefix("Skipped: ")


@pytest.hookimpl(wrapper=True, tryfirst=True)  # Outside pytest's own wrapper.
def pytest_runtest_makereport(item: pytest.Item):
    return _fail_if_skipped((yield), item.config)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_make_collect_report(collector: pytest.Collector):
    return _fail_if_skipped((yield), collector.config)


def _fail_if_skipped(report, config: pytest.Config):
    if report.skipped and config.getoption("--no-skips"):
        reason = skip_reason(report)
        if not hasattr(report, "wasxfail") and not re.search("|".join(ALLOWED), reason):
            report.outcome = "failed"
            report.longrepr = (
                f"cannot skip with --no-skips: {reason}\n"
                "hint: scripts/prepare all must install what the test needs"
            )
    return report
