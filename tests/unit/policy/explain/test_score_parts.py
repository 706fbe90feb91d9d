"""The parts of a score add up, and each has its rule."""

import pytest

from clusterd.model.membership import MemberState
from clusterd.model.score import INFINITY, add_scores
from clusterd.policy.decide import Decision
from clusterd.policy.explain.findings import Subject
from clusterd.policy.explain.score_parts import ban_of, classify, parts_of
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
    told = cluster(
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
        told.members[lost] = MemberState.LOST
    return decided(told.state())


@pytest.mark.parametrize("lost", ["", "n1", "n3"])
def test_the_parts_of_a_score_add_up_to_it(lost: str) -> None:
    """Without a remainder: whoever adds them up finds the total that decided."""
    decision = _decision(lost=lost)

    for resource in everything(decision):
        for node, total in resource.table.scores.items():
            found = 0
            for part in parts_of(resource, node):
                found = add_scores(found, part.score)
            assert found == total, (resource, node)


def test_every_part_has_a_rule() -> None:
    """A number nobody can look up explains little."""
    decision = _decision()

    rules = {
        part.rule
        for resource in everything(decision)
        for node in resource.table.scores
        for part in parts_of(resource, node)
    }

    assert "" not in rules
    assert {"PLC-16", "PLC-22", "PLC-48", "PLC-92"} <= rules


def test_a_ban_is_found_by_what_it_is_about() -> None:
    """A location does not hide behind a colocation, nor the other way round."""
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
def test_a_part_is_known_by_its_words(
    what: str, text: str, subject: Subject, rule: str
) -> None:
    """What nobody knows is a part all the same, without a rule."""
    assert classify(what) == (text, subject, rule)
