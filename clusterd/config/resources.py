"""Read primitive resources, their operations, and meta attributes."""

import re
from collections.abc import Iterator

from clusterd.config.agent_defaults import (
    CHECK_LEVEL,
    CLUSTER_OPERATIONS,
    MetadataLookup,
    WrittenOperation,
    apply_agent_defaults,
    as_written,
)
from clusterd.config.diagnostic import Code
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.report import Path, Report, suggestion
from clusterd.config.rules import read_rules
from clusterd.config.schema_resources import DEFAULTS, META, OPERATION, RESOURCE
from clusterd.config.schema_rules import DEFAULT_RULE, OPERATION_RULE, RESOURCE_RULE
from clusterd.config.values import AGENT_PATTERN, duration_text
from clusterd.config.yaml_tree import Node, SequenceNode
from clusterd.model.agent import RELOAD, AgentMetadata, AgentName, Standard
from clusterd.model.configuration import OperationDefaults
from clusterd.model.fence_checks import ignores_target
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import (
    Meta,
    MultipleActive,
    OnDoubt,
    OnFail,
    OperationSpec,
    Primitive,
    Release,
    Requires,
    Role,
    Ruled,
)

INTERVAL_MIN = 0.1
"""Seconds. Starting agents more often would overload the node."""


def read_meta(parent: MappingReader) -> Meta:
    """Read the meta attributes under `meta`."""
    return _meta(parent.mapping("meta", META))


def read_defaults(root: MappingReader) -> tuple[Meta, tuple[Ruled, ...]]:
    """Read the section `defaults`."""
    table = root.mapping("defaults", DEFAULTS)
    return _meta(table), read_rules(table, DEFAULT_RULE)


def _meta(table: MappingReader) -> Meta:
    remote = table.reference("remote-node")
    meta = Meta(
        target_role=table.maybe_word("target-role", Role),
        is_managed=table.maybe_flag("managed"),
        maintenance=table.maybe_flag("maintenance"),
        priority=table.maybe_score("priority"),
        stickiness=table.maybe_score("stickiness"),
        migration_threshold=table.maybe_integer("migration-threshold"),
        failure_timeout=table.maybe_duration("failure-timeout"),
        critical=table.maybe_flag("critical"),
        on_doubt=table.maybe_word("on-doubt", OnDoubt),
        release=table.maybe_word("release", Release),
        events=table.maybe_flag("events"),
        requires=table.maybe_word("requires", Requires),
        multiple_active=table.maybe_word("multiple-active", MultipleActive),
        allow_migrate=table.maybe_flag("allow-migrate"),
        remote_node=None if remote is None else NodeName(remote),
        extra=table.texts("extra"),
    )
    if meta.on_doubt not in (None, OnDoubt.STOP) and meta.release is not None:
        table.report.warn(
            Code.NO_EFFECT,
            "meta attribute `release` has no effect together with `on-doubt:"
            f" {meta.on_doubt.value}`",
            table.value_span("release"),
            "remove `release`: it sets how the resource is stopped when quorum is"
            " lost, but this resource is set to keep running then",
        )
    return meta


def read_primitive(
    name: ResourceName,
    node: Node,
    path: Path,
    report: Report,
    metadata: MetadataLookup | None,
    defaults: OperationDefaults,
) -> Primitive | None:
    """Read one resource; return None if its agent name is invalid.

    If `metadata` is None, no defaults are filled in.
    """
    entry = MappingReader(node, RESOURCE, path, report)
    agent = _agent(entry)
    agent_metadata = metadata(name, agent) if agent and metadata else None
    params = entry.texts("params")
    written = _operations(entry, agent_metadata)
    meta = read_meta(entry)
    utilization = entry.texts("utilization")
    rules = read_rules(entry, RESOURCE_RULE)
    if agent is None:
        return None
    if metadata is None:
        operations = tuple(as_written(each) for each in written)
    else:
        operations = apply_agent_defaults(written, agent_metadata, agent, defaults)
    _check_intervals(operations[: len(written)], entry)
    return Primitive(
        name=name,
        agent=agent,
        params=params,
        operations=operations,
        meta=meta,
        utilization=utilization,
        rules=rules,
        reloadable=_reloadable(agent_metadata),
        unique=_unique(agent_metadata),
        private=agent_metadata.secret_parameters if agent_metadata else (),
        declared_release=agent_metadata.release if agent_metadata else "",
        ignores_target=agent_metadata is not None and ignores_target(agent_metadata),
    )


def _reloadable(agent_metadata: AgentMetadata | None) -> tuple[str, ...]:
    """Return the parameters that the agent can change without a restart."""
    if agent_metadata is None or not agent_metadata.supports(RELOAD):
        return ()
    return tuple(each.name for each in agent_metadata.parameters if each.reloadable)


def _unique(agent_metadata: AgentMetadata | None) -> tuple[tuple[str, ...], ...]:
    """Return the parameter groups that must be unique across resources."""
    if agent_metadata is None:
        return ()
    return tuple(tuple(names) for names in agent_metadata.unique_groups().values())


