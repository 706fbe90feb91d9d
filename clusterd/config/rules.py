"""Read and write YAML `rules`: settings conditional on, say, node attribute or date.

Each entry of a `rules` list has its condition under `when`.
"""

from collections.abc import Iterable, Mapping

from clusterd.config.diagnostic import Code
from clusterd.config.emitter import Block, Flow, Items, Tree, flow_of, quoted
from clusterd.config.field import Shape
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.report import Path, Report
from clusterd.config.schema_rules import (
    AGENT_TEST,
    CONDITION,
    DATE,
    DATE_TESTS,
    OPERATION_TEST,
    SOURCES,
    TESTS,
    TYPES,
)
from clusterd.config.yaml_tree import Node
from clusterd.model.cib import (
    Condition,
    DateExpression,
    Expression,
    Malformed,
    OperationExpression,
    ResourceExpression,
    Rule,
)
from clusterd.model.resource import Ruled

ONE_OF = ("all", "any", "attribute", "date", "agent", "operation", "never")
"""A condition has exactly one of these keys."""

_OF_ATTRIBUTES = ("test", "value", "type", "value-source")

NESTING_MAX = 50


def read_rules(table: MappingReader, shape: Shape) -> tuple[Ruled, ...]:
    """Read the list `rules` of a mapping, each entry of the given shape."""
    return tuple(_ruled(each) for each in table.mappings("rules", shape))


def _ruled(entry: MappingReader) -> Ruled:
    def texts(key: str) -> Mapping[str, str]:
        return entry.texts(key) if key in entry.shape.allowed else {}

    return Ruled(
        when=read_when(entry),
        params=texts("params"),
        meta=texts("options" if "options" in entry.shape.allowed else "meta"),
        utilization=texts("utilization"),
        attributes=texts("attributes"),
    )


def read_when(entry: MappingReader) -> Condition | None:
    """Read the condition under `when`; None if there is none."""
    found = entry.node("when")
    if found is None:
        return None
    path = (*entry.path, "when")
    return read_condition(found, path, entry.report)


def read_condition(node: Node, path: Path, report: Report, depth: int = 1) -> Condition:
    """Read one condition; an invalid one is reported and becomes `Malformed`."""
    entry = MappingReader(node, CONDITION, path, report)
    key = entry.exactly_one(
        ONE_OF, "list the conditions as separate items under `all` or `any`"
    )
    if key is None or depth > NESTING_MAX:
        return Malformed(text="unreadable")
    if key != "attribute":
        _reject_attribute_keys(entry, key)
    if key in ("all", "any"):
        conditions = tuple(
            read_condition(item, where, report, depth + 1)
            for item, where in entry.items(key)
        )
        operator = "and" if key == "all" else "or"
        return Rule(boolean_op=operator, conditions=conditions)
    return _test(entry, key)


def _test(entry: MappingReader, key: str) -> Condition:
    """Read a leaf condition."""
    match key:
        case "attribute":
            return Expression(
                attribute=entry.text("attribute"),
                operation=entry.plain_word("test"),
                value=entry.text("value"),
                type=entry.plain_word("type"),
                value_source=entry.plain_word("value-source"),
            )
        case "date":
            return _date(entry.mapping("date", DATE))
        case "agent":
            agent = entry.mapping("agent", AGENT_TEST)
            return ResourceExpression(
                standard=agent.text("standard"),
                provider=agent.text("provider"),
                type=agent.text("type"),
            )
        case "operation":
            operation = entry.mapping("operation", OPERATION_TEST)
            return OperationExpression(
                name=operation.text("name"), interval=operation.text("interval")
            )
        case _:
            return Malformed(text=entry.text("never") or "")


def _date(date: MappingReader) -> DateExpression:
    return DateExpression(
        operation=date.plain_word("test"),
        start=date.text("start"),
        end=date.text("end"),
        duration=date.texts("duration") if date.has("duration") else None,
        spec=date.texts("spec") if date.has("spec") else None,
    )


def _reject_attribute_keys(entry: MappingReader, key: str) -> None:
    for each in _OF_ATTRIBUTES:
        if entry.has(each):
            entry.report.error(
                Code.BAD_VALUE,
                f"`{each}` can only be used with `attribute`, not with `{key}`",
                entry.key_span(each),
                f"remove `{each}`",
            )


def is_writable_condition(condition: Condition) -> bool:
    """Return whether the YAML schema can express this condition.

    Nested conditions are not checked.
    """
    match condition:
        case Expression():
            return (
                condition.attribute is not None
                and condition.operation in TESTS
                and condition.type in (None, *TYPES)
                and condition.value_source in (None, *SOURCES)
            )
        case DateExpression(operation=operation):
            return operation in DATE_TESTS
        case Malformed(line=line):
            return line == 0
        case _:
            return True


def rules_tree(rules: Iterable[Ruled], *, options: bool = False) -> Items:
    """Return the YAML tree of a `rules` list."""
    return Items(tuple(_ruled_tree(each, options=options) for each in rules))


def _ruled_tree(ruled: Ruled, *, options: bool) -> Block:
    entries: list[tuple[str, Tree]] = []
    if ruled.when is not None:
        entries.append(("when", condition_tree(ruled.when)))
    for key, values in (
        ("params", ruled.params),
        ("options" if options else "meta", ruled.meta),
        ("utilization", ruled.utilization),
        ("attributes", ruled.attributes),
    ):
        if values:
            entries.append((key, texts_tree(values)))
    return Block(tuple(entries))


def texts_tree(values: Mapping[str, str]) -> Block:
    """Return the YAML tree of a mapping of strings."""
    return Block(tuple((key, quoted(value)) for key, value in values.items()))


def condition_tree(condition: Condition) -> Block | Flow:
    """Return the YAML tree of a condition."""
    match condition:
        case Rule(boolean_op=op, conditions=conditions):
            items = Items(tuple(condition_tree(each) for each in conditions))
            return Block((("any" if op == "or" else "all", items),))
        case Expression():
            return _flow(
                attribute=condition.attribute or "",
                test=None if condition.operation == "eq" else condition.operation,
                value=condition.value,
                type=condition.type,
                value_source=condition.value_source,
            )
        case DateExpression():
            return Block((("date", _date_tree(condition)),))
        case ResourceExpression(standard=standard, provider=provider, type=kind):
            agent = _flow(standard=standard, provider=provider, type=kind)
            return Block((("agent", agent),))
        case OperationExpression(name=name, interval=interval):
            return Block((("operation", _flow(name=name, interval=interval)),))
        case Malformed(text=text):
            return _flow(never=text)


def _date_tree(date: DateExpression) -> Block:
    test = None if date.operation == "in_range" else date.operation
    entries: list[tuple[str, Tree]] = list(
        _flow(test=test, start=date.start, end=date.end).entries
    )
    if date.duration is not None:
        entries.append(("duration", texts_tree(date.duration)))
    if date.spec is not None:
        entries.append(("spec", texts_tree(date.spec)))
    return Block(tuple(entries))


def _flow(**values: str | None) -> Flow:
    return flow_of({key.replace("_", "-"): value for key, value in values.items()})
