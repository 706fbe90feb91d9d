"""The options of the whole cluster."""

from clusterd.config.field import Field, Kind, Shape, choices_of
from clusterd.config.schema_rules import PROPERTY_RULE, rules_field
from clusterd.model.configuration import (
    HealthStrategy,
    NoQuorumPolicy,
    PlacementStrategy,
)

FENCING_ACTIONS = ("reboot", "off")

_COMMON = (
    Field(
        "no-quorum-policy",
        Kind.WORD,
        "What nodes without quorum do with what they run, unless a resource has "
        "`on-doubt`: `stop` and `demote` end it with the lease, `freeze` and `ignore` "
        "let it run on, `fence` has the node reset by its watchdog, or fenced. "
        "Elsewhere it starts when that is proven; with `ignore` at once. A change "
        "restarts what it concerns.",
        choices=choices_of(NoQuorumPolicy),
        default="stop",
    ),
    Field(
        "symmetric",
        Kind.FLAG,
        "Resources may run everywhere unless banned; false: only where allowed.",
        default="true",
    ),
    Field(
        "maintenance",
        Kind.FLAG,
        "Hands off everything: nothing is started, stopped or monitored.",
        default="false",
    ),
    Field(
        "start-failure-is-fatal",
        Kind.FLAG,
        "One failed start sends a resource away from the node; false: "
        "`migration-threshold` decides.",
        default="true",
    ),
    Field("stop-all", Kind.FLAG, "Keep every resource stopped.", default="false"),
    Field(
        "batch-limit",
        Kind.INTEGER,
        "Actions in flight in the whole cluster; 0 is no limit.",
        default="0",
        minimum=0,
        maximum=100_000,
    ),
    Field(
        "node-action-limit",
        Kind.INTEGER,
        "Actions in flight per node; 0 is twice its cores.",
        default="0",
        minimum=0,
        maximum=100_000,
    ),
    Field(
        "recheck-interval",
        Kind.DURATION,
        "How often the plan is made anew when nothing happens.",
        default="15m",
        minimum=1,
    ),
)

_FENCING = (
    Field(
        "fencing",
        Kind.FLAG,
        "Whether a lost node has to be fenced before its resources move.",
        unset="true",
    ),
    Field(
        "fencing-action",
        Kind.WORD,
        "What fencing does with a node.",
        choices=FENCING_ACTIONS,
        unset="reboot",
    ),
    Field(
        "fencing-timeout",
        Kind.DURATION,
        "How long fencing may take.",
        minimum=0,
        unset="60s",
    ),
    Field("watchdog", Kind.FLAG, "Nodes reset themselves.", unset="false"),
    Field(
        "concurrent-fencing", Kind.FLAG, "Fence several nodes at once.", unset="true"
    ),
    Field(
        "startup-fencing",
        Kind.FLAG,
        "Fence nodes that were never seen.",
        unset="true",
    ),
    Field(
        "fence-remote-without-quorum",
        Kind.FLAG,
        "Fence remote nodes without quorum, too.",
        unset="false",
    ),
    Field(
        "priority-fencing-delay",
        Kind.DURATION,
        "Wait so long before fencing the node with the more important resources.",
        minimum=0,
        unset="0",
    ),
    Field(
        "node-pending-timeout",
        Kind.DURATION,
        "Fence a node that joins for longer than this; 0 never.",
        minimum=0,
        unset="0",
    ),
)

_PLACES = (
    Field(
        "placement-strategy",
        Kind.WORD,
        "How the capacity of nodes counts.",
        choices=choices_of(PlacementStrategy),
        unset="default",
    ),
    Field(
        "health-strategy",
        Kind.WORD,
        "What the node attributes `#health-*` lead to.",
        choices=choices_of(HealthStrategy),
        unset="none",
    ),
    Field("health-red", Kind.SCORE, "The score of `red`.", unset="-inf"),
    Field("health-yellow", Kind.SCORE, "The score of `yellow`.", unset="0"),
    Field("health-green", Kind.SCORE, "The score of `green`.", unset="0"),
    Field("health-base", Kind.SCORE, "The score before all others.", unset="0"),
    Field(
        "shutdown-lock",
        Kind.FLAG,
        "What ran on a node that was shut down waits for it.",
        unset="false",
    ),
    Field(
        "shutdown-lock-limit",
        Kind.DURATION,
        "For at most so long; 0 for ever.",
        minimum=0,
        unset="0",
    ),
    Field(
        "stop-removed",
        Kind.FLAG,
        "Stop what runs and is not configured any more.",
        unset="true",
    ),
    Field(
        "cancel-removed",
        Kind.FLAG,
        "Cancel monitors that are not configured any more.",
        unset="true",
    ),
    Field(
        "startup-probes",
        Kind.FLAG,
        "Look what runs on a node that joins.",
        unset="true",
    ),
)

PROPERTIES = Shape(
    name="properties",
    title="cluster.properties",
    description="Options of the whole cluster.",
    fields=(
        *_COMMON,
        *_FENCING,
        *_PLACES,
        Field(
            "advice",
            Kind.FLAG,
            "Fill in operations, intervals and time limits that are not written by"
            " what the agents advise.",
            default="true",
        ),
        Field(
            "tolerant",
            Kind.FLAG,
            "Loops, contradictions and unknown nodes in constraints are no errors.",
            default="false",
        ),
        Field("extra", Kind.TEXTS, "Further options under Pacemaker's names."),
        rules_field(PROPERTY_RULE),
    ),
)
