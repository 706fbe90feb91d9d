"""Schema of resources, operations, meta attributes, groups and clones."""

from dataclasses import replace

from clusterd.config.field import Field, Kind, Shape, choices_of, count_field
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
    description="Meta attributes of a resource, group or clone. Unset values are"
    " inherited from the enclosing group or clone, then from `defaults`.",
    fields=(
        Field(
            "target-role",
            Kind.WORD,
            "The role the cluster should keep the resource in; `stopped` disables it"
            " and `unpromoted` prevents promotion.",
            choices=choices_of(Role),
            unset="started",
        ),
        Field(
            "managed",
            Kind.FLAG,
            "Whether the cluster may start and stop the resource.",
            attribute="is_managed",
            unset="true",
        ),
        Field(
            "maintenance",
            Kind.FLAG,
            "Do not start, stop or monitor the resource.",
            unset="false",
        ),
        Field(
            "priority",
            Kind.SCORE,
            "When not all resources can run, those with a higher priority are placed"
            " first.",
            unset="0",
        ),
        Field(
            "stickiness",
            Kind.SCORE,
            "Score added to the resource's preference for the node where it is"
            " running.",
            can_unset=True,
            unset="1 (from `defaults`)",
        ),
        Field(
            "migration-threshold",
            Kind.INTEGER,
            "Number of failures on a node after which the resource moves away; 0"
            " disables this.",
            can_unset=True,
            minimum=0,
            maximum=1_000_000,
            unset="3 (from `defaults`)",
        ),
        Field(
            "failure-timeout",
            Kind.DURATION,
            "Time after which a failure expires; 0 means never.",
            can_unset=True,
            minimum=0,
            unset="10m (from `defaults`)",
        ),
        Field(
            "critical",
            Kind.FLAG,
            "Whether resources that this one is colocated with also move when it has"
            " to leave a node. This is the default for `influence` in its colocation"
            " constraints.",
            unset="true",
        ),
        Field(
            "on-doubt",
            Kind.WORD,
            "What a node without quorum does with the resource. `stop`: stop it, so"
            " that it never runs twice. `keep`: keep it running, even though the nodes"
            " with quorum start it too. `freeze`: keep it running; it starts elsewhere"
            " only once the node is known to be off. `start`: as `keep`, and a node"
            " that hears no other node starts it, so a partition gives two holders;"
            " only for addresses and stateless services.",
            choices=choices_of(OnDoubt),
            unset="follows `no-quorum-policy`: stop, but the survivor of two nodes"
            " keeps it running",
        ),
        Field(
            "release",
            Kind.WORD,
            "Release class: how the resource is stopped when its node loses quorum and"
            " the node's lease (its time-limited permission to run resources) expires."
            " This determines how long other nodes wait before they take over."
            " `kernel`: the kernel removes its IP address. `process`: its processes"
            " are frozen or killed at once. `stop`: its agent stops it within the stop"
            " timeout. `fence`: only fencing or a watchdog reset stops it.",
            choices=choices_of(Release),
            unset="the value in the agent's metadata or the one that clusterd detects"
            " after the resource starts; if they differ, the one that makes a failover"
            " wait longer",
        ),
        Field(
            "events",
            Kind.FLAG,
            "Detect at once, without waiting for the next monitor, that the resource's"
            " process has exited or its IP address has disappeared.",
            unset="true",
        ),
        Field(
            "requires",
            Kind.WORD,
            "What the cluster needs before it may start the resource, such as quorum"
            " or the fencing of lost nodes.",
            choices=choices_of(Requires),
            unset="`fencing`, or `quorum` if fencing is disabled",
        ),
        Field(
            "multiple-active",
            Kind.WORD,
            "What to do when the resource is found running on several nodes.",
            choices=choices_of(MultipleActive),
            unset="stop_start",
        ),
        Field(
            "allow-migrate",
            Kind.FLAG,
            "Use live migration to move the resource, if its agent supports it.",
            unset="false",
        ),
        Field(
            "remote-node",
            Kind.NODE,
            "The name of the Pacemaker guest node that this resource provides. Only"
            " simulated; in a live cluster, the guest joins as a remote member.",
            unset="none",
        ),
        Field(
            "extra", Kind.TEXTS, "Other meta attributes, under their Pacemaker names."
        ),
    ),
)

