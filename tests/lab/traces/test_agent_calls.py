"""One recording agent gets the same calls under real Pacemaker and under clusterd.

Both are compared with the stored recording of Pacemaker, which `--accept` rewrites.
Each class has one cluster for all scenarios.
"""

import pytest

from tests.lab.systemd_host import can_boot_systemd
from tests.lab.traces.managers import Clusterd, Pacemaker, running
from tests.traces.expectations import mismatch
from tests.traces.recording import pacemaker_steps, store_pacemaker_steps
from tests.traces.scenarios import SCENARIOS, play
from tests.traces.steps import order_violations, steps_of, without_repeats

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long,
    pytest.mark.skipif(not can_boot_systemd(), reason="needs systemd and cgroup v2"),
    pytest.mark.parametrize("scenario", SCENARIOS, ids=str),
]


@pytest.fixture(scope="class")
def manager(request, tmp_path_factory):
    with running(request.cls.kind, tmp_path_factory.mktemp("calls")) as found:
        yield found


class TestPacemaker:
    kind = Pacemaker

    def test_calls_equal_the_recording(self, manager, scenario, pytestconfig):
        calls = play(scenario, manager)

        assert order_violations(calls) == []
        # If Pacemaker stores a failure's attributes after a transition has begun,
        # it aborts that transition and sends the pre-notification again.
        found = without_repeats(steps_of(calls))
        if pytestconfig.getoption("--accept"):
            store_pacemaker_steps(scenario, found)
        assert found == pacemaker_steps(scenario)


class TestClusterd:
    kind = Clusterd

    def test_calls_differ_only_as_documented(self, manager, scenario):
        found = mismatch(scenario, play(scenario, manager))

        assert not found, found
