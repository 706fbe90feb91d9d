"""The fields of resources, their operations and meta attributes, groups, clones."""

from dataclasses import replace

from clusterd.config.field import Field, Kind, Shape, choices_of
from clusterd.config.schema_rules import (
    COLLECTIVE_RULE,
    DEFAULT_RULE,
    OPERATION_RULE,
    RESOURCE_RULE,
    rules_field,
)
from clusterd.model.resource import (
    MultipleActive,
    OnDoubt,
    OnFail,
    Release,
    Requires,
    Role,
)

META = Shape(
    name="meta",
    title="meta",
    description="How the cluster treats a resource, group or clone. What is not set"
    " here comes from the group or clone around it, then from `defaults`.",
    fields=(
        Field(
            "target-role",
            Kind.WORD,
            "The state to reach at most.",
            choices=choices_of(Role),
            unset="started",
        ),
        Field(
            "managed",
            Kind.FLAG,
            "Whether the cluster may start and stop it.",
            attribute="is_managed",
            unset="true",
        ),
        Field(
            "maintenance",
            Kind.FLAG,
            "Hands off: neither started, stopped nor monitored.",
            unset="false",
        ),
        Field(
            "priority",
            Kind.SCORE,
            "Who gets a place first when not all can run.",
            unset="0",
        ),
        Field(
            "stickiness",
            Kind.SCORE,
            "The score of staying where it is.",
            can_unset=True,
            unset="1 (from `defaults`)",
        ),
        Field(
            "migration-threshold",
            Kind.INTEGER,
            "Failures on one node after which it goes elsewhere; 0 never.",
            can_unset=True,
            minimum=0,
            maximum=1_000_000,
            unset="3 (from `defaults`)",
        ),
        Field(
            "failure-timeout",
            Kind.DURATION,
            "A failure older than this is forgotten; 0 never.",
            can_unset=True,
            minimum=0,
            unset="10m (from `defaults`)",
        ),
        Field(
            "critical",
            Kind.FLAG,
            "Whether what depends on it moves with it when it must move.",
            unset="true",
        ),
        Field(
            "on-doubt",
            Kind.WORD,
            "What a node cut off from the majority does with it: `stop` keeps at "
            "most one copy, `keep` at least one; `freeze` lets it run on, and it "
            "starts elsewhere only when the node is known to be off.",
            choices=choices_of(OnDoubt),
            unset="by `no-quorum-policy`: stop",
        ),
        Field(
            "release",
            Kind.WORD,
            "Release class: what ends it on a node that lost its lease. `kernel`: the "
            "address lifetime. `process`: the guard kills it at once. `stop`: its "
            "agent, within the stop timeout. `fence`: only fencing or a watchdog.",
            choices=choices_of(Release),
            unset="the more cautious of what its agent declares and what the node "
            "finds after the start",
        ),
        Field(
            "events",
            Kind.FLAG,
            "React at once when its process ends or its address vanishes.",
            unset="true",
        ),
        Field(
            "requires",
            Kind.WORD,
            "What must be given before it starts.",
            choices=choices_of(Requires),
            unset="fencing, without fencing quorum",
        ),
        Field(
            "multiple-active",
            Kind.WORD,
            "What happens when it is found on several nodes.",
            choices=choices_of(MultipleActive),
            unset="stop_start",
        ),
        Field(
            "allow-migrate",
            Kind.FLAG,
            "Move it while it runs, if its agent can.",
            unset="false",
        ),
        Field(
            "remote-node",
            Kind.NODE,
            "The name of the guest node that lives in it.",
            unset="none",
        ),
        Field("extra", Kind.TEXTS, "Further meta attributes under Pacemaker's names."),
    ),
)

_OWN_DEFAULTS = {
    "stickiness": "1",
    "migration-threshold": "3",
    "failure-timeout": "10m",
}
"""Where our defaults differ from Pacemaker's; see docs/decisions."""

DEFAULTS = Shape(
    name="defaults",
    title="defaults",
    description="Meta attributes for every resource that does not set its own. The"
    " word `default` asks for the scheduler's built-in value.",
    fields=(
        *(
            replace(each, default=_OWN_DEFAULTS[each.key], unset="")
            if each.key in _OWN_DEFAULTS
            else each
            for each in META.fields
        ),
        rules_field(DEFAULT_RULE),
    ),
)

RESOURCE = Shape(
    name="resource",
    title="resources.NAME",
    description="One service or address, handled by one agent.",
    fields=(
        Field(
            "agent",
            Kind.AGENT,
            "`PROVIDER:TYPE` or `ocf:PROVIDER:TYPE`.",
            required=True,
        ),
        Field(
            "params",
            Kind.TEXTS,
            "Parameters of the agent, passed on exactly as written; `secret:NAME`: what"
            " the file /etc/clusterd/secrets/NAME of the node says.",
        ),
        Field(
            "operations",
            Kind.OPERATIONS,
            "Time limits and intervals; what is absent comes from the agent.",
            shape="operation",
        ),
        Field("meta", Kind.TABLE, "How the cluster treats it.", shape="meta"),
        Field(
            "utilization",
            Kind.TEXTS,
            "What it takes of the capacity of a node: `cpu: 2`.",
        ),
        rules_field(RESOURCE_RULE),
    ),
)