def _agent(entry: MappingReader) -> AgentName | None:
    text = entry.text("agent")
    if text is None:
        return None
    at = entry.value_span("agent")
    if not re.fullmatch(AGENT_PATTERN[1:-1], AgentName.canonical(text)):
        entry.report.error(
            Code.BAD_VALUE,
            f"`{text[:60]}` is not a valid agent name",
            at,
            "write PROVIDER:TYPE, for example `clusterd:VIP`",
        )
        return None
    agent = AgentName.parse(text)
    standards = [each.value for each in Standard]
    if agent.standard not in standards:
        message = f"`{text}`: unknown agent standard `{agent.standard}`"
        hint = suggestion(agent.standard, standards)
    elif agent.provider in standards:
        message = f"agent name `{text}` has a standard (such as `ocf`) but no provider"
        hint = "write ocf:PROVIDER:TYPE"
    else:
        return agent
    entry.report.error(Code.STANDARD, message, at, hint)
    return None


def _operations(
    entry: MappingReader, metadata: AgentMetadata | None
) -> list[WrittenOperation]:
    allowed = set(CLUSTER_OPERATIONS)
    if metadata:
        allowed.update(each.name for each in metadata.operations)
    found = []
    for name, node, path in entry.children("operations"):
        if name.text not in allowed:
            # The agent may have had it before, and it is never scheduled.
            entry.report.for_checks().unknown_name(
                Code.UNKNOWN_OPERATION,
                f"unknown operation `{name.text}`",
                entry.report.key_span_of(*path),
                name=name.text,
                known=allowed,
            )
            continue
        for item, where in _each(node, path, entry.report):
            found.append(_operation(name.text, item, where, entry.report))
    return found


def _each(node: Node, path: Path, report: Report) -> Iterator[tuple[Node, Path]]:
    """Yield one entry, or each of a list of them."""
    if not isinstance(node, SequenceNode):
        yield node, path
        return
    for number, item in enumerate(node.items):
        where = (*path, str(number))
        report.record_span(where, item.span)
        yield item, where


def _operation(name: str, node: Node, path: Path, report: Report) -> WrittenOperation:
    entry = MappingReader(node, OPERATION, path, report)
    params = entry.texts("params")
    depth = entry.maybe_integer("depth")
    if depth is not None:
        _set_depth(entry, params, depth)
    interval = entry.maybe_duration("interval")
    if interval:
        _check_interval(name, interval, entry)
    return WrittenOperation(
        spec=OperationSpec(
            name=name,
            on_fail=entry.maybe_word("on-fail", OnFail),
            role=entry.maybe_word("role", Role),
            enabled=entry.flag("enabled"),
            start_delay=entry.duration("start-delay"),
            params=params,
            meta=entry.texts("meta"),
            rules=read_rules(entry, OPERATION_RULE),
        ),
        interval=interval,
        timeout=0.0
        if entry.is_built_in("timeout")
        else entry.maybe_duration("timeout"),
        depth=depth or 0,
    )


def _set_depth(entry: MappingReader, params: dict[str, str], depth: int) -> None:
    if CHECK_LEVEL in params:
        entry.report.error(
            Code.DUPLICATE_KEY,
            f"`depth` and the parameter `{CHECK_LEVEL}` both set the check level",
            entry.key_span("depth"),
            f"remove either `depth` or `{CHECK_LEVEL}`",
        )
    params[CHECK_LEVEL] = str(depth)


def _check_interval(name: str, interval: float, entry: MappingReader) -> None:
    at = entry.value_span("interval")
    if name != "monitor":
        entry.report.error(
            Code.BAD_VALUE,
            f"`{name}` cannot have an interval; only `monitor` is recurring",
            at,
            "remove `interval`",
        )
    elif interval < INTERVAL_MIN:
        entry.report.error(
            Code.BAD_VALUE,
            f"`interval`: must be at least {duration_text(INTERVAL_MIN)}",
            at,
        )


def _check_intervals(
    operations: tuple[OperationSpec, ...], entry: MappingReader
) -> None:
    """Report operations with the same name, interval and role."""
    seen: set[tuple[str, int, Role | None]] = set()
    counted: dict[str, int] = {}
    for each in operations:
        number = counted.get(each.name, 0)
        counted[each.name] = number + 1
        key = (each.name, round(each.interval * 1000), each.role)
        if key in seen:
            entry.report.error(
                Code.REPEATED_OPERATION,
                f"duplicate `{each.name}` operation with interval"
                f" {duration_text(each.interval)}"
                if each.interval
                else f"duplicate `{each.name}` operation",
                entry.report.span_of(*entry.path, "operations", each.name, str(number)),
                "give each monitor a different interval, such as 10s and 11s"
                if each.name == "monitor"
                else "remove one of the two operations",
            )
        seen.add(key)
