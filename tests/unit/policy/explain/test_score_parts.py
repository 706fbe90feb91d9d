"""Score components add up to the total, and each has a rule."""

import pytest

from clusterd.model.membership import MemberState
from clusterd.model.score import INFINITY, add_scores
from clusterd.policy.decide import Decision
from clusterd.policy.explain.findings import Subject
from clusterd.policy.explain.score_parts import ban_of, classify, parts_of
from clusterd.policy.world.scores import PROMOTED_ROLE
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
    ("what", "text", "subject", "rule"),
    [
        ("hard error (HIS-56)", "hard error", Subject.FAILURES, "HIS-56"),
        ("active here (HIS-76)", "active here", Subject.MANAGED, "HIS-76"),
        ("db failed too often", "db failed too often", Subject.FAILURES, "PLC-24"),
        ("ticket t is lost", "ticket t is lost", Subject.TICKET, "PLC-151"),
        ("the moon is full", "the moon is full", Subject.SCORE, ""),
    ],
)
def test_score_part_is_classified_by_its_text(
    what: str, text: str, subject: Subject, rule: str
) -> None:
    assert classify(what) == (text, subject, rule)


def test_promoted_role_location_score_cites_the_promotion_priority_rule() -> None:
    assert classify(PROMOTED_ROLE) == (PROMOTED_ROLE, Subject.SCORE, "PLC-119")
