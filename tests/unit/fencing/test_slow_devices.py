"""A device whose every call takes long still fences, or is reported beforehand."""

from dataclasses import replace

import pytest

from clusterd.fencing.agent_result import Answer
from clusterd.fencing.device_check import check_calls, check_results
from clusterd.fencing.views import preview_target
from clusterd.model.fencing import FenceAction
from clusterd.views.fencing import fencing_problems
from tests.fakes.backend import FakeBackend
from tests.unit.fencing.site import MUTE, Site, node, switch


@pytest.mark.parametrize(
    ("timeouts", "limit"),
    [
        ({}, 60.0),
        ({FenceAction.REBOOT: 50.0}, 50.0),
        ({FenceAction.STATUS: 5.0}, 60.0),
        ({FenceAction.STATUS: 90.0}, 90.0),
    ],
)
def test_check_gets_at_least_the_timeout_of_the_off(timeouts, limit):
    site = Site((switch("a", timeouts=timeouts),), seconds=11.0)

    site.submit()
    site.run()

    assert site.succeeded()
    assert (site.call_names(), site.calls[1].timeout) == (["a off", "a status"], limit)


def test_check_that_times_out_fails_the_fencing_and_names_the_setting():
    site = Site((switch("a"),))
    site.script("a", FenceAction.STATUS, MUTE)

    site.submit()
    site.run()

    assert not site.succeeded()
    assert "raise pcmk_status_timeout" in site.result().detail


@pytest.mark.parametrize(
    ("timeouts", "limit"), [({}, 60.0), ({FenceAction.STATUS: 5.0}, 5.0)]
)
def test_device_test_waits_as_long_as_a_fencing_unless_configured(timeouts, limit):
    registry = Site((switch("a", timeouts=timeouts),)).fencer.registry
    view = preview_target(registry, node(1), FenceAction.REBOOT)

    (call,) = check_calls(registry, view, frozenset({node(2)}), "test")
    (result,) = check_results((call,), {call.run: Answer(timed_out=True)})

    assert call.timeout == limit
    assert "raise pcmk_status_timeout" in result.text


def state_with_durations(params, start, monitor):
    device = f"agent: fence:fence_virsh, params: {{{params}}}"
    text = f"resources: {{pdu: {{{device}}}}}"
    state = FakeBackend.with_nodes("n1", "n2", "n3", text=text).state()
    history = {
        key: replace(
            each,
            last=replace(each.last, duration=start),
            monitors={"60": replace(each.last, operation="monitor", duration=monitor)},
        )
        for key, each in state.status.history.items()
    }
    return replace(state, status=replace(state.status, history=history))


@pytest.mark.parametrize(
    ("params", "start", "settings"),
    [
        ("pcmk_host_list: n1", 11.0, ""),
        ("pcmk_host_list: n1, pcmk_status_timeout: 9", 11.0, "pcmk_status_timeout"),
        ("pcmk_host_list: n1, pcmk_status_timeout: 9", 1.0, ""),
        ("pcmk_host_check: status", 11.0, "pcmk_status_timeout"),
        ("", 11.0, "pcmk_status_timeout and pcmk_list_timeout"),
        ("pcmk_list_timeout: 30", 11.0, ""),
    ],
)
def test_monitor_that_is_always_slower_than_a_query_is_a_problem(
    params, start, settings
):
    problems = fencing_problems(state_with_durations(params, start, monitor=12.0))

    expected = [("fence-device-slow", f"raise {settings} of pdu")] if settings else []
    assert [(each["kind"], each["next"]) for each in problems] == expected
