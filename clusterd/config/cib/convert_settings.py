"""Convert a CIB's cluster properties, nodes and defaults."""

from collections.abc import Iterator, Sequence
from typing import Any

from clusterd.config.cib.convert_blocks import merge_blocks
from clusterd.config.cib.convert_resources import convert_meta
from clusterd.config.cib.convert_values import AttributeValues, flag_of, score_of
from clusterd.config.import_report import ImportReport
from clusterd.config.values import is_name
from clusterd.model.cib import Block, Cib, CibNode
from clusterd.model.configuration import (
    NodeKind,
    NodeSettings,
    NoQuorumPolicy,
    OperationDefaults,
    Properties,
)
from clusterd.model.names import NodeName
from clusterd.model.property_table import (
    FENCING_ACTIONS,
    PROPERTY_TABLE,
    PropertySpec,
    PropertyType,
)
from clusterd.model.resource import Meta, Ruled

_KINDS = frozenset(each.value for each in NodeKind)


def convert_properties(cib: Cib, report: ImportReport) -> tuple[str, Properties]:
    """Return the cluster name and properties.

    `advice` is turned off, so agent metadata adds no operations or timeouts.
    """
    found = merge_blocks(cib.options, report)
    values = AttributeValues(found.plain)
    name = _cluster_name(values, report)
    ruled = found.names_in_rules()
    typed: dict[str, Any] = {
        spec.attribute: value
        for spec in PROPERTY_TABLE
        if (value := _convert_property(spec, values, report)) is not None
    }
    properties = Properties(
        **typed, advice=False, extra=values.remaining(), rules=found.rules("meta")
    )
    if ruled:
        report.changed(
            0,
            "these cluster properties depend on rules and were placed under the YAML"
            f" key `rules`: {', '.join(sorted(ruled))}",
        )
    return name, properties


def _convert_property(
    spec: PropertySpec, values: AttributeValues, report: ImportReport
) -> object:
    """Consume a property; return None if it is absent or invalid."""
    names = spec.pacemaker_names
    match spec.type:
        case PropertyType.BOOLEAN:
            return values.flag(*names)
        case PropertyType.INTEGER:
            return _clamp(values.number(*names), spec, report)
        case PropertyType.DURATION:
            return _clamp(values.seconds(*names), spec, report)
        case PropertyType.SCORE:
            return values.score(*names)
        case PropertyType.CHOICE:
            return _convert_choice(spec, values, report)
        case PropertyType.TEXT:
            return values.text(*names)


def _clamp(
    value: float | None, spec: PropertySpec, report: ImportReport
) -> float | None:
    """Limit a number to the property's range; a 0 below it selects the default."""
    if value is None:
        return None
    limited: float | None = value
    if spec.minimum is not None and value < spec.minimum:
        limited = type(value)(spec.minimum) if value else None
    elif spec.maximum is not None and value > spec.maximum:
        limited = type(value)(spec.maximum)
    if limited != value:
        used = spec.default if limited is None else f"{limited:g}"
        report.review(0, f"`{spec.key}`: {value:g} is out of range; using {used}")
    return limited


def _convert_choice(
    spec: PropertySpec, values: AttributeValues, report: ImportReport
) -> object:
    names = spec.pacemaker_names
    if spec.key == "fencing-action":
        action = values.text(*names)
        if action is None or action in FENCING_ACTIONS:
            return action
        report.changed(0, f"unknown fencing-action `{action}`; using `reboot`")
        return None
    found = values.choice(spec.choices or {}, *names)
    is_suicide = "suicide" in map(values.remaining().get, names)
    if spec.key == "no-quorum-policy" and found is None and is_suicide:
        values.text(*names)
        return NoQuorumPolicy.FENCE
    return found


def _cluster_name(values: AttributeValues, report: ImportReport) -> str:
    written = values.text("cluster-name")
    if written is None or is_name(written):
        return written or "cluster"
    report.left_behind(0, f"cluster name `{written}` is not a valid name")
    return "cluster"


def convert_nodes(cib: Cib, report: ImportReport) -> Iterator[NodeSettings]:
    """Yield the nodes of a CIB."""
    taken: set[str] = set()
    for each in cib.nodes:
        if each.type not in _KINDS:
            text = (
                f"node `{each.name}` (unknown node type `{each.type}`) and all nodes"
                " listed after it"
            )
            report.left_behind(each.line, text)
            return
        if not is_name(each.name):
            report.left_behind(each.line, f"node `{each.name}`: invalid name")
        elif each.name in taken:
            report.left_behind(each.line, f"node `{each.name}`: duplicate name")
        else:
            taken.add(each.name)
            yield _node(each, report)


def _node(node: CibNode, report: ImportReport) -> NodeSettings:
    attributes = merge_blocks(node.attributes, report)
    values = AttributeValues(attributes.plain)
    standby, maintenance = _is_on(values, "standby"), _is_on(values, "maintenance")
    utilization = merge_blocks(node.utilization, report)
    return NodeSettings(
        name=NodeName(node.name),
        attributes=values.remaining(),
        standby=standby,
        maintenance=maintenance,
        kind=NodeKind(node.type),
        number="" if node.id == node.name else node.id,
        score=score_of(node.score),
        utilization=utilization.plain,
        rules=attributes.rules("attributes") + utilization.rules("utilization"),
    )


def _is_on(values: AttributeValues, name: str) -> bool:
    """Consume a flag only if it is true; a false one may matter to a rule."""
    return bool(flag_of(values.remaining().get(name)) and values.flag(name))


def convert_defaults(
    blocks: Sequence[Block], report: ImportReport
) -> tuple[Meta, tuple[Ruled, ...]]:
    """Return the resource defaults and their rules."""
    found = merge_blocks(blocks, report)
    return convert_meta(AttributeValues(found.plain)), found.rules("meta")


def convert_operation_defaults(cib: Cib, report: ImportReport) -> OperationDefaults:
    """Return the operation defaults."""
    found = merge_blocks(cib.op_defaults, report)
    return OperationDefaults(meta=found.plain, rules=found.rules("meta"))
