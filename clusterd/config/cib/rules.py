"""Parse CIB `<rule>` elements into `Rule` objects for the scheduler to evaluate.

Scheduler rules: INP-100 and following.
"""

from collections.abc import Mapping

from clusterd.config.cib.document import Document, Element, attributes_of, line_of
from clusterd.config.diagnostic import Code
from clusterd.model.cib import (
    Condition,
    DateExpression,
    Expression,
    Malformed,
    OperationExpression,
    ResourceExpression,
    Rule,
)

NESTING_MAX = 50
"""Maximum rule depth; also stops rules that refer to each other in a cycle."""


def read_rules(document: Document, parent: Element) -> tuple[Rule, ...]:
    """Return the rules right under `parent`."""
    found = document.children(parent, "rule")
    return tuple(_rule(document, each, 1) for each in found)


def _rule(document: Document, rule: Element, depth: int) -> Rule:
    return Rule(
        id=rule.get("id", ""),
        boolean_op=rule.get("boolean-op"),
        score=rule.get("score"),
        score_attribute=rule.get("score-attribute"),
        role=rule.get("role"),
        conditions=tuple(
            _condition(document, each, depth) for each in document.children(rule)
        ),
        line=line_of(rule),
    )


def _condition(document: Document, element: Element, depth: int) -> Condition:
    match element.tag:
        case "rule":
            return _nested(document, element, depth)
        case "expression":
            return _expression(element)
        case "date_expression":
            return _date_expression(document, element)
        case "rsc_expression":
            return ResourceExpression(
                standard=element.get("class"),
                provider=element.get("provider"),
                type=element.get("type"),
            )
        case "op_expression":
            return OperationExpression(
                name=element.get("name"), interval=element.get("interval")
            )
        case _:
            text = f"`<{element.tag}>` is not a rule condition"
            return Malformed(text=text, line=line_of(element))


def _nested(document: Document, rule: Element, depth: int) -> Condition:
    if depth < NESTING_MAX:
        return _rule(document, rule, depth + 1)
    message = f"rules are nested more than {NESTING_MAX} deep or form a cycle"
    document.warn(Code.CIB_REFERENCE, message, rule)
    return Malformed(text=message, line=line_of(rule))


def _expression(element: Element) -> Expression:
    return Expression(
        attribute=element.get("attribute"),
        operation=element.get("operation"),
        value=element.get("value"),
        type=element.get("type"),
        value_source=element.get("value-source"),
    )


def _date_expression(document: Document, element: Element) -> DateExpression:
    return DateExpression(
        operation=element.get("operation"),
        start=element.get("start"),
        end=element.get("end"),
        duration=_attributes(document, element, "duration"),
        spec=_attributes(document, element, "date_spec"),
    )


def _attributes(
    document: Document, parent: Element, tag: str
) -> Mapping[str, str] | None:
    """Return the attributes of the first child `tag`, without its id."""
    for each in document.children(parent, tag):
        return attributes_of(each)
    return None
