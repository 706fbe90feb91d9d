"""Which RabbitMQ node starts first."""

from itertools import product

import pytest

from clusterd.builtin_agents.rabbitmq.start_order import BLANK, DATA, Report, plan_start

MEMBERS = "abc"


def parse(text):
    """Read `a=ab b=- c=`: a ran with b; b is blank; c has data, but no list."""
    pairs = (each.split("=") for each in text.split())
    return {k: Report(BLANK) if v == "-" else Report(DATA, v) for k, v in pairs}


def launched(reports, **facts):
    """Let the members poll and publish their claims; return those that start."""
    for _ in range(3):
        plans = {each: plan_start(each, MEMBERS, reports, **facts) for each in reports}
        for name, plan in plans.items():
            reports[name].has_claim = plan.is_first and bool(reports[name].ran_with)
    return "".join(each for each in plans if not plans[each].wait)


@pytest.mark.parametrize(
    ("reports", "first"),
    [
        pytest.param("a=- b=-", "", id="the-third-may-have-data"),
        pytest.param("a=- b=- c=-", "a", id="first-start"),
        pytest.param("a=- b=b c=bc", "b", id="new-disk"),
        pytest.param("a=- b=abc c=abc", "", id="newest-disk-may-be-unmounted"),
        pytest.param("a=abc b=bc c=c", "c", id="stopped-in-turn"),
        pytest.param("c=c", "c", id="last-one-alone"),
        pytest.param("a=abc b=bc", "", id="last-one-absent"),
        pytest.param("a=abc b=abc c=abc", "a", id="power-failure"),
        pytest.param("a=abc b=bc c=bc", "b", id="power-failure-in-standby"),
        pytest.param("b=bc c=bc", "b", id="without-the-one-in-standby"),
        pytest.param("a=a b=bc c=c", "c", id="majority-before-paused-minority"),
        pytest.param("a=ab b=bc c=ac", "a", id="contradiction"),
        pytest.param("a= b=", "ab", id="khepri"),
        pytest.param("a=a b= c=bc", "abc", id="agent-of-0.6.0"),
    ],
)
def test_node_with_the_newest_data_starts_first(reports, first):
    assert launched(parse(reports)) == first


def test_exactly_one_node_starts_whatever_the_nodes_remember():
    def lists(node):
        one, other = MEMBERS.replace(node, "")
        return [f"{node}={node}{each}" for each in ("", one, other, one + other)]

    for case in product(*map(lists, MEMBERS)):
        assert len(launched(parse(" ".join(case)))) == 1, case


@pytest.mark.parametrize("fact", ["has_lost", "is_patient"])
def test_node_can_wait_for_all_reports(fact):
    assert launched(parse("a=a b=ab"), **{fact: True}) == ""
    assert launched(parse("a=a b=ab c=abc"), **{fact: True}) == "a"


def test_node_that_may_have_started_keeps_a_better_one_waiting():
    reports = parse("a=ab b=ab c=c")
    reports["c"].has_claim = True
    assert "waiting for c to start" in plan_start("a", MEMBERS, reports).wait

    reports["a"].has_claim = True
    assert "waiting for c to let" in plan_start("a", MEMBERS, reports).wait
    assert not plan_start("c", MEMBERS, reports).is_first


def test_wait_names_the_absent_node_and_the_override():
    wait = plan_start("a", MEMBERS, parse("a=abc b=bc")).wait

    assert wait == "waiting for c, which may have newer data (see action `force-boot`)"


@pytest.mark.parametrize(
    ("reports", "failed", "first"),
    [("b=abc c=abc", "a=abc", "b"), ("b=abc c=abc", "a=a", ""), ("c=abc", "a=abc", "")],
)
def test_node_that_cannot_start_is_awaited_only_if_it_ran_last(reports, failed, first):
    assert launched(parse(reports), failed=parse(failed)) == first


@pytest.mark.parametrize("here", MEMBERS)
def test_all_members_name_the_empty_directory_that_they_would_wait_for(here):
    plan = plan_start(here, MEMBERS, parse("a=- b=abc c=abc"))

    assert (plan.needs_operator, "on a is empty" in plan.wait) == (True, True)
