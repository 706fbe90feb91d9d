"""Planned work on a declared load balancer loses no request."""

import pytest

from tests.lab.balanced_cluster import SCENARIOS, balanced_cluster

pytestmark = pytest.mark.lab

SLOW_REQUEST = 0.4
COMMON = ("move", "standby", "restart-members")


def assert_lossless(*names: str) -> None:
    """Run these scenarios, which share a frontend, under traffic."""
    with balanced_cluster(SCENARIOS[names[0]][0]) as balanced:
        with balanced.traffic(slow=SLOW_REQUEST) as results:
            for name in names:
                SCENARIOS[name][1](balanced)
            balanced.await_requests()
        assert {each.host for each in results} == {"c", "n1", "n2", "n3"}
        assert [each for each in results if each.error] == []


def test_move_standby_and_rolling_restart_lose_no_request() -> None:
    assert_lossless(*COMMON)


@pytest.mark.long
@pytest.mark.parametrize("name", [each for each in SCENARIOS if each not in COMMON])
def test_other_planned_work_loses_no_request(name: str) -> None:
    assert_lossless(name)
