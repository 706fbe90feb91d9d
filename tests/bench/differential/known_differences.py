"""Explain a disagreement by known differences between Pacemaker versions."""

from collections.abc import Callable
from xml.etree import ElementTree as ET

from tests.bench.differential.known_patterns import PATTERNS
from tests.bench.differential.old_rules import OLD_RULES, OldRule, in_force
from tests.bench.differential.ours import decided
from tests.bench.differential.verdict import Verdict, differing_lines

Ask = Callable[[bytes], Verdict]
"""Runs `crm_simulate` on a CIB."""


def explanation(cib: bytes, theirs: Verdict, ask: Ask) -> tuple[str, ...]:
    """Return the names of the known differences that explain all of a disagreement.

    First look for the fewest old rules under which both results are identical. Failing
    that, remove a known pattern from the input and try again. The result is () unless
    the disagreement disappears completely.
    """
    rules = _old_rules(cib, theirs)
    if rules is not None:
        return rules
    for pattern in PATTERNS:
        root = ET.fromstring(cib)  # noqa: S314  # Our own document.
        if not pattern.remove(root):
            continue
        rest = ET.tostring(root)
        rules = _old_rules(rest, ask(rest))
        if rules is not None:
            return (pattern.name, *rules)
    return ()


def _old_rules(cib: bytes, theirs: Verdict) -> tuple[str, ...] | None:
    """Return the fewest old rules that give agreement, or None if none do.

    Rules are added greedily; if that does not reach agreement, all are tried together.
    """
    ours = decided(cib)
    if ours == theirs:
        return ()
    for rules in (_descent(cib, ours, theirs), OLD_RULES):
        if _decided_by(rules, cib) == theirs:
            return tuple(each.name for each in _needed(rules, cib, theirs))
    return None


def _descent(cib: bytes, ours: Verdict, theirs: Verdict) -> tuple[OldRule, ...]:
    """Greedily choose the old rules that reduce the difference most."""
    chosen: tuple[OldRule, ...] = ()
    left, apart = OLD_RULES, len(differing_lines(ours, theirs))
    while apart and left:
        nearness = {
            each: len(differing_lines(_decided_by((*chosen, each), cib), theirs))
            for each in left
        }
        best = min(left, key=nearness.__getitem__)
        if nearness[best] >= apart:
            break
        # What changed nothing now will hardly do so later, and decisions take time.
        left = tuple(e for e in left if e is not best and nearness[e] != apart)
        chosen, apart = (*chosen, best), nearness[best]
    return chosen


def _needed(
    rules: tuple[OldRule, ...], cib: bytes, theirs: Verdict
) -> tuple[OldRule, ...]:
    """Leave out, one after the other, what is not needed to agree."""
    for each in rules:
        rest = tuple(other for other in rules if other is not each)
        if rest and _decided_by(rest, cib) == theirs:
            rules = rest
    return rules


def _decided_by(rules: tuple[OldRule, ...], cib: bytes) -> Verdict:
    with in_force(rules):
        return decided(cib)