_OWN_DEFAULTS = {
    "stickiness": "1",
    "migration-threshold": "3",
    "failure-timeout": "10m",
}
"""Defaults that differ from Pacemaker's; see docs/decisions/config-defaults.md."""

DEFAULTS = Shape(
    name="defaults",
    title="defaults",
    description="Default meta attributes for all resources. The literal value"
    " `default` selects Pacemaker's default for an attribute instead of clusterd's.",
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
    description="A primitive resource: one service or address, managed by one agent.",
    fields=(
        Field(
            "agent",
            Kind.AGENT,
            "The resource agent: `PROVIDER:TYPE` or `ocf:PROVIDER:TYPE`.",
            required=True,
        ),
        Field(
            "params",
            Kind.TEXTS,
            "Agent parameters, passed exactly as written. `secret:NAME` is replaced"
            " by the content of /etc/clusterd/secrets/NAME on the node.",
        ),
        Field(
            "operations",
            Kind.OPERATIONS,
            "Operation timeouts and intervals. Omitted values come from the agent's"
            " metadata.",
            shape="operation",
        ),
        Field("meta", Kind.TABLE, "Meta attributes.", shape="meta"),
        Field(
            "utilization",
            Kind.TEXTS,
            "The node capacity that the resource uses, such as `cpu: 2`.",
        ),
        rules_field(RESOURCE_RULE),
    ),
)

OPERATION = Shape(
    name="operation",
    title="resources.NAME.operations.OPERATION",
    description="An operation such as `start`, `stop` or `monitor`. For several"
    " monitors, give `monitor` a list with one mapping of options each.",
    fields=(
        Field(
            "interval",
            Kind.DURATION,
            "Time between runs of the operation, at least 100ms; 0 means not"
            " recurring.",
            minimum=0,
            unset="for `monitor`, the interval in the agent's metadata, otherwise 10s;"
            " other operations do not recur",
        ),
        Field(
            "timeout",
            Kind.DURATION,
            "Time after which the operation is killed and counts as failed.",
            minimum=0.001,
            can_unset=True,
            unset="the timeout in the agent's metadata or in `operation-defaults`,"
            " whichever is longer, otherwise 20s; the literal value `default` ignores"
            " the agent's metadata",
        ),
        Field(
            "on-fail",
            Kind.WORD,
            "What to do when the operation fails.",
            choices=choices_of(OnFail),
            unset="`restart`; for a failed stop, `fence` if fencing is available,"
            " otherwise `block`",
        ),
        Field(
            "role",
            Kind.WORD,
            "Run the operation only where the resource has this role.",
            choices=choices_of(Role),
            unset="any",
        ),
        Field(
            "enabled",
            Kind.FLAG,
            "Whether the operation runs; `false` disables it but keeps its settings.",
            default="true",
        ),
        Field(
            "start-delay",
            Kind.DURATION,
            "Delay before the operation first runs.",
            default="0",
            minimum=0,
        ),
        Field(
            "depth",
            Kind.INTEGER,
            "Monitor depth (OCF_CHECK_LEVEL): 0, 10 or 20.",
            minimum=0,
            maximum=1000,
            unset="0",
        ),
        Field(
            "params", Kind.TEXTS, "Additional agent parameters for this operation only."
        ),
        Field(
            "meta",
            Kind.TEXTS,
            "Other operation options, under their Pacemaker names, such as"
            " `interval-origin`.",
        ),
        rules_field(OPERATION_RULE),
    ),
)

OPERATION_DEFAULTS = Shape(
    name="operation-defaults",
    title="operation-defaults",
    description="Default options for all operations.",
    fields=(
        Field(
            "meta",
            Kind.TEXTS,
            "Options under their Pacemaker names, such as `timeout` or `on-fail`.",
        ),
        rules_field(OPERATION_RULE),
    ),
)

GROUP = Shape(
    name="group",
    title="groups.NAME",
    description="Resources that run on the same node, start in order and stop in"
    " reverse order.",
    fields=(
        Field(
            "members",
            Kind.RESOURCES,
            "The group's resources, in start order.",
            required=True,
        ),
        Field(
            "ordered",
            Kind.FLAG,
            "Start the group's resources one after another.",
            default="true",
        ),
        Field(
            "collocated",
            Kind.FLAG,
            "Run all of the group's resources on the same node.",
            default="true",
        ),
        Field(
            "params", Kind.TEXTS, "Default agent parameters for the group's resources."
        ),
        Field(
            "meta",
            Kind.TABLE,
            "Meta attributes, inherited by the group's resources.",
            shape="meta",
        ),
        rules_field(COLLECTIVE_RULE),
    ),
)

