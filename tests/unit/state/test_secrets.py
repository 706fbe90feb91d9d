"""Which running resources have not loaded the new value of a secret."""

import pytest

from clusterd.model.agent import RELOAD
from clusterd.model.configuration import Configuration
from clusterd.state.command import CleanUp, Configure, SetSecret
from clusterd.views.secrets import unloaded_problems
from tests.unit.state.log import N1, N2, a_primitive, admitted

PARAMS = {"password": "secret:pw"}


def _set(log, name="pw", stamp="b", **more):
    log.accepted(SetSecret(name=name, stamp=stamp, node=N1, **more))


def _reported(log):
    return [each["what"] for each in unloaded_problems(log.state)]


def _run(log, action, node=N1):
    log.answer(log.order(node, action, "app", params=PARAMS))


@pytest.fixture
def log():
    log = admitted(N1, N2)
    configuration = Configuration(resources=(a_primitive("app"),))
    log.accepted(
        Configure(text="", configuration=configuration, base=log.state.version)
    )
    log.probe("app")
    _set(log, stamp="a")
    return log


@pytest.mark.parametrize("actions", [["stop"], ["stop", "start"], [RELOAD]])
def test_resource_is_reported_until_it_stops_or_reloads(log, actions):
    _run(log, "start")
    _set(log)
    _run(log, "monitor")
    _set(log, "other")
    assert _reported(log) == ["app"]

    for each in actions:
        _run(log, each)

    assert _reported(log) == []


def test_only_a_cleanup_that_names_the_resource_ends_the_report(log):
    _run(log, "start")
    _set(log)

    log.accepted(CleanUp())
    log.accepted(CleanUp(resource="app", node=N2))
    assert _reported(log) == ["app"]
    log.accepted(CleanUp(resource="app"))
    assert _reported(log) == []


def test_start_in_progress_may_have_read_the_old_value(log):
    start = log.order(N1, "start", "app", params=PARAMS)

    _set(log)
    log.answer(start)

    assert _reported(log) == ["app"]


def test_repeated_value_counts_as_a_change_if_another_came_between(log):
    _run(log, "start")
    _set(log, stamp="b", repeats="a")
    assert _reported(log) == []

    _set(log, stamp="c", repeats="a")

    assert _reported(log) == ["app"]
