"""Stepping the wall clock does not affect leases.

Time namespaces do not cover the wall clock, so the daemon and its children run under
libfaketime.
"""

import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from scripts.lab.host import Host
from scripts.lab.testbed import boot_now, wall_now
from tests.lab.observed_cluster import TIMEOUT, ObservedCluster, observed_cluster

pytestmark = pytest.mark.lab

STEP = 1800
"""Seconds; less than the hour by which new certificates are backdated."""


@pytest.fixture
def observed() -> Iterator[ObservedCluster]:
    """Yield a cluster whose nodes read their clock offset from `/srv/clock`."""
    library = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)
    if library is None:
        pytest.skip("needs the Debian package faketime")
    prefix = (
        *(
            "sh",
            "-c",
            'echo +0 >/srv/clock; mount -t tmpfs shm /dev/shm; exec "$@"',
            "-",
        ),
        *("env", f"LD_PRELOAD={library}", "FAKETIME_TIMESTAMP_FILE=/srv/clock"),
        *("FAKETIME_DONT_FAKE_MONOTONIC=1", "FAKETIME_CACHE_DURATION=1"),
        *("FAKETIME_FORCE_MONOTONIC_FIX=0", "NO_FAKE_STAT=1"),
    )
    with observed_cluster(prefix) as started:
        yield started


def _set_clock(node: Host, seconds: int) -> None:
    draft = node.disk / "srv/clock.new"
    draft.write_text(f"{seconds:+}\n")
    draft.rename(node.disk / "srv/clock")


def _has_clock_offset(observed: ObservedCluster, node: Host, seconds: int) -> bool:
    status = observed.cluster.status_of(node)
    return abs(status["now_wall"] - wall_now() - seconds) < TIMEOUT


@pytest.mark.parametrize("step", [-STEP, pytest.param(STEP, marks=pytest.mark.long)])
def test_clock_steps_move_nothing_and_the_lease_still_expires(
    observed: ObservedCluster, step: int
) -> None:
    """Holder and peers step in opposite directions, and back during the partition."""
    cluster, holder = observed.cluster, observed.holder()
    began, booted = time.monotonic(), boot_now()
    steps = [(each, step if each is holder else -step) for each in cluster.lab.nodes]
    for node, seconds in steps:
        _set_clock(node, seconds)
    cluster.wait(
        "stepped", lambda: all(_has_clock_offset(observed, *e) for e in steps), TIMEOUT
    )
    enough = observed.writes.acknowledged + 10  # Two leases at least.
    cluster.wait("writes", lambda: observed.writes.acknowledged >= enough, TIMEOUT)

    assert len(observed.beacon.sightings.since(began)) == 1, "the service was restarted"
    assert not [each for each in cluster.history(0) if each["kind"] == "node-lost"]

    holder.cut_off()
    for node, seconds in steps:
        _set_clock(node, -seconds)
    cluster.wait(
        "moved", lambda: len(observed.beacon.sightings.since(began)) > 1, TIMEOUT
    )
    assert holder.pids("beacon.py") == []
    holder.reconnect()
    cluster.wait("everything runs", observed.is_converged, TIMEOUT)

    assert observed.holders.overlap_seconds(booted) == 0
    assert observed.writes.audit() == []
