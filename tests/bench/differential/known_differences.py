"""Telling what a disagreement is: a known difference of the versions, or a finding."""

from collections.abc import Callable
from xml.etree import ElementTree as ET

from tests.bench.differential.known_patterns import PATTERNS
from tests.bench.differential.old_rules import OLD_RULES, OldRule, in_force
from tests.bench.differential.ours import decided
from tests.bench.differential.verdict import Verdict, differing_lines

Ask = Callable[[bytes], Verdict]
"""Lets the oracle decide."""


def explanation(cib: bytes, theirs: Verdict, ask: Ask) -> tuple[str, ...]:
    """Return the names of what explains all of a disagreement; () if nothing does.

    First the fewest old rules that make us agree to the last line. If there are none:
    a constellation that 2.1.5 is known to treat differently, without which we agree
    (by old rules where needed). Nothing is tolerated: a disagreement that is only
    smaller then is still one.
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
    """Return the fewest old rules with which we agree, none if we do without.

    Those that bring us nearer are put back one by one; if that ends too early, all.
    """
    ours = decided(cib)
    if ours == theirs:
        return ()
    for rules in (_descent(cib, ours, theirs), OLD_RULES):
        if _decided_by(rules, cib) == theirs:
            return tuple(each.name for each in _needed(rules, cib, theirs))
    return None


def _descent(cib: bytes, ours: Verdict, theirs: Verdict) -> tuple[OldRule, ...]:
    """Return old rules each of which brought us as near as any could."""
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
