"""Options, Hypothesis profiles and garbage collection settings shared by all tests."""

import gc
import os
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

pytest_plugins = ["tests.skips", "tests.journal", "tests.tiers"]

# By itself, pytest explains a failed assertion only in a test module.
pytest.register_assert_rewrite(
    "tests.cluster.databases.cluster",
    "tests.cluster.fencing.site",
    "tests.cluster.pairs",
    "tests.cluster.status.slow_site",
    "tests.lab.leased_addresses",
    "tests.lab.self_reset_site",
    "tests.lab.systemd_host",
    "tests.unit.config.cib.texts",
    "tests.unit.executor.bench",
    "tests.unit.views.alert_cluster",
)

UNTIMED = settings(deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.register_profile("dev", UNTIMED, max_examples=50)
settings.register_profile("ci", UNTIMED, max_examples=20, derandomize=True)
settings.register_profile("long", UNTIMED, max_examples=100)
settings.load_profile(os.environ.get("HYPOTHESIS_PROFILE", "dev"))

GC_THRESHOLD = 20_000
"""Allocations between two collections. Python's default is 700."""


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Exempt the imported modules and the collected tests from garbage collection.

    Otherwise each full collection scans them, and the simulator runs one per seed.
    """
    gc.disable()
    try:
        return (yield)
    finally:
        gc.collect()
        gc.freeze()
        gc.set_threshold(GC_THRESHOLD)
        gc.enable()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--accept",
        action="store_true",
        help="rewrite the golden files with the actual output; review the diff",
    )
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
        help="run the third-party agent cases (runner.py and cases/) found in DIR",
    )
    parser.addoption(
        "--compat-case",
        action="append",
        default=[],
        metavar="NAME",
        help="run only this case, or this file of cases (may be repeated)",
    )
    parser.addoption(
        "--corpus",
        type=Path,
        default=None,
        metavar="DIR",
        help="compare decisions with those of Pacemaker found in DIR",
    )
    parser.addoption(
        "--adoption",
        type=Path,
        default=None,
        metavar="DIR",
        help="import and run the *.crm and keepalived *.conf files found in DIR",
    )
    parser.addoption(
        "--postgresql",
        type=Path,
        default=max(Path("/usr/lib/postgresql").glob("*/bin"), default=None),
        metavar="DIR",
        help="test the PostgreSQL agent with the programs in this directory",
    )
    parser.addoption(
        "--redis",
        type=Path,
        default=Path("/usr/bin"),
        metavar="DIR",
        help="test the Redis agent with the valkey-server or redis-server in DIR",
    )
    parser.addoption(
        "--planned-seconds",
        type=float,
        default=1200.0,
        metavar="SECONDS",
        help="the duration of the planned work that must send no alert",
    )
    parser.addoption(
        "--haproxy",
        type=Path,
        default=None,
        metavar="FILE",
        help="run the tests of declared load balancers' agent with this HAProxy",
    )


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("--long"):
        settings.load_profile("long")
    if program := config.getoption("--haproxy"):
        os.environ["CLUSTERD_TEST_HAPROXY"] = str(program.resolve(strict=True))


@pytest.fixture
def helpers_from_checkout(monkeypatch):
    """Let child processes import this checkout, and not the installed copy.

    A planner refuses a client in the test's process that has another build.
    """
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[1]), prepend=os.pathsep)
