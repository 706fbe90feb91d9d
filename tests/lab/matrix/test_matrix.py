"""Every kind of resource under every fault: no overlap, a failover, and a rejoin."""

import itertools

import pytest

from tests.lab.matrix import scenario
from tests.lab.matrix.kinds import KINDS

pytestmark = [pytest.mark.lab, pytest.mark.usefixtures("prerequisites")]

ORIGINS = ("started", "found")
WATCHDOGS = ("bare", "watchdog")
CI_SLICE = {("cut-off", "started", "bare")}


@pytest.mark.parametrize(
    ("fault", "origin", "watchdog"),
    [
        pytest.param(*cell, marks=() if cell in CI_SLICE else pytest.mark.long)
        for cell in itertools.product(scenario.FAULTS, ORIGINS, WATCHDOGS)
    ],
)
def test_no_kind_is_active_twice(tmp_path, fault, origin, watchdog):
    outcome = scenario.run(
        tmp_path,
        KINDS,
        fault=fault,
        found_running=origin == "found",
        watchdog=watchdog == "watchdog",
    )

    assert not outcome.failed, f"logs: {tmp_path}\n{outcome.report()}"
