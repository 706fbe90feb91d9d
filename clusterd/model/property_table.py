"""The table of cluster properties: YAML key, Pacemaker name, type and default.

It drives the configuration schema, CIB import and the conversion for the scheduler. To
add a property, add an attribute to `configuration.Properties` and a row here. Like
any new stored field, it must also be reset in `state.formats.readable`.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import Enum

from clusterd.model.configuration import (
    HealthStrategy,
    NoQuorumPolicy,
    PlacementStrategy,
)

FENCING_ACTIONS = ("reboot", "off")


class PropertyType(Enum):
    """The type of a property's value."""

    BOOLEAN = "boolean"
    INTEGER = "integer"
    DURATION = "duration"
    SCORE = "score"
    CHOICE = "choice"
    TEXT = "text"


@dataclass(frozen=True, slots=True, kw_only=True)
class PropertySpec:
    """The definition of one cluster property."""

    key: str
    """The YAML key; with `_` for `-`, also the attribute of `Properties`."""
    pacemaker_names: tuple[str, ...]
    """The current name, then older ones. Empty if Pacemaker has no such property."""
    type: PropertyType
    description: str
    default: str | None = None
    """The attribute's default as YAML text, unless that default is None."""
    unset: str = ""
    """For an attribute that defaults to None: the effective value, for users."""
    minimum: float | None = None
    maximum: float | None = None
    choices: Mapping[str, object] | None = None
    """For a CHOICE: the attribute's value for each accepted word."""
    forwarded: bool = False
    """A live cluster passes it to the scheduler as is, also from rules and `extra`."""

    @property
    def attribute(self) -> str:
        """Return the name of the attribute in `Properties`."""
        return self.key.replace("-", "_")


def _by_value(members: Iterable[Enum]) -> Mapping[str, object]:
    return {each.value: each for each in members}


