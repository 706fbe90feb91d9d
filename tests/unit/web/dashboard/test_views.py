"""The pure parts of the dashboard: graph, traffic, hints and relations."""

import pytest

from clusterd.config.loader import load
from clusterd.views.relations import relation_documents
from clusterd.web.dashboard.graph import COLUMN_MAX, build_graph
from clusterd.web.dashboard.templating import split_commands
from clusterd.web.dashboard.traffic import Traffic


def relations(constraints, count=4):
    names = "".join(f"  r{n}: {{agent: clusterd:Dummy}}\n" for n in range(count))
    loaded = load(f"resources:\n{names}{constraints}", file="f", metadata=None)
    assert loaded.configuration is not None, loaded.diagnostics
    return relation_documents(loaded.configuration)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (
            "groups: {g: {members: [r0, r1]}}\n"
            "constraints: {order: [{first: r1, then: r2, kind: optional}]}",
            [("g", "r2", "order", False)],
        ),
        (
            "tags: {t: [r1, r2]}\nconstraints: {order: [{first: r0, then: t}]}",
            [("r0", "r1", "order", True), ("r0", "r2", "order", True)],
        ),
        (
            "constraints: {colocation: [{resource: r0, apart-from: r1}]}",
            [("r1", "r0", "anti-colocation", True)],
        ),
        (
            "constraints:\n  colocation:"
            " [{sets: [{members: [r0, r1]}, {members: [r2]}]}]",
            [
                (a, b, "colocation", True)
                for a, b in (("r0", "r1"), ("r2", "r0"), ("r2", "r1"))
            ],
        ),
        (
            "constraints: {order: [{sets: [{members: [r0, r1], sequential: false},"
            " {members: [r2]}]}]}",
            [("r0", "r2", "order", True), ("r1", "r2", "order", True)],
        ),
    ],
)
def test_relations_expand_groups_tags_and_sets(text, expected):
    found = relations(text)

    assert [
        (e["primary"], e["dependent"], e["kind"], e["mandatory"]) for e in found
    ] == expected


def test_graph_is_bounded_and_survives_a_cycle():
    orders = ", ".join(f"{{first: r0, then: r{n}}}" for n in range(1, 30))
    cycle = "colocation: [{resource: r0, with: r1}]"

    graph = build_graph(
        "r0", relations(f"constraints: {{order: [{orders}], {cycle}}}", 30)
    )

    assert [each.name for each in graph.boxes[:3]] == ["r1", "r0", "r2"]
    assert len({(each.x, each.y) for each in graph.boxes}) == 2 + COLUMN_MAX
    assert len(graph.arrows) + graph.omitted == 30


def test_request_rate_skips_a_reload_and_a_failover():
    traffic = None
    readings = [("n1", 0), ("n1", 20), ("n1", 4), ("n2", 900), ("n2", 910)]
    for number, (node, requests) in enumerate(readings):
        counters = {
            "sessions": 1,
            "requests": requests,
            "total_sessions": 0,
            "bytes_out": 0,
        }
        document = {"seen_by": node, "listeners": [{"traffic": counters}]}
        traffic = Traffic.after(traffic, document, 2.0 * number)

    rate = traffic.rate("requests")

    assert (rate.latest, len(rate.points.split())) == (5.0, 2)


def test_only_the_commands_of_a_hint_can_be_copied():
    hint = "correct it: clusterctl config edit; if lost, then: clusterctl cleanup a"

    assert list(split_commands(hint)) == [
        ("correct it:", False),
        ("clusterctl config edit", True),
        ("if lost, then:", False),
        ("clusterctl cleanup a", True),
    ]
