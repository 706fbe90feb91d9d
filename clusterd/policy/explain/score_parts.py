"""Explain a placement score by its causes, such as stickiness or a colocation.

Each component gets a category (`Subject`) and the id of its scheduler rule.
"""

import re
from collections.abc import Iterator
from functools import lru_cache

from clusterd.model.reason import ScorePart
from clusterd.model.score import INFINITY
from clusterd.policy.explain.findings import Subject
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.scores import NODE_SCORE, PROMOTED_ROLE

_KINDS = (
    (r"stickiness", Subject.SCORE, "PLC-22"),
    (r"location|banned here", Subject.LOCATION, "PLC-16"),
    (r"colocation with .*", Subject.COLOCATION, "PLC-48"),
    (r"colocation of .*", Subject.COLOCATION, "PLC-56"),
    (NODE_SCORE, Subject.NODE, "PLC-5"),
    (PROMOTED_ROLE, Subject.SCORE, "PLC-119"),
    (r"promotion score", Subject.SCORE, "PLC-112"),
    (r".* failed too often", Subject.FAILURES, "PLC-24"),
    (r"locked to .*", Subject.LOCATION, "PLC-21"),
    (r"resource-discovery=exclusive .*", Subject.LOCATION, "PLC-27"),
    (r"not enough free capacity", Subject.CAPACITY, "PLC-145"),
    (r"must be stopped", Subject.ENABLED, "PLC-31"),
    (r"no longer configured", Subject.ENABLED, "HIS-14"),
    (r"instance limit reached", Subject.COPIES, "PLC-90"),
    (r"per-node instance limit reached", Subject.COPIES, "PLC-92"),
    (r"surplus instance|.* is not allowed here", Subject.COPIES, "PLC-92"),
    (r"the node is not available", Subject.NODE, "PLC-92"),
    (r"ticket .* is .*", Subject.TICKET, "PLC-151"),
    (r"(not )?its container's node", Subject.LOCATION, "PLC-132"),
    (r"bundle node is reserved for its replica", Subject.LOCATION, "INP-73"),
    (r"must run on node .*", Subject.LOCATION, "PLC-165"),
    (r"cannot run on remote or guest nodes", Subject.LOCATION, "PLC-164"),
)
"""A pattern for the scheduler's text, with its check and rule."""
_OF_HISTORY = re.compile(r"(?P<text>.*) \((?P<rule>HIS-\d+)\)")
_NOT_OF_FAILURES = ("HIS-76", "HIS-77")


@lru_cache(maxsize=4096)
def classify(what: str) -> tuple[str, Subject, str]:
    """Return a component's text, check and rule; the rule is empty if unknown."""
    found = _OF_HISTORY.fullmatch(what)
    if found is not None:
        managed = found["rule"] in _NOT_OF_FAILURES
        subject = Subject.MANAGED if managed else Subject.FAILURES
        return found["text"], subject, found["rule"]
    for pattern, subject, rule in _KINDS:
        if re.fullmatch(pattern, what):
            return what, subject, rule
    return what, Subject.SCORE, ""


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
        if classify(what)[1] is subject:
            return _part(what, score, source)
    return None


def _part(what: str, score: int, source: str) -> ScorePart:
    text, _, rule = classify(what)
    return ScorePart(what=text, score=score, source=source, rule=rule)
