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
@pytest.mark.parametrize(
    ("name", "limit"), [("move", "move-pause"), ("restart-members", "drain-timeout")]
)
def test_clients_see_failures_if_the_wait_is_too_short(name: str, limit: str) -> None:
    with balanced_cluster() as balanced:
        balanced.document["load-balancers"]["web"][limit] = "10ms"
        balanced.apply()
        with balanced.traffic(slow=3.0) as results:
            SCENARIOS[name][1](balanced)
        assert any(each.error for each in results if each.kind == "slow")


@pytest.mark.long
@pytest.mark.parametrize("name", [each for each in SCENARIOS if each not in COMMON])
def test_other_planned_work_loses_no_request(name: str) -> None:
    assert_lossless(name)
