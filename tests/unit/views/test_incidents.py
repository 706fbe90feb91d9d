"""Grouping history entries into incidents."""

from clusterd.state.documents import HistoryDocument
from clusterd.views.incidents import incident_concerns, incidents


def _entry(
    at: float, kind: str, text: str = "", *, transition: str = "", **fields: str
) -> HistoryDocument:
    return {
        "index": round(at * 10),
        "at_wall": at,
        "kind": kind,
        "text": text or kind,
        "node": fields.get("node", ""),
        "resource": fields.get("resource", ""),
        "author": fields.get("author", ""),
        "cause": fields.get("cause", ""),
        "transition": transition,
        "duration": 0.0,
    }


def _kinds(entries: list[HistoryDocument]) -> list[list[str]]:
    return [[e["kind"] for e in each["entries"]] for each in incidents(entries)]


def test_consequences_join_the_incident_of_their_transition() -> None:
    events = [
        _entry(1, "failed", "monitor of db failed", resource="db"),
        _entry(1.1, "decided", "recover db n1: it failed", transition="2-1"),
        _entry(90, "failed", "start of db failed", transition="2-1", resource="db"),
        _entry(200, "started", "db started", transition="2-1", resource="db"),
    ]

    (found,) = incidents(events)

    assert (found["id"], found["what"]) == (10, "monitor of db failed")
    assert (found["seconds"], found["failures"]) == (199, 2)


def test_different_causes_are_separate_incidents() -> None:
    events = [
        _entry(1, "standby", author="alice"),
        _entry(1.1, "decided", transition="2-1"),
        _entry(1.5, "failed"),
        _entry(1.6, "decided", transition="2-2"),
        _entry(1.7, "stopped", transition="2-1"),
    ]

    assert _kinds(events) == [["standby", "decided", "stopped"], ["failed", "decided"]]


def test_later_failure_joins_neither_another_service_nor_a_cleaned_series() -> None:
    events = [
        _entry(1, "failed", resource="proxy"),
        _entry(1.1, "failed", resource="web"),
        _entry(30, "failed", resource="web"),
        _entry(35, "cleanup", resource="web", author="alice"),
        _entry(60, "failed", resource="web"),
        _entry(70, "failed", resource="proxy"),
    ]

    found = [[e["at_wall"] for e in each["entries"]] for each in incidents(events)]

    assert found == [[1, 1.1, 70], [30], [35], [60]]


def test_one_request_or_fault_with_several_targets_is_one_incident() -> None:
    events = [
        _entry(1, "standby", author="alice", node="n1"),
        _entry(1.1, "standby", author="alice", node="n2"),
        _entry(9, "node-lost", node="n1"),
        _entry(9.1, "coordinator"),
        _entry(9.2, "node-lost", node="n2"),
    ]

    assert list(map(len, _kinds(events))) == [2, 3]


def test_release_of_a_lost_node_joins_the_incident_of_its_loss() -> None:
    events = [
        _entry(1, "node-lost", node="n1"),
        _entry(50, "configured", author="bob"),
        _entry(3600, "node-released", node="n1", author="alice"),
        _entry(3600.1, "decided", "move vip n1 → n2: n1 is lost", transition="2-1"),
    ]

    assert _kinds(events) == [["node-lost", "node-released", "decided"], ["configured"]]
    assert incident_concerns(incidents(events)[0], frozenset({"vip"}))
    assert not incident_concerns(incidents(events)[1], frozenset({"vip"}))


def test_failure_belongs_to_the_configuration_version_that_caused_it() -> None:
    events = [
        _entry(1, "configured", "configuration v1", author="alice"),
        _entry(1.5, "started", transition="2-1"),
        _entry(2, "configured", "configuration v2", author="alice"),
        _entry(2.5, "failed", transition="2-2"),
    ]

    found = [(each["what"], each["failures"]) for each in incidents(events)]

    assert found == [("configuration v1", 0), ("configuration v2", 1)]


def _attempt(at: int, name: str, kind: str = "failed") -> list[HistoryDocument]:
    text, transition = f"start of {name} {kind} on n1", f"2-{at}"
    return [
        _entry(at, "decided", f"start {name} n1: it is stopped", transition=transition),
        _entry(at + 0.5, kind, text, resource=name, transition=transition),
    ]


def test_retries_merge_by_resource_until_one_succeeds() -> None:
    events = [
        *_attempt(10, "db"),
        *_attempt(20, "web:0"),
        _entry(25, "node-lost", node="n3"),
        *_attempt(30, "db"),
        *_attempt(40, "web:1"),
        *_attempt(50, "db", "started"),
        *_attempt(60, "db"),
    ]

    assert [(each["id"], each["what"]) for each in incidents(events)] == [
        (100, "start of db failed 2 times, then succeeded"),
        (200, "start of web failed 2 times"),
        (250, "node-lost"),
        (600, "start of db failed on n1"),
    ]


def test_events_are_in_order_of_time_although_the_log_is_not() -> None:
    events = [_entry(1, "standby"), _entry(1.8, "stopped"), _entry(1.3, "demoted")]

    assert _kinds(events) == [["standby", "demoted", "stopped"]]


def test_start_of_another_instance_is_no_success_of_the_retry() -> None:
    other = _entry(11, "started", resource="web:1", node="n2", transition="2-10")

    (found,) = incidents([*_attempt(10, "web:0"), other])

    assert found["what"] == "start of web:0 failed on n1"


def test_arrival_of_a_node_is_not_part_of_the_incident_of_another() -> None:
    events = [
        _entry(1, "joined", node="n2"),
        _entry(1.1, "joined", node="n3"),
        _entry(1.2, "node-online", node="n2"),
        _entry(1.3, "node-online", node="n3"),
        _entry(9, "node-lost", node="n1"),
        _entry(9.5, "node-online", node="n4"),
    ]

    nodes = [[e["node"] for e in each["entries"]] for each in incidents(events)]

    assert nodes == [["n2", "n2"], ["n3", "n3"], ["n1"], ["n4"]]


def test_score_set_by_an_agent_is_no_headline_but_an_operators_attribute_is() -> None:
    events = [
        _entry(1, "node-online", node="n1"),
        _entry(1.5, "attribute", node="n1", resource="db"),
        _entry(9, "attribute", node="n1", resource="db"),
        _entry(9.1, "decided", transition="2-1"),
        _entry(20, "attribute", node="n1", author="alice"),
        _entry(20.1, "decided", transition="2-2"),
    ]

    headlines = [each["what"] for each in incidents(events)]

    assert headlines == ["node-online", "decided", "attribute"]


def test_return_of_a_node_and_its_starts_belong_to_the_incident_of_its_loss() -> None:
    events = [
        _entry(1, "node-lost", node="n1"),
        _entry(50, "configured"),
        _entry(900, "node-online", node="n1"),
        _entry(900.5, "started", transition="2-1"),
        _entry(2000, "node-lost", node="n1"),
    ]

    assert _kinds(events) == [
        ["node-lost", "node-online", "started"],
        *(["configured"], ["node-lost"]),
    ]


def test_restart_loop_is_one_incident() -> None:
    events = [
        _entry(at, "failed", f"monitor of {name} failed on n1", resource=name)
        for at, name in ((1, "db"), (9, "db"), (20, "web"), (80, "db"), (500, "db"))
    ]

    assert [each["what"] for each in incidents(events)] == [
        "monitor of db failed 3 times",
        *("monitor of web failed on n1", "monitor of db failed on n1"),
    ]
