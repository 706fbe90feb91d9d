"""Explain a placement score by its causes, such as stickiness or a colocation.

Each component gets a category (`Subject`) and the id of its scheduler rule.
"""

from collections.abc import Iterator

from clusterd.model.reason import ScorePart
from clusterd.model.score import INFINITY
from clusterd.policy.explain.findings import Subject
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.scores import PROMOTED_ROLE, UNAVAILABLE

_RULES = {
    Subject.ENABLED: ("PLC-31", "HIS-14"),
    Subject.MANAGED: ("HIS-76", "HIS-77"),
    Subject.NODE: ("PLC-5",),
    Subject.FAILURES: ("PLC-24", "HIS-53", "HIS-55", "HIS-56", "HIS-68"),
    Subject.LOCATION: (
        "PLC-16",
        "PLC-21",
        "PLC-27",
        "PLC-132",
        "PLC-164",
        "PLC-165",
        "INP-73",
    ),
    Subject.COLOCATION: ("PLC-48", "PLC-56"),
    Subject.CAPACITY: ("PLC-145",),
    Subject.COPIES: ("PLC-90", "PLC-92"),
    Subject.TICKET: ("PLC-151",),
}
_SUBJECTS = {rule: subject for subject, rules in _RULES.items() for rule in rules}


def subject_of(label: Label) -> Subject:
    """Return the check that a component belongs to."""
    if label == UNAVAILABLE:
        return Subject.NODE
    return _SUBJECTS.get(label.rule, Subject.SCORE)


def parts_of(resource: Resource, node: Node) -> Iterator[ScorePart]:
    """Yield the components that add up to the resource's score on `node`."""
    for where, what, score, source in resource.score_parts:
        if where in (None, node) and what != PROMOTED_ROLE:
            yield _part(what, score, source)


def promotion_parts(resource: Resource) -> Iterator[ScorePart]:
    """Yield the promoted-role location scores on the resource's assigned node."""
    for where, what, score, source in resource.score_parts:
        if what == PROMOTED_ROLE and where is resource.assigned_node:
            yield _part(what, score, source)


def ban_of(resource: Resource, node: Node, subject: Subject) -> ScorePart | None:
    """Return the first component of `subject` that bans the node, or None."""
    for where, what, score, source in resource.score_parts:
        if where not in (None, node) or score > -INFINITY or what == PROMOTED_ROLE:
            continue
        if subject_of(what) is subject:
            return _part(what, score, source)
    return None


def _part(what: Label, score: int, source: str) -> ScorePart:
    return ScorePart(what=what.text, score=score, source=source, rule=what.rule)
