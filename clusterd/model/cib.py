"""The scheduler's input: a Pacemaker CIB as dataclasses.

The CIB is normalized to the current schema (INP-3), with every `id-ref` resolved
(INP-4). Values remain strings as written, because the scheduler rules define what an
invalid value means (INP-10 and following). `line` is the source line, or 0.
`config.cib` reads a CIB from XML; `policy.live.cib` builds one from a `ClusterState`.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import TypeAlias

from clusterd.model.agent import AgentName


@dataclass(frozen=True, slots=True, kw_only=True)
class Expression:
    """`<expression>`: a test of a node attribute (INP-101). None: not written."""

    attribute: str | None = None
    operation: str | None = None
    value: str | None = None
    type: str | None = None
    value_source: str | None = None
    id: str = ""
    """Kept only in runtime constraints, which tools edit by id (log format 2)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DateExpression:
    """`<date_expression>` (INP-102).

    `spec` and `duration`: attributes of the child elements.
    """

    operation: str | None = None
    start: str | None = None
    end: str | None = None
    duration: Mapping[str, str] | None = None
    spec: Mapping[str, str] | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class ResourceExpression:
    """`<rsc_expression>`: a test of class, provider and type (INP-105)."""

    standard: str | None = None
    provider: str | None = None
    type: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class OperationExpression:
    """`<op_expression>`: a test of operation name and interval (INP-105)."""

    name: str | None = None
    interval: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Rule:
    """`<rule>`: conditions joined by `boolean_op` (INP-100).

    Scores and role only in locations.
    """

    id: str = ""
    boolean_op: str | None = None
    score: str | None = None
    score_attribute: str | None = None
    role: str | None = None
    conditions: tuple["Condition", ...] = ()
    line: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Malformed:
    """A condition that could not be parsed; it evaluates to false (INP-100)."""

    text: str
    line: int = 0


