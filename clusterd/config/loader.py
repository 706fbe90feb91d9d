"""Load YAML text into a `Configuration`, reporting all errors with their locations."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from types import MappingProxyType
from typing import Any

from clusterd.config.agent_checks import check_agents
from clusterd.config.agent_defaults import with_role_monitors
from clusterd.config.cluster_nodes import DECLARED_ONLY, ClusterNodes
from clusterd.config.collectives import CollectiveReader
from clusterd.config.constraint_checks import check_constraints
from clusterd.config.constraints import ConstraintReader
from clusterd.config.diagnostic import Code, Diagnostic, Span
from clusterd.config.findings import NO_FINDINGS, AcceptedFindings, Finding
from clusterd.config.load_balancers.api_settings import read_api_settings
from clusterd.config.load_balancers.reader import LoadBalancerReader, PrimitiveReader
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.pair_checks import check_pair_settings
from clusterd.config.report import Report, split_lines
from clusterd.config.resources import read_defaults, read_primitive
from clusterd.config.rules import read_rules
from clusterd.config.schema import CLUSTER, NODE, ROOT
from clusterd.config.schema_constraints import FENCING_LEVEL
from clusterd.config.schema_properties import PROPERTIES
from clusterd.config.schema_resources import OPERATION_DEFAULTS
from clusterd.config.schema_rules import NODE_RULE, OPERATION_RULE, PROPERTY_RULE
from clusterd.config.shell_operators import check_shell_operators
from clusterd.config.symbols import SECTIONS, SymbolTable
from clusterd.config.text_checks import check_utilization
from clusterd.config.vip_addresses import check_vip_addresses
from clusterd.config.yaml_tree import decode, read
from clusterd.model.agent import AgentMetadata, AgentName
from clusterd.model.configuration import (
    Configuration,
    FencingLevel,
    NodeKind,
    NodeSettings,
    NoQuorumPolicy,
    OperationDefaults,
    Properties,
    Tag,
)
from clusterd.model.names import ConstraintName, NodeName, ResourceName
from clusterd.model.property_table import PROPERTY_TABLE, PropertySpec, PropertyType
from clusterd.model.resource import OnDoubt, Primitive

REMOTE_AGENT = "ocf:pacemaker:remote"
"""A resource with this agent defines a remote node."""

_EMPTY: Mapping[str, str] = MappingProxyType({})
_NONE_REMEMBERED: Mapping[ResourceName, AgentMetadata] = MappingProxyType({})


@dataclass(frozen=True, slots=True, kw_only=True)
class Loaded:
    """The result of `load`. `configuration` is None if there are errors.

    `agents` lists the agents that the text uses, sorted, even if it has errors. The
    caller fetches their metadata and loads again.
    """

    configuration: Configuration | None
    diagnostics: tuple[Diagnostic, ...] = ()
    agents: tuple[AgentName, ...] = ()
    places: Mapping[ConstraintName, Span] = field(default_factory=dict)
    """The source span of each constraint; a `requires` entry yields several."""
    findings: frozenset[Finding] = frozenset()
    """Both those that are errors and those that are `accepted`."""
    accepted: AcceptedFindings = NO_FINDINGS
    """The argument of `load`, for the checks that follow it."""

    @property
    def suits_node(self) -> bool:
        """Whether it is valid, apart from values that an earlier release accepted."""
        is_allowed = all(each.was_allowed for each in self.findings)
        return self.configuration is not None and is_allowed


def load(
    text: str | bytes,
    *,
    file: str,
    metadata: Mapping[str, AgentMetadata] | None,
    installed: Collection[str] = (),
    unusable: Mapping[str, str] = _EMPTY,
    remembered: Mapping[ResourceName, AgentMetadata] = _NONE_REMEMBERED,
    accepted: AcceptedFindings = NO_FINDINGS,
    nodes: ClusterNodes = DECLARED_ONLY,
) -> Loaded:
    """Parse and validate a configuration. Invalid input never raises.

    `file` is the name shown in diagnostics. `metadata` maps `str(AgentName)` to agent
    metadata; None skips all agent checks. `installed` lists other agents, for
    suggestions. `unusable` gives the reason why an installed agent has no metadata.
    `remembered` gives resources their defaults if `metadata` lacks their agent.
    The `accepted` findings are warnings instead of errors.
    `nodes` are those that the text may name without declaring them.
    """
    data = _original_bytes(text)
    if isinstance(data, str):
        text = data
    else:
        text, decode_report = decode(data, file)
        if decode_report is not None:
            return Loaded(configuration=None, diagnostics=decode_report.diagnostics())
    text = text.removeprefix("\ufeff")
    report = Report(file, split_lines(text))
    report.accepted = accepted
    node = read(text, report)
    if node is None:
        return Loaded(configuration=None, diagnostics=report.diagnostics())
    root = MappingReader(node, ROOT, (), report)
    configuration, agents = _configuration(root, metadata or {}, remembered, nodes)
    checks = report.for_checks()
    check_constraints(configuration, checks)
    check_pair_settings(configuration, checks)
    check_utilization(configuration, checks)
    check_vip_addresses(configuration, checks)
    check_shell_operators(configuration, checks)
    if metadata is not None:
        check_agents(configuration, metadata, installed, unusable, checks)
    return Loaded(
        configuration=None if report.has_errors else configuration,
        diagnostics=report.diagnostics(),
        agents=agents,
        places={
            each.name: report.span_of("constraint", each.name)
            for each in configuration.constraints
        },
        findings=report.findings.collected(),
        accepted=accepted,
    )


def _original_bytes(text: str | bytes) -> str | bytes:
    """Recover the bytes of a file read as text, to report encoding errors.

    Invalid UTF-8 appears in such text as lone surrogates (`surrogateescape`).
    """
    try:
        return (
            text if isinstance(text, bytes) else text.encode(errors="surrogateescape")
        )
    except UnicodeEncodeError:  # Other surrogates are reported by the parser.
        return text


def _configuration(
    root: MappingReader,
    metadata: Mapping[str, AgentMetadata],
    remembered: Mapping[ResourceName, AgentMetadata],
    members: ClusterNodes,
) -> tuple[Configuration, tuple[AgentName, ...]]:
    """Return the valid parts of the configuration and the agents it uses."""
    cluster = root.mapping("cluster", CLUSTER)
    name = cluster.name("name")
    properties = _read_properties(cluster)
    root.report.is_tolerant = properties.tolerant
    nodes = _nodes(root)
    tags = tuple(Tag(name=tag, members=names) for tag, names in root.name_lists("tags"))
    symbols = SymbolTable(
        nodes=[each.name for each in nodes],
        tags={each.name for each in tags},
        is_tolerant=properties.tolerant,
        cluster=members,
    )
    for section in SECTIONS:
        for key, _, _ in root.children(section):
            symbols.add_resource(ResourceName(key.text), section, root.report)
    operations = root.mapping("operation-defaults", OPERATION_DEFAULTS)
    operation_defaults = OperationDefaults(
        meta=operations.texts("meta"), rules=read_rules(operations, OPERATION_RULE)
    )

    def metadata_of(name: ResourceName, agent: AgentName) -> AgentMetadata | None:
        earlier = remembered.get(name)
        is_same = earlier is not None and earlier.name == agent
        return metadata.get(str(agent), earlier if is_same else None)

    advice = metadata_of if properties.advice else None
    read_entry = partial(
        read_primitive, report=root.report, metadata=advice, defaults=operation_defaults
    )
    primitives = _primitives(root, read_entry)
    symbols.guests.update(_remote_nodes(primitives))
    balancers = LoadBalancerReader(root, symbols, read_entry)
    generated = balancers.generate_resources()
    declared = (
        with_role_monitors(each, advice, operation_defaults) if advice else each
        for each in CollectiveReader(root, symbols, primitives).read()
    )
    resources = (*declared, *generated)
    only_resources = Configuration(resources=resources)
    load_balancers, implied = balancers.resolve(only_resources)
    defaults, default_rules = read_defaults(root)
    if (
        root.report.is_written("cluster", "properties", "no-quorum-policy")
        and properties.no_quorum_policy is NoQuorumPolicy.STOP
    ):  # The property cannot tell it from the default, which differs for two nodes.
        defaults = replace(defaults, on_doubt=defaults.on_doubt or OnDoubt.STOP)
    configuration = Configuration(
        cluster_name=name or "cluster",
        properties=properties,
        nodes=nodes,
        resource_defaults=defaults,
        resource_default_rules=default_rules,
        operation_defaults=operation_defaults,
        resources=resources,
        constraints=ConstraintReader(root, symbols, only_resources).read(implied),
        tags=tags,
        fencing_levels=tuple(
            _fencing_level(each, symbols)
            for each in root.mappings("fencing-levels", FENCING_LEVEL)
        ),
        load_balancers=load_balancers,
        balancer_api=read_api_settings(root),
    )
    used = [*primitives.values(), *configuration.primitives()]
    # A type with a slash is a user-chosen path; never execute it to get metadata. An
    # init script has none.
    agents = {e.agent for e in used if "/" not in e.agent.type or e.agent.script_path}
    return configuration, tuple(sorted(agents))


def _remote_nodes(primitives: Mapping[ResourceName, Primitive]) -> Iterator[str]:
    """Yield the names of remote and guest nodes."""
    for name, each in primitives.items():
        if each.meta.remote_node is not None:
            yield each.meta.remote_node
        if str(each.agent) == REMOTE_AGENT:
            yield name


def _nodes(root: MappingReader) -> tuple[NodeSettings, ...]:
    found = []
    for name, node, path in root.children("nodes"):
        entry = MappingReader(node, NODE, path, root.report)
        found.append(
            NodeSettings(
                name=NodeName(name.text),
                attributes=entry.texts("attributes"),
                standby=entry.flag("standby"),
                maintenance=entry.flag("maintenance"),
                kind=entry.word("kind", NodeKind),
                number=entry.text("number") or "",
                score=entry.maybe_score("score"),
                utilization=entry.texts("utilization"),
                rules=read_rules(entry, NODE_RULE),
            )
        )
    return tuple(found)


def _primitives(
    root: MappingReader, read_entry: PrimitiveReader
) -> dict[ResourceName, Primitive]:
    found = {}
    for name, node, path in root.children("resources"):
        primitive = read_entry(ResourceName(name.text), node, path)
        if primitive is not None:
            found[primitive.name] = primitive
    return found


def _read_properties(cluster: MappingReader) -> Properties:
    """Read the cluster properties."""
    table = cluster.mapping("properties", PROPERTIES)
    values: dict[str, Any] = {
        spec.attribute: _read_property(table, spec) for spec in PROPERTY_TABLE
    }
    is_explicit = (
        table.has("start-failure-is-fatal") and values["start_failure_is_fatal"]
    )
    if is_explicit and values["advice"] and values["failure_retry"] is None:
        values["failure_retry"] = False  # The model cannot tell it from the default.
    return Properties(
        **values, extra=table.texts("extra"), rules=read_rules(table, PROPERTY_RULE)
    )


def _read_property(table: MappingReader, spec: PropertySpec) -> object:
    match spec.type:
        case PropertyType.BOOLEAN:
            return table.maybe_flag(spec.key)
        case PropertyType.INTEGER:
            return table.maybe_integer(spec.key)
        case PropertyType.DURATION:
            return table.maybe_duration(spec.key)
        case PropertyType.SCORE:
            return table.maybe_score(spec.key)
        case PropertyType.CHOICE:
            return (spec.choices or {}).get(table.plain_word(spec.key) or "")
        case PropertyType.TEXT:
            return table.text(spec.key)


def _fencing_level(entry: MappingReader, symbols: SymbolTable) -> FencingLevel:
    written = [key for key in ("node", "pattern", "attribute") if entry.has(key)]
    if len(written) != 1:
        text = (
            "a fencing level needs exactly one of the keys `node`, `pattern` and"
            " `attribute`"
        )
        entry.report.error(
            Code.BAD_VALUE if written else Code.MISSING_KEY, text, entry.span
        )
    if entry.has("value") != entry.has("attribute"):
        text = "`attribute` and `value` must be used together"
        entry.report.error(Code.MISSING_KEY, text, entry.span)
    return FencingLevel(
        level=entry.maybe_integer("level") or 1,
        devices=symbols.members(entry, "devices"),
        node=symbols.node(entry, "node"),
        pattern=entry.text("pattern"),
        attribute=entry.text("attribute"),
        value=entry.text("value"),
    )
