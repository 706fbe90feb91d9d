"""Wall clocks that are set while the cluster runs: no lease is counted by them.

Time namespaces have no wall clock of their own, so libfaketime gives one to the daemon
and to all that it starts.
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
"""Seconds; certificates of a new cluster are valid since an hour."""


@pytest.fixture
def observed() -> Iterator[ObservedCluster]:
    """Yield a cluster whose nodes read from `/srv/clock` how wrong their clocks are."""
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
def test_steps_move_nothing_and_a_cut_ends_the_lease(
    observed: ObservedCluster, step: int
) -> None:
    """The holder's clock goes one way, the others' the other; and back in the cut."""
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

    assert len(observed.beacon.sightings.since(began)) == 1, (
        "the same process all the time"
    )
    assert not [each for each in cluster.history(0) if each["kind"] == "node-lost"]

    holder.black_hole()
    for node, seconds in steps:
        _set_clock(node, -seconds)
    cluster.wait(
        "moved", lambda: len(observed.beacon.sightings.since(began)) > 1, TIMEOUT
    )
    assert holder.pids("beacon.py") == []
    holder.end_black_hole()
    cluster.wait("everything runs", observed.is_converged, TIMEOUT)

    assert observed.holders.overlap_seconds(booted) == 0
    assert observed.writes.audit() == []