Condition: TypeAlias = (
    Expression
    | DateExpression
    | ResourceExpression
    | OperationExpression
    | Rule
    | Malformed
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Block:
    """An nvpair container (INP-17).

    `pairs` in document order; the first of a name counts.
    """

    id: str = ""
    score: str | None = None
    rules: tuple[Rule, ...] = ()
    """At most one in a valid CIB; all must pass."""
    pairs: tuple[tuple[str, str], ...] = ()
    line: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Op:
    """`<op>`: a configured operation.

    `attributes` holds all XML attributes except id and id-ref (name, interval, timeout,
    on-fail, role ...).
    """

    id: str = ""
    attributes: Mapping[str, str] = field(default_factory=dict)
    meta: tuple[Block, ...] = ()
    params: tuple[Block, ...] = ()
    line: int = 0

    def get(self, name: str) -> str | None:
        """Return an XML attribute of the op, or None."""
        return self.attributes.get(name)


@dataclass(frozen=True, slots=True, kw_only=True)
class Body:
    """The fields common to primitives, groups, clones and bundles.

    `attributes` holds the XML attributes except id (INP-40).
    """

    id: str
    attributes: Mapping[str, str] = field(default_factory=dict)
    meta: tuple[Block, ...] = ()
    params: tuple[Block, ...] = ()
    line: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class CibPrimitive(Body):
    """`<primitive>`, templates already merged in (INP-51).

    `template`: the one it came from, or empty.
    """

    standard: str = ""
    provider: str = ""
    type: str = ""
    utilization: tuple[Block, ...] = ()
    operations: tuple[Op, ...] = ()
    template: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class CibGroup(Body):
    """`<group>`: members in order."""

    members: tuple[CibPrimitive, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class CibClone(Body):
    """`<clone>`; a legacy `<master>` is read as one with promotable=true.

    `copies` lists named instances, each with its own id and parameters. This is a
    clusterd extension that CIB XML cannot express.
    """

    child: CibPrimitive | CibGroup | None = None
    copies: tuple[CibPrimitive, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class StorageMapping:
    """`<storage-mapping>` of a bundle."""

    source_dir: str | None = None
    source_dir_root: str | None = None
    target_dir: str | None = None
    options: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class PortMapping:
    """`<port-mapping>` of a bundle."""

    port: str | None = None
    internal_port: str | None = None
    range: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class CibBundle(Body):
    """`<bundle>` (INP-70).

    `engine`: docker or podman, with the attributes of that element.
    """

    engine: str = ""
    container: Mapping[str, str] = field(default_factory=dict)
    network: Mapping[str, str] | None = None
    """Attributes of `<network>`; None if there is no such element."""
    ports: tuple[PortMapping, ...] = ()
    storage: tuple[StorageMapping, ...] = ()
    child: CibPrimitive | None = None


CibResource: TypeAlias = CibPrimitive | CibGroup | CibClone | CibBundle


@dataclass(frozen=True, slots=True, kw_only=True)
class CibNode:
    """`<node>`."""

    id: str
    name: str
    type: str = "member"
    score: str | None = None
    attributes: tuple[Block, ...] = ()
    utilization: tuple[Block, ...] = ()
    line: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class ResourceSet:
    """`<resource_set>`. `members`: the ids of its resource_refs."""

    id: str = ""
    members: tuple[str, ...] = ()
    attributes: Mapping[str, str] = field(default_factory=dict)
    """sequential, require-all, ordering, action, role, score, kind."""

    def get(self, name: str) -> str | None:
        """Return an XML attribute of the set, or None."""
        return self.attributes.get(name)


@dataclass(frozen=True, slots=True, kw_only=True)
class CibConstraint:
    """A constraint; `kind` is rsc_location, rsc_colocation, rsc_order or rsc_ticket.

    `attributes` holds the XML attributes except id (rsc, node, score, with-rsc, first
    ...). A location has at most one rule (INP-3).
    """

    kind: str
    id: str = ""
    attributes: Mapping[str, str] = field(default_factory=dict)
    sets: tuple[ResourceSet, ...] = ()
    rule: Rule | None = None
    line: int = 0

    def get(self, name: str) -> str | None:
        """Return an XML attribute of the constraint, or None."""
        return self.attributes.get(name)


@dataclass(frozen=True, slots=True, kw_only=True)
class Tag:
    """`<tag>`: a name for several resources (or nodes)."""

    id: str
    members: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class RecordedDigest:
    """A `policy.digest` value, which a live cluster has instead of `op-digest`."""

    value: str
    """Empty if unknown, which counts as unchanged."""
    agent: AgentName
    """The agent that is configured now."""
    reloadable: tuple[str, ...] = ()
    """The parameters that this agent can change without a restart."""


@dataclass(frozen=True, slots=True, kw_only=True)
class HistoryOp:
    """`<lrm_rsc_op>`: one operation history entry.

    `attributes` holds all XML attributes (id, operation, operation_key, interval,
    rc-code, op-status, call-id, transition-key, transition-magic, last-rc-change,
    op-digest ...).
    """

    attributes: Mapping[str, str]
    line: int = 0
    recorded: RecordedDigest | None = None

    def get(self, name: str) -> str | None:
        """Return an XML attribute of the entry, or None."""
        return self.attributes.get(name)


@dataclass(frozen=True, slots=True, kw_only=True)
class HistoryResource:
    """`<lrm_resource>`: a resource's operation history on one node."""

    id: str
    attributes: Mapping[str, str] = field(default_factory=dict)
    """class, provider, type, container, shutdown-lock."""
    operations: tuple[HistoryOp, ...] = ()
    line: int = 0
    definitions: tuple[Op, ...] = ()
    """The operations of a removed resource; only a live cluster remembers them."""

    def get(self, name: str) -> str | None:
        """Return an XML attribute of the entry, or None."""
        return self.attributes.get(name)


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeState:
    """`<node_state>`.

    `attributes`: id, uname, in_ccm, crmd, join, expected, node_fenced ...
    """

    attributes: Mapping[str, str] = field(default_factory=dict)
    transient: tuple[Block, ...] = ()
    """Attribute blocks of `<transient_attributes>`."""
    transient_utilization: tuple[Block, ...] = ()
    """Utilization blocks of `<transient_attributes>` (INP-24)."""
    resources: tuple[HistoryResource, ...] = ()
    line: int = 0

    def get(self, name: str) -> str | None:
        """Return an XML attribute of the node state, or None."""
        return self.attributes.get(name)


@dataclass(frozen=True, slots=True, kw_only=True)
class TicketState:
    """`<ticket_state>`: granted, standby, last-granted as written."""

    id: str
    attributes: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True, kw_only=True)
class Cib:
    """The whole document.

    `attributes`: those of `<cib>` (have-quorum, dc-uuid, execution-date ...).
    """

    attributes: Mapping[str, str] = field(default_factory=dict)
    options: tuple[Block, ...] = ()
    nodes: tuple[CibNode, ...] = ()
    resources: tuple[CibResource, ...] = ()
    templates: tuple[str, ...] = ()
    """Ids of the templates, in document order."""
    constraints: tuple[CibConstraint, ...] = ()
    rsc_defaults: tuple[Block, ...] = ()
    op_defaults: tuple[Block, ...] = ()
    tags: tuple[Tag, ...] = ()
    node_states: tuple[NodeState, ...] = ()
    tickets: tuple[TicketState, ...] = ()
    is_live: bool = False
    """It stands for a clusterd cluster, so the plan need not equal Pacemaker's."""

    def get(self, name: str) -> str | None:
        """Return an XML attribute of `<cib>`, or None."""
        return self.attributes.get(name)

    def primitives(self) -> Iterator[CibPrimitive]:
        """Yield every configured primitive, including nested ones."""
        for each in self.resources:
            yield from primitives_within(each)


def primitives_within(resource: CibResource) -> Iterator[CibPrimitive]:
    """Yield the primitives inside `resource`, or the primitive itself."""
    match resource:
        case CibPrimitive():
            yield resource
        case CibGroup(members=members):
            yield from members
        case CibClone(copies=copies) if copies:
            yield from copies
        case CibClone(child=child) | CibBundle(child=child):
            if child is not None:
                yield from primitives_within(child)