OPERATION = Shape(
    name="operation",
    title="resources.NAME.operations.OPERATION",
    description="`start`, `stop`, `monitor` ...; a list for several monitors.",
    fields=(
        Field(
            "interval",
            Kind.DURATION,
            "Time between two runs; 0 does not recur, 100ms is the shortest.",
            minimum=0,
            unset="`monitor`: the agent's advice, else 10s; others do not recur",
        ),
        Field(
            "timeout",
            Kind.DURATION,
            "Time after which it is killed and counts as failed.",
            minimum=0.001,
            can_unset=True,
            unset="the agent's advice, else 20s; `default`: what the operation"
            " defaults say, else 20s",
        ),
        Field(
            "on-fail",
            Kind.WORD,
            "What its failure leads to.",
            choices=choices_of(OnFail),
            unset="restart; `stop`: block, or fence where fencing exists",
        ),
        Field(
            "role",
            Kind.WORD,
            "Run it only where the resource is in this role.",
            choices=choices_of(Role),
            unset="any",
        ),
        Field(
            "enabled",
            Kind.FLAG,
            "false: keep the entry, do not run it.",
            default="true",
        ),
        Field(
            "start-delay",
            Kind.DURATION,
            "Wait before the first run.",
            default="0",
            minimum=0,
        ),
        Field(
            "depth",
            Kind.INTEGER,
            "How thorough a monitor is: 0, 10 or 20 (OCF_CHECK_LEVEL).",
            minimum=0,
            maximum=1000,
            unset="0",
        ),
        Field("params", Kind.TEXTS, "Extra parameters of this operation only."),
        Field(
            "meta",
            Kind.TEXTS,
            "Further options under Pacemaker's names, such as `interval-origin`.",
        ),
        rules_field(OPERATION_RULE),
    ),
)

OPERATION_DEFAULTS = Shape(
    name="operation-defaults",
    title="operation-defaults",
    description="Options of every operation that does not set its own.",
    fields=(
        Field(
            "meta",
            Kind.TEXTS,
            "Options under Pacemaker's names: `timeout`, `on-fail` ...",
        ),
        rules_field(OPERATION_RULE),
    ),
)

GROUP = Shape(
    name="group",
    title="groups.NAME",
    description="Resources that live on one node, start in this order and stop in"
    " reverse.",
    fields=(
        Field(
            "members",
            Kind.RESOURCES,
            "Names of resources, first to start first.",
            required=True,
        ),
        Field("ordered", Kind.FLAG, "Start one after the other.", default="true"),
        Field("collocated", Kind.FLAG, "Live on one node.", default="true"),
        Field("params", Kind.TEXTS, "Parameters that members do not set."),
        Field("meta", Kind.TABLE, "How the cluster treats its members.", shape="meta"),
        rules_field(COLLECTIVE_RULE),
    ),
)

CLONE = Shape(
    name="clone",
    title="clones.NAME",
    description="Interchangeable copies of a resource or group, normally one per node.",
    fields=(
        Field(
            "resource", Kind.RESOURCE, "The resource or group to copy.", required=True
        ),
        Field(
            "max",
            Kind.INTEGER,
            "Copies in the whole cluster.",
            attribute="maximum",
            minimum=0,
            maximum=10_000,
            unset="the number of nodes",
        ),
        Field(
            "max-per-node",
            Kind.INTEGER,
            "Copies on one node.",
            attribute="maximum_per_node",
            default="1",
            minimum=1,
            maximum=10_000,
        ),
        Field(
            "interleave",
            Kind.FLAG,
            "What is ordered after it waits only for the copy on its own node.",
            default="true",
        ),
        Field(
            "ordered",
            Kind.FLAG,
            "Start the copies one after the other.",
            default="false",
        ),
        Field(
            "notify",
            Kind.FLAG,
            "Tell every copy before and after another one changes.",
            default="false",
        ),
        Field(
            "min",
            Kind.INTEGER,
            "Copies that must run before what is ordered after it starts.",
            attribute="minimum",
            minimum=0,
            maximum=10_000,
            unset="all that can run",
        ),
        Field(
            "globally-unique",
            Kind.FLAG,
            "Each copy is something of its own, such as a part of the data.",
            unset="whether `max-per-node` is more than 1",
        ),
        Field(
            "promotable",
            Kind.FLAG,
            "Some copies get the role `promoted`.",
            default="false",
        ),
        Field(
            "promoted-max",
            Kind.INTEGER,
            "Promoted copies in the whole cluster.",
            attribute="promoted_maximum",
            minimum=0,
            maximum=10_000,
            unset="1",
        ),
        Field(
            "promoted-max-per-node",
            Kind.INTEGER,
            "Promoted copies on one node.",
            attribute="promoted_maximum_per_node",
            minimum=0,
            maximum=10_000,
            unset="1",
        ),
        Field("params", Kind.TEXTS, "Parameters that copies do not set."),
        Field("meta", Kind.TABLE, "How the cluster treats its copies.", shape="meta"),
        rules_field(COLLECTIVE_RULE),
    ),
)
