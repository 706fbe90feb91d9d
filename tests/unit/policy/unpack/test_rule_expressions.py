"""Attribute, resource and operation expressions in rules."""

import pytest

from clusterd.model.cib import Expression, OperationExpression, ResourceExpression
from clusterd.policy.unpack.rules import (
    RuleContext,
    expression_passes,
    operation_passes,
    resource_passes,
)
from clusterd.policy.world.enums import Kind, NodeKind
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource

_NODE = Node(
    id="1",
    name="n1",
    kind=NodeKind.CLUSTER,
    score=0,
    attributes={"rack": "A", "size": "10", "kernel": "6.1.0", "dc-site": "west"},
)
_RESOURCE = Resource(
    id="r", kind=Kind.PRIMITIVE, cib=None, standard="ocf", type="Dummy"
)


def _passes(
    attribute: str,
    operation: str,
    value: str | None = None,
    *,
    kind: str | None = None,
    source: str | None = None,
    context: RuleContext | None = None,
) -> bool:
    expression = Expression(
        attribute=attribute,
        operation=operation,
        value=value,
        type=kind,
        value_source=source,
    )
    return expression_passes(expression, context or RuleContext(node=_NODE))


def test_equality_defaults_to_case_insensitive_string() -> None:
    """INP-101."""
    assert _passes("rack", "eq", "a")
    assert not _passes("size", "eq", "10.0")


def test_ordering_defaults_to_numeric() -> None:
    """INP-101."""
    assert _passes("size", "gt", "9")
    assert _passes("size", "lt", "10.5")


def test_non_numbers_compare_as_text() -> None:
    """INP-101."""
    assert _passes("rack", "gt", "1", kind="integer")
    assert _passes("size", "lt", "big", kind="number")


def test_versions_compare_part_by_part() -> None:
    """INP-101: missing parts are zero, and trailing text is ignored."""
    assert _passes("kernel", "lt", "6.10", kind="version")
    assert _passes("kernel", "eq", "6.1-rc2", kind="version")


@pytest.mark.parametrize(
    ("operation", "passes"), [("eq", False), ("ne", True), ("lt", False)]
)
def test_missing_attribute_passes_only_ne(
    operation: str,
    passes: bool,  # noqa: FBT001  # The expectation itself.
) -> None:
    """INP-101."""
    assert _passes("color", operation, "red") is passes


def test_missing_attribute_equals_missing_parameter() -> None:
    """INP-101."""
    assert _passes("color", "eq", "paint", source="param")


def test_defined_with_value_fails() -> None:
    """INP-101."""
    assert _passes("rack", "defined")
    assert _passes("color", "not_defined")
    assert not _passes("rack", "defined", "A")


def test_value_source_reads_parameter_or_meta_attribute() -> None:
    """INP-101."""
    resource = Resource(id="r", kind=Kind.PRIMITIVE, cib=None, meta={"home": "A"})
    context = RuleContext(node=_NODE, resource=resource, params={"shelf": "A"})

    assert _passes("rack", "eq", "shelf", source="param", context=context)
    assert _passes("rack", "eq", "home", source="meta", context=context)
    assert not _passes("rack", "eq", "A", source="oracle", context=context)


def test_submatches_expand_in_attribute_name() -> None:
    """INP-101."""
    context = RuleContext(node=_NODE, submatches=("dc-1", "dc"))

    assert _passes("%1-site", "eq", "west", context=context)


@pytest.mark.parametrize(
    ("attribute", "operation", "kind"),
    [("rack", "resembles", None), ("", "eq", None), ("rack", "eq", "colour")],
)
def test_a_malformed_expression_fails(
    attribute: str, operation: str, kind: str | None
) -> None:
    """INP-100."""
    assert not _passes(attribute, operation, "A", kind=kind)


def test_without_a_node_there_are_no_attributes() -> None:
    """INP-40, INP-85."""
    assert _passes("rack", "not_defined", context=RuleContext())


def test_resource_expression_matches_given_parts_exactly() -> None:
    """INP-105."""
    assert resource_passes(ResourceExpression(standard="ocf"), _RESOURCE)
    assert not resource_passes(ResourceExpression(type="dummy"), _RESOURCE)
    assert not resource_passes(ResourceExpression(), None)


def test_operation_expression_matches_name_and_interval() -> None:
    """INP-105."""
    monitor = ("monitor", 60_000)

    assert operation_passes(OperationExpression(name="monitor"), monitor)
    assert operation_passes(
        OperationExpression(name="monitor", interval="1min"), monitor
    )
    assert not operation_passes(
        OperationExpression(name="monitor", interval="10"), monitor
    )
    assert not operation_passes(OperationExpression(name="start"), None)
