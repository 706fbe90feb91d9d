"""Score components add up to the total, and each has a rule."""

import pytest

from clusterd.model.membership import MemberState
from clusterd.model.score import INFINITY, add_scores
from clusterd.policy.decide import Decision
from clusterd.policy.explain.findings import Subject
from clusterd.policy.explain.score_parts import ban_of, parts_of, subject_of
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.scores import PROMOTED_ROLE, UNAVAILABLE
from tests.unit.policy.cluster import (
    clone,
    cluster,
    group,
    location,
    primitive,
    together,
)
from tests.unit.policy.explain.scene import decided, everything, leaf


def _decision(*, lost: str = "") -> Decision:
    live = cluster(
        ["n1", "n2", "n3"],
        [
            primitive("vip"),
            primitive("db"),
            group("web", primitive("disk"), primitive("site")),
            clone("all", primitive("each"), maximum=2),
        ],
        [
            location("vip", "n1", 100),
            location("db", "n2", -INFINITY),
            together("vip", "db", 50),
            together("web", "vip", -INFINITY),
        ],
    ).settle()
    if lost:
        live.members[lost] = MemberState.LOST
    return decided(live.state())


@pytest.mark.parametrize("lost", ["", "n1", "n3"])
def test_score_parts_add_up_to_the_total(lost: str) -> None:
    decision = _decision(lost=lost)

    for resource in everything(decision):
        for node, total in resource.table.scores.items():
            found = 0
            for part in parts_of(resource, node):
                found = add_scores(found, part.score)
            assert found == total, (resource, node)


def test_every_score_part_has_a_rule() -> None:
    decision = _decision()

    rules = {
        part.rule
        for resource in everything(decision)
        for node in resource.table.scores
        for part in parts_of(resource, node)
    }

    assert "" not in rules
    assert {"PLC-16", "PLC-22", "PLC-48", "PLC-92"} <= rules


def test_ban_is_found_by_its_subject() -> None:
    decision = _decision()
    node = decision.world.nodes_by_name["n2"]

    ban = ban_of(leaf(decision, "db"), node, Subject.LOCATION)

    assert ban is not None
    assert ban.source == "db-n2"
    assert ban_of(leaf(decision, "db"), node, Subject.COLOCATION) is None


@pytest.mark.parametrize(
    ("label", "subject"),
    [
        (Label("any text", "HIS-56"), Subject.FAILURES),
        (Label("any text", "HIS-76"), Subject.MANAGED),
        (Label("any text", "PLC-24"), Subject.FAILURES),
        (Label("any text", "PLC-151"), Subject.TICKET),
        (Label("any text", "PLC-92"), Subject.COPIES),
        (UNAVAILABLE, Subject.NODE),
        (Label("db failed too often", "PLC-22"), Subject.SCORE),
    ],
)
def test_score_part_is_classified_by_its_rule(label: Label, subject: Subject) -> None:
    assert subject_of(label) is subject


def test_promoted_role_location_score_cites_the_promotion_priority_rule() -> None:
    assert (subject_of(PROMOTED_ROLE), PROMOTED_ROLE.rule) == (Subject.SCORE, "PLC-119")
