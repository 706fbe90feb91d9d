"""Convert a CIB's cluster properties, nodes and defaults."""

from collections.abc import Collection, Iterator, Sequence

from clusterd.config.cib.convert_blocks import (
    ConditionalValues,
    MergedBlocks,
    merge_blocks,
)
from clusterd.config.cib.convert_report import ImportReport
from clusterd.config.cib.convert_resources import convert_meta
from clusterd.config.cib.convert_values import AttributeValues, score_of
from clusterd.config.schema_properties import FENCING_ACTIONS
from clusterd.config.values import InvalidValueError, read_name
from clusterd.model.cib import Block, Cib, CibNode
from clusterd.model.configuration import (
    HealthStrategy,
    NodeKind,
    NodeSettings,
    NoQuorumPolicy,
    OperationDefaults,
    PlacementStrategy,
    Properties,
)
from clusterd.model.names import NodeName
from clusterd.model.resource import Meta, Ruled

_MINIMUM_RECHECK = 1.0
_KINDS = frozenset(each.value for each in NodeKind)
_COUNT_MAX = 100_000


def convert_properties(cib: Cib, report: ImportReport) -> tuple[str, Properties]:
    """Return the cluster name and properties.

    `advice` is turned off, so agent metadata adds no operations or timeouts.
    """
    found = merge_blocks(cib.options, report)
    values = AttributeValues(found.plain)
    name = _cluster_name(values, report)
    ruled = {name for each in found.conditional for name in each.values}
    action = values.text("fencing-action", "stonith-action")
    if action is not None and action not in FENCING_ACTIONS:
        report.changed(0, f"unknown fencing-action `{action}`; using `reboot`")
        action = None
    recheck = values.seconds("cluster-recheck-interval")
    built_in = Properties()
    properties = Properties(
        no_quorum_policy=_no_quorum_policy(values) or built_in.no_quorum_policy,
        symmetric=_or(values.flag("symmetric-cluster"), built_in.symmetric),
        maintenance=_or(values.flag("maintenance-mode"), built_in.maintenance),
        start_failure_is_fatal=_or(
            values.flag("start-failure-is-fatal"), built_in.start_failure_is_fatal
        ),
        stop_all=_or(values.flag("stop-all-resources"), built_in.stop_all),
        batch_limit=_count(values.number("batch-limit")),
        node_action_limit=_count(values.number("node-action-limit")),
        recheck_interval=max(_MINIMUM_RECHECK, recheck)
        if recheck
        else built_in.recheck_interval,
        fencing=values.flag("fencing-enabled", "stonith-enabled"),
        fencing_action=action,
        fencing_timeout=values.seconds("fencing-timeout", "stonith-timeout"),
        watchdog=values.flag("have-watchdog"),
        concurrent_fencing=values.flag("concurrent-fencing"),
        startup_fencing=values.flag("startup-fencing"),
        fence_remote_without_quorum=values.flag("fence-remote-without-quorum"),
        priority_fencing_delay=values.seconds("priority-fencing-delay"),
        node_pending_timeout=values.seconds("node-pending-timeout"),
        placement_strategy=values.word(PlacementStrategy, "placement-strategy"),
        health_strategy=values.word(HealthStrategy, "node-health-strategy"),
        health_red=values.score("node-health-red"),
        health_yellow=values.score("node-health-yellow"),
        health_green=values.score("node-health-green"),
        health_base=values.score("node-health-base"),
        shutdown_lock=values.flag("shutdown-lock"),
        shutdown_lock_limit=values.seconds("shutdown-lock-limit"),
        stop_removed=values.flag("stop-removed-resources", "stop-orphan-resources"),
        cancel_removed=values.flag("cancel-removed-actions", "stop-orphan-actions"),
        startup_probes=values.flag("enable-startup-probes"),
        advice=False,
        extra=values.remaining(),
        rules=tuple(
            Ruled(when=each.when, meta=each.values) for each in found.conditional
        ),
    )
    if ruled:
        report.changed(
            0, f"properties set by rules moved to `rules`: {', '.join(sorted(ruled))}"
        )
    return name, properties


def _no_quorum_policy(values: AttributeValues) -> NoQuorumPolicy | None:
    names = ("no-quorum-policy", "no_quorum_policy")
    found = values.word(NoQuorumPolicy, *names)
    if found is None and any(
        values.remaining().get(each) == "suicide" for each in names
    ):
        values.text(*names)
        return NoQuorumPolicy.FENCE
    return found


def _or(value: bool | None, built_in: bool) -> bool:  # noqa: FBT001  # Both are values.
    return built_in if value is None else value


def _count(number: int | None) -> int:
    return min(number or 0, _COUNT_MAX)


def _cluster_name(values: AttributeValues, report: ImportReport) -> str:
    written = values.text("cluster-name")
    if written is None:
        return "cluster"
    try:
        return read_name(written)
    except InvalidValueError:
        report.left_behind(0, f"cluster name `{written}` is not a valid name")
        return "cluster"


def convert_nodes(cib: Cib, report: ImportReport) -> Iterator[NodeSettings]:
    """Yield the nodes of a CIB."""
    taken: set[str] = set()
    for each in cib.nodes:
        if each.type not in _KINDS:
            text = (
                f"node `{each.name}` and all later nodes: unknown node type"
                f" `{each.type}`"
            )
            report.left_behind(each.line, text)
            return
        problem = _unsupported_reason(each.name, taken)
        if problem is None:
            taken.add(each.name)
            yield _node(each, report)
        else:
            report.left_behind(each.line, f"node `{each.name}`: {problem}")


def _unsupported_reason(name: str, taken: Collection[str]) -> str | None:
    """Return why a node cannot be imported, or None."""
    try:
        read_name(name)
    except InvalidValueError:
        return "invalid name"
    return "duplicate name" if name in taken else None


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
        rules=(
            *(Ruled(when=e.when, attributes=e.values) for e in attributes.conditional),
            *(
                Ruled(when=e.when, utilization=e.values)
                for e in utilization.conditional
            ),
        ),
    )


def _is_on(values: AttributeValues, name: str) -> bool:
    """Consume a flag only if it is true; a false one may matter to a rule."""
    if AttributeValues(values.remaining()).flag(name):
        return values.flag(name) is True
    return False


def convert_defaults(
    blocks: Sequence[Block], report: ImportReport
) -> tuple[Meta, tuple[Ruled, ...]]:
    """Return the resource defaults and their rules."""
    found = merge_blocks(blocks, report)
    return convert_meta(AttributeValues(found.plain)), ruled_meta(found.conditional)


def convert_operation_defaults(cib: Cib, report: ImportReport) -> OperationDefaults:
    """Return the operation defaults."""
    found: MergedBlocks = merge_blocks(cib.op_defaults, report)
    return OperationDefaults(meta=found.plain, rules=ruled_meta(found.conditional))


def ruled_meta(choices: Sequence[ConditionalValues]) -> tuple[Ruled, ...]:
    """Convert conditional values to rules that set meta attributes."""
    return tuple(Ruled(when=each.when, meta=each.values) for each in choices)