CLONE = Shape(
    name="clone",
    title="clones.NAME",
    description="Several instances of a resource or group, normally one per node.",
    fields=(
        Field(
            "resource", Kind.RESOURCE, "The resource or group to clone.", required=True
        ),
        count_field(
            "max",
            "Number of instances in the cluster.",
            unset="the number of nodes",
            attribute="maximum",
        ),
        Field(
            "max-per-node",
            Kind.INTEGER,
            "Maximum number of instances on one node.",
            attribute="maximum_per_node",
            default="1",
            minimum=1,
            maximum=10_000,
        ),
        Field(
            "interleave",
            Kind.FLAG,
            "If this clone is ordered after another one, each of its instances waits"
            " only for the instance on its own node.",
            default="true",
        ),
        Field(
            "ordered",
            Kind.FLAG,
            "Start the instances one after another.",
            default="false",
        ),
        Field(
            "notify",
            Kind.FLAG,
            "Notify every instance before and after another one changes state.",
            default="false",
        ),
        count_field(
            "min",
            "Number of instances that must run before resources ordered after the"
            " clone can start.",
            unset="all instances that can run",
            attribute="minimum",
        ),
        Field(
            "globally-unique",
            Kind.FLAG,
            "Whether each clone instance has its own identity (globally unique), for"
            " example one shard of the data. Instance 0 of `web` is `web-0` in"
            " commands and `web:0` to its agent, and never runs on two nodes at once."
            " If `max` is not set, there are as many instances as there were nodes at"
            " the last configuration change. The cloned resource must be an OCF"
            " primitive, not a group.",
            unset="true if `max-per-node` is above 1",
        ),
        Field(
            "promotable",
            Kind.FLAG,
            "Whether the clone is promotable: some of its instances run in the"
            " `promoted` role.",
            default="false",
        ),
        count_field(
            "promoted-max",
            "Number of promoted instances in the cluster.",
            unset="1",
            attribute="promoted_maximum",
        ),
        count_field(
            "promoted-max-per-node",
            "Maximum number of promoted instances on one node.",
            unset="1",
            attribute="promoted_maximum_per_node",
        ),
        Field(
            "synchronous-replicas",
            Kind.INTEGER,
            "Number of replicas that acknowledge each commit, as in PostgreSQL's"
            " `ANY n`. A replica is then promoted only while the last primary runs, or"
            " while at most this many servers are missing, so that a running one has"
            " every commit. The agent must refuse to promote an instance that is behind"
            " another. For a promotable clone with one primary.",
            unset="a promotion does not wait for other replicas",
            minimum=1,
            maximum=10_000,
        ),
        Field(
            "rejoin-command",
            Kind.TEXT,
            "Shell command that makes the data of a stopped instance that of a replica."
            " It runs as root, with the resource's parameters in `OCF_RESKEY_*`, on a"
            " former primary that has failed and on a node where `rejoin-if` has"
            " succeeded: only beside a healthy primary, and on one node at a time. The"
            " instance does not start until it has exited with 0. For a promotable"
            " clone of one resource, with one primary.",
            unset="an operator rebuilds such an instance",
        ),
        Field(
            "rejoin-if",
            Kind.TEXT,
            "Shell command that examines a replica with a negative promotion score, or"
            " one that is down after a failure. It exits with 0 if the replica needs"
            " `rejoin-command`, and with 1 if not. It must change nothing, and its"
            " timeout is 60s.",
            unset="only former primaries rejoin",
        ),
        Field(
            "rejoin-timeout",
            Kind.DURATION,
            "Time after which `rejoin-command` is killed and counts as failed.",
            unset="1h",
            minimum=1,
        ),
        Field("params", Kind.TEXTS, "Default parameters for the instances."),
        Field(
            "meta",
            Kind.TABLE,
            "Meta attributes, inherited by the instances.",
            shape="meta",
        ),
        rules_field(COLLECTIVE_RULE),
    ),
)
