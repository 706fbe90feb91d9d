"""`on-doubt: start` on three nodes, of which two lose power together."""

import time

import pytest

from scripts.lab.testbed import boot_now
from scripts.lab.topology import lab
from tests.lab.observed_service import GROUP, PAST_THE_LEASE, observed_service

pytestmark = [pytest.mark.lab, pytest.mark.variation]


def test_survivor_of_three_keeps_serving_when_quorum_returns_without_the_holder():
    group = {"members": ["app", "vip"], "meta": {"on-doubt": "start"}}
    with lab(3) as built, observed_service(built) as site:
        holder, survivor, third = site.configure({**GROUP, "groups": {"web": group}})
        site.cut_power(holder)
        site.cut_power(third)
        site.wait("the failover", lambda: site.holders.now == (survivor.name,))
        site.await_service()
        began = boot_now()

        site.boot(third)
        site.wait("quorum", lambda: site.cluster.status_of(survivor)["quorum"]["has"])
        time.sleep(2 * PAST_THE_LEASE)
        site.boot(holder)
        site.await_all_votes()

        site.assert_uninterrupted(began)