PROPERTY_TABLE = (
    PropertySpec(
        key="no-quorum-policy",
        pacemaker_names=("no-quorum-policy", "no_quorum_policy"),
        type=PropertyType.CHOICE,
        choices=_by_value(NoQuorumPolicy),
        default="stop",
        description="What a node without quorum does with its resources, unless a"
        " resource sets `on-doubt`. `stop` and `demote`: stop them. `freeze` and"
        " `ignore`: leave them running. `fence`: the node is fenced or reset by its"
        " watchdog. Other nodes start the resources once they are known to be stopped"
        " (with `ignore`, immediately). Changing this property restarts the affected"
        " resources. While it is unset, the survivor of two nodes keeps its resources,"
        " because no other node can start them.",
    ),
    PropertySpec(
        key="tiebreaker",
        pacemaker_names=(),
        type=PropertyType.TEXT,
        unset="none",
        description="For two nodes: a directory on a file share, or a small shared"
        " block device. When the nodes lose contact, the one that claims it continues"
        " alone.",
    ),
    PropertySpec(
        key="tiebreaker-agent",
        pacemaker_names=(),
        type=PropertyType.TEXT,
        unset="`clusterd:Tiebreaker`",
        description="The OCF agent that claims the `tiebreaker`.",
    ),
    PropertySpec(
        key="symmetric",
        pacemaker_names=("symmetric-cluster",),
        type=PropertyType.BOOLEAN,
        default="true",
        description="Resources may run on any node unless banned. If `false`, they run"
        " only where a location constraint allows it.",
    ),
    PropertySpec(
        key="maintenance",
        pacemaker_names=("maintenance-mode",),
        type=PropertyType.BOOLEAN,
        default="false",
        description="Do not start, stop or monitor any resource.",
    ),
    PropertySpec(
        key="start-failure-is-fatal",
        pacemaker_names=("start-failure-is-fatal",),
        type=PropertyType.BOOLEAN,
        default="true",
        description="One failed start bans the resource from that node. If `false`, a"
        " failed start only counts towards `migration-threshold`.",
    ),
    PropertySpec(
        key="failure-retry",
        pacemaker_names=(),
        type=PropertyType.BOOLEAN,
        unset="true, unless the configuration was imported from a CIB or sets its own"
        " failure handling, such as `migration-threshold` or `failure-timeout`",
        description="When a failed resource has no other eligible node, retry it with"
        " increasing delays instead of waiting for `failure-timeout`. Also repeat a"
        " failed stop that blocks a resource, and let exit code 6 ban only one node.",
    ),
    PropertySpec(
        key="stop-all",
        pacemaker_names=("stop-all-resources",),
        type=PropertyType.BOOLEAN,
        default="false",
        description="Keep every resource stopped.",
    ),
    PropertySpec(
        key="batch-limit",
        pacemaker_names=("batch-limit",),
        type=PropertyType.INTEGER,
        default="0",
        minimum=0,
        maximum=100_000,
        description="Maximum number of concurrent actions in the cluster; 0 means no"
        " limit.",
    ),
    PropertySpec(
        key="node-action-limit",
        pacemaker_names=("node-action-limit",),
        type=PropertyType.INTEGER,
        default="0",
        minimum=0,
        maximum=100_000,
        description="Maximum number of concurrent actions per node, not counting"
        " recurring monitors. With 0, separate limits apply: two per CPU core for"
        " starts of multi-instance resources (such as clones), 32 for starts of other"
        " services, and 32 for addresses, probes and all other actions; stops are not"
        " counted. Starts that timed out together are then repeated one at a time.",
    ),
    PropertySpec(
        key="recheck-interval",
        pacemaker_names=("cluster-recheck-interval",),
        type=PropertyType.DURATION,
        default="15m",
        minimum=1,
        description="How often time-based rules are re-evaluated when nothing else"
        " triggers the scheduler; 0 disables this.",
    ),
    PropertySpec(
        key="fencing",
        pacemaker_names=("fencing-enabled", "stonith-enabled"),
        type=PropertyType.BOOLEAN,
        unset="true",
        description="Whether a lost node must be fenced before its resources are"
        " recovered.",
    ),
    PropertySpec(
        key="fencing-action",
        pacemaker_names=("fencing-action", "stonith-action"),
        type=PropertyType.CHOICE,
        choices={each: each for each in FENCING_ACTIONS},
        unset="reboot",
        description="The action used to fence a node.",
    ),
    PropertySpec(
        key="fencing-timeout",
        pacemaker_names=("fencing-timeout", "stonith-timeout"),
        type=PropertyType.DURATION,
        unset="60s",
        minimum=0,
        description="The timeout for switching a node off, per fencing level.",
    ),
    PropertySpec(
        key="watchdog",
        pacemaker_names=("have-watchdog",),
        type=PropertyType.BOOLEAN,
        unset="false",
        description="Whether the nodes have a watchdog and can reset themselves.",
    ),
    PropertySpec(
        key="trust-vm-watchdog",
        pacemaker_names=(),
        type=PropertyType.BOOLEAN,
        unset="false; in a cluster created before 0.3.0, true for nodes without a fence"
        " device",
        description="Count the watchdog of a virtual machine as fencing. It stops while"
        " the machine is paused, so shared storage may then be mounted twice.",
    ),
    PropertySpec(
        key="self-reset",
        pacemaker_names=(),
        type=PropertyType.BOOLEAN,
        unset="true; false in a cluster created before 0.5.0",
        description="Let a node without a watchdog reset itself if it has lost quorum"
        " and cannot stop a resource of release class `stop` in time. Otherwise that"
        " resource can run twice.",
    ),
    PropertySpec(
        key="concurrent-fencing",
        pacemaker_names=("concurrent-fencing",),
        type=PropertyType.BOOLEAN,
        unset="true",
        description="Allow several nodes to be fenced at once.",
    ),
    PropertySpec(
        key="startup-fencing",
        pacemaker_names=("startup-fencing",),
        type=PropertyType.BOOLEAN,
        unset="true",
        description="At cluster startup, fence nodes that have not been seen yet.",
    ),
    PropertySpec(
        key="fence-remote-without-quorum",
        pacemaker_names=("fence-remote-without-quorum",),
        type=PropertyType.BOOLEAN,
        unset="false",
        description="Fence Pacemaker Remote nodes even without quorum.",
    ),
    PropertySpec(
        key="priority-fencing-delay",
        pacemaker_names=("priority-fencing-delay",),
        type=PropertyType.DURATION,
        unset="0",
        minimum=0,
        description="Delay before fencing the node that runs the highest-priority"
        " resources. A pair without any delay uses 5 s, unless this is set to 0.",
    ),
    PropertySpec(
        key="node-pending-timeout",
        pacemaker_names=("node-pending-timeout",),
        type=PropertyType.DURATION,
        unset="0",
        minimum=0,
        description="Fence a node that takes longer than this to join; 0 disables"
        " this.",
    ),
    PropertySpec(
        key="placement-strategy",
        pacemaker_names=("placement-strategy",),
        type=PropertyType.CHOICE,
        choices=_by_value(PlacementStrategy),
        unset="default",
        forwarded=True,
        description="How node capacity and resource utilization affect placement.",
    ),
    PropertySpec(
        key="health-strategy",
        pacemaker_names=("node-health-strategy",),
        type=PropertyType.CHOICE,
        choices=_by_value(HealthStrategy),
        unset="none",
        forwarded=True,
        description="How the `#health-*` node attributes affect placement.",
    ),
    PropertySpec(
        key="health-red",
        pacemaker_names=("node-health-red",),
        type=PropertyType.SCORE,
        unset="-inf",
        forwarded=True,
        description="The score of a `red` health attribute.",
    ),
    PropertySpec(
        key="health-yellow",
        pacemaker_names=("node-health-yellow",),
        type=PropertyType.SCORE,
        unset="0",
        forwarded=True,
        description="The score of a `yellow` health attribute.",
    ),
    PropertySpec(
        key="health-green",
        pacemaker_names=("node-health-green",),
        type=PropertyType.SCORE,
        unset="0",
        forwarded=True,
        description="The score of a `green` health attribute.",
    ),
    PropertySpec(
        key="health-base",
        pacemaker_names=("node-health-base",),
        type=PropertyType.SCORE,
        unset="0",
        forwarded=True,
        description="The base health score of every node.",
    ),
    PropertySpec(
        key="shutdown-lock",
        pacemaker_names=("shutdown-lock",),
        type=PropertyType.BOOLEAN,
        unset="false",
        description="After a node shuts down cleanly, its resources stay stopped until"
        " it returns, instead of failing over.",
    ),
    PropertySpec(
        key="shutdown-lock-limit",
        pacemaker_names=("shutdown-lock-limit",),
        type=PropertyType.DURATION,
        unset="0",
        minimum=0,
        description="Maximum duration of a shutdown lock; 0 means no limit.",
    ),
    PropertySpec(
        key="stop-removed",
        pacemaker_names=("stop-removed-resources", "stop-orphan-resources"),
        type=PropertyType.BOOLEAN,
        unset="true",
        forwarded=True,
        description="Stop resources that were removed from the configuration.",
    ),
    PropertySpec(
        key="cancel-removed",
        pacemaker_names=("cancel-removed-actions", "stop-orphan-actions"),
        type=PropertyType.BOOLEAN,
        unset="true",
        forwarded=True,
        description="Cancel monitors that were removed from the configuration.",
    ),
    PropertySpec(
        key="startup-probes",
        pacemaker_names=("enable-startup-probes",),
        type=PropertyType.BOOLEAN,
        unset="true",
        forwarded=True,
        description="Probe for running resources when a node joins. Single-instance"
        " resources are always probed.",
    ),
    PropertySpec(
        key="advice",
        pacemaker_names=(),
        type=PropertyType.BOOLEAN,
        default="true",
        description="Fill in omitted operations, intervals and timeouts from agent"
        " metadata.",
    ),
    PropertySpec(
        key="tolerant",
        pacemaker_names=(),
        type=PropertyType.BOOLEAN,
        default="false",
        description="Do not reject a configuration whose constraints form cycles,"
        " contradict each other or name unknown nodes.",
    ),
)
"""All cluster properties, in the order of the documentation."""
