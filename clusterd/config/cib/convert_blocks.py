"""Convert CIB attribute blocks (nvpair sets) to plain and rule-dependent settings.

The blocks are merged in the order of their scores.

Scheduler rules: INP-17.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Literal

from clusterd.config.cib.convert_values import loose_score
from clusterd.config.import_report import ImportReport
from clusterd.config.rules import is_writable_condition
from clusterd.config.values import is_key
from clusterd.model.cib import Block, Condition, DateExpression, Malformed, Rule
from clusterd.model.resource import Ruled

_BOOTSTRAP_OPTIONS = "cib-bootstrap-options"
"""The block of cluster options that comes first whatever its score."""

NO_VALUE = "#default"
"""The value that unsets an attribute (INP-18)."""


@dataclass(slots=True)
class MergedBlocks:
    """Plain values, and conditional overrides in descending precedence."""

    plain: dict[str, str]
    conditional: list[tuple[Condition | None, dict[str, str]]]

    def rules(
        self, kind: Literal["params", "meta", "utilization", "attributes"]
    ) -> tuple[Ruled, ...]:
        """Return the conditional values as rules that set the field `kind`."""
        return tuple(
            Ruled(when=when, **{kind: values}) for when, values in self.conditional
        )

    def names_in_rules(self) -> set[str]:
        """Return the names that a conditional value sets."""
        return {name for _, values in self.conditional for name in values}


def merge_blocks(blocks: Sequence[Block], report: ImportReport) -> MergedBlocks:
    """Merge the blocks without rules and keep the others as conditional values.

    A block without a rule stays separate if it takes precedence over one with a rule.
    """
    ordered = _in_order(blocks)
    last = max((n for n, each in enumerate(ordered, 1) if each.rules), default=0)
    return MergedBlocks(
        _merged(ordered[last:], report),
        [
            (_when(each.rules, report), _merged([each], report))
            for each in ordered[:last]
        ],
    )


def _in_order(blocks: Sequence[Block]) -> list[Block]:
    """Sort by score descending; of equal scores the later block first (INP-17)."""
    later_first = tuple(reversed(blocks))
    by_score = sorted(later_first, key=lambda each: -loose_score(each.score))
    return sorted(by_score, key=lambda each: each.id != _BOOTSTRAP_OPTIONS)


def _merged(blocks: Iterable[Block], report: ImportReport) -> dict[str, str]:
    values: dict[str, str] = {}
    for block in blocks:
        for name, value in block.pairs:
            if not is_key(name):
                report.left_behind(
                    block.line, f"`{name}` is not a valid parameter or attribute name"
                )
            elif NO_VALUE in (value.lower(), values.get(name, NO_VALUE).lower()):
                values[name] = value
    return values


def _when(rules: Sequence[Rule], report: ImportReport) -> Condition | None:
    """Return the condition of a block: all of its rules."""
    if not rules:
        return None
    if len(rules) == 1:
        return convert_rule(rules[0], report)
    return Rule(
        boolean_op="and", conditions=tuple(convert_rule(each, report) for each in rules)
    )


def convert_rule(rule: Rule, report: ImportReport) -> Condition:
    """Return the condition of a rule, and report the parts that can never pass."""
    converted = _normalize(rule)
    waiting = [converted]
    while waiting:
        each = waiting.pop()
        if isinstance(each, Rule):
            waiting += each.conditions
        elif isinstance(each, Malformed):
            report.left_behind(rule.line, f"rule `{rule.id}`: {each.text}; it is false")
    return converted


def _normalize(condition: Condition) -> Condition:
    """Return a condition without ids, line numbers, scores and roles.

    A rule with a single condition is replaced by that condition.
    """
    if isinstance(condition, DateExpression) and condition.operation is None:
        condition = replace(condition, operation="in_range")
    if not isinstance(condition, Rule):
        return condition if is_writable_condition(condition) else _never(condition)
    operator = {None: "and", "and": "and", "or": "or"}.get(
        condition.boolean_op and condition.boolean_op.lower()
    )
    if operator is None:
        return Malformed(text=f"unknown boolean-op {condition.boolean_op}")
    conditions = tuple(_normalize(each) for each in condition.conditions)
    if len(conditions) == 1:
        return conditions[0]
    return Rule(boolean_op=operator, conditions=conditions)


def _never(condition: Condition) -> Malformed:
    if isinstance(condition, Malformed):
        return replace(condition, line=0)
    return Malformed(text=f"unsupported condition: {condition}")
