"""The log format in which each change of behaviour begins.

Compare `state.format` with one of these names. An older log must replay as it did, so
each docstring says what happens before that format. The list is complete from format 4
on, except for new settings, which are in `state.formats`.
"""

# Format 2, version 0.2.0.

ROLLOUT_FORMAT = 2
"""A changed clone is restarted in a rollout, which the state records. Before, all its
instances restarted at once."""

MANAGED_FILES_FORMAT = 2
"""The state holds managed files. Before, a request to change one was refused."""

ENABLED_UNITS_REPORT_FORMAT = 2
"""A member's health data lists the enabled units of its resources. Before, peers did
not get them."""

CA_EXPIRY_REPORT_FORMAT = 2
"""A member's health data includes the CA's expiry. Before, peers did not get it."""

# Format 3, version 0.3.0.

WIDER_RETRIES_FORMAT = 3
"""Failed stops and "not configured" are retried too. Before, they needed a cleanup."""

TASK_LIMIT_REPORT_FORMAT = 3
"""A member's health data includes its task limit. Before, peers did not get it."""

# Format 4, version 0.4.0.

PAIR_FORMAT = 4
"""One of two voters can continue alone: the vote of its partner is suspended, and it
renews its own lease. Before, the loss of either node ended the leases of both."""

LINEAGE_FORMAT = 4
"""The state records each takeover, and peers compare these records. Before, diverged
logs were not detected."""

SKIPPED_SESSIONS_FORMAT = 4
"""An admission skips the sessions that the node's guard refuses. Before, it began the
next session, even if the guard had forfeited that in an earlier membership."""

THAW_REPORT_FORMAT = 4
"""The history records that a node froze its resources and thawed them. Before, only the
node's own log did."""

POWER_ON_RESULT_FORMAT = 4
"""The `on` of a reboot is recorded after the fencing has ended. Before, such a result
was ignored."""

OBSERVED_STOPS_FORMAT = 4
"""The result of a stop says what is left, and the last primary's release class is the
observed one. Before, the configuration decided whether a failed stop had killed it."""

MONITOR_EVIDENCE_FORMAT = 4
"""A monitor that succeeds without a known process changes the release class to `stop`.
Before, recurring monitors did not check the class."""

RECORDED_KILLS_FORMAT = 4
"""The state records which resources the cluster has killed. Before, a probe that found
one of them crashed counted as a failure."""

IGNORED_STOP_BACKOFF_FORMAT = 4
"""An ignored stop failure continues a streak of failures. Before, it ended the streak,
and so the pause of a restart loop."""

CONFIRMED_SWITCHOVER_FORMAT = 4
"""A switchover that promotion scores cause waits for extra monitors. Before, it began
at once, even on half of an update."""

REJOIN_FORMAT = 4
"""A forced promotion records the nodes that it overrides, which must not rejoin
automatically. Before, there was no rejoin and no such record."""

RESTORE_KEEPS_SCORES_FORMAT = 4
"""A restore keeps the current promotion scores and other attributes of promotable
clones. Before, it brought back those of the backup."""

PRUNING_FORMAT = 4
"""The state drops removed resources once they have stopped, and all but the latest
deletions of secrets. Before, both left records behind."""

SECRET_COMPARISON_FORMAT = 4
"""The coordinator compares the nodes' values of the secrets in use. Before, it did not
look for differences."""

HOST_CONDITIONS_FORMAT = 4
"""A member's health data includes its measured network and disk delays. Before,
peers did not get them."""

PROJECT_ISOLATION_FORMAT = 4
"""Pool members from the Octavia provider are checked against their Neutron ports.
Before, the ports were ignored."""

CONNECTION_CAP_FORMAT = 4
"""`max-connections` limits each load balancer of the API. Before, there was no cap."""

PROXY_COMPARISON_FORMAT = 4
"""A load balancer's address moves to a proxy that can serve more pools. Before, proxies
were not compared."""

PROXY_WORKERS_FORMAT = 4
"""Proxy statistics include the number of HAProxy workers. Before, it was left out."""

STALE_NAMES_FORMAT = 4
"""A proxy reports the host names of members that no longer resolve. Before, it did not
report them."""

# Format 5, version 0.5.0.

OWED_RECOVERY_FORMAT = 5
"""The state records the stop that a failed instance still needs, the post-notifications
that are owed, and failed notifications and promotions. Before, a demote ended a
failure, only the coordinator knew of the post-notifications, and a replica counted as
promoted after a failed stop."""

FAILED_STOP_FORMAT = 5
"""A cleanup can override the failed stop that a node remembers, and the probe that
fails after a plain cleanup is not counted. Before, only a stop or a reboot ends it."""

SELF_RESET_FORMAT = 5
"""The guard can reset its host to enforce the bound of class `stop`. Before, only a
watchdog enforced it."""

ISOLATED_RESTART_FORMAT = 5
"""A restart request outlasts the report of a node that kept the instance running while
it was isolated. Before, that report dropped the request."""

OVERRIDE_FORMAT = 5
"""One of two nodes can continue with a log that may be outdated, and the other rejoins.
Before, that needed `cluster recover`, which removes the other."""

EXIT_NOTICE_FORMAT = 5
"""A daemon announces its exit, and its node is not fenced for what the lease releases.
Before, an exit looked like a crash."""

CLUSTER_ID_FORMAT = 5
"""The cluster has a unique ID, under which the tie-breaker keeps its rounds. Before,
clusters of the same name destroyed each other's rounds."""

STALLED_PEER_FORMAT = 5
"""A node of a pair treats a peer with which it cannot commit as lost. Before, it did
not; if only one of the two did, that one would always win."""

REPAIR_REPORT_FORMAT = 5
"""The history records that a node put back an address or a route. Before, only the
node's own log does."""

FREEZE_FAILURE_FORMAT = 5
"""A monitor that fails just after a thaw is not counted. Before, it was."""

WRITER_SWITCHOVER_FORMAT = 5
"""A planned change of a `single` pool's writer waits until the proxies have drained the
old one. Before, the writer changed at once, which cut its transactions."""

CGROUP_REPORT_FORMAT = 5
"""A member's health data says whether it has cgroup v2. Before, peers were not told."""

UNIT_RELOAD_FORMAT = 5
"""A systemd unit can be reloaded. Before, such a request was refused."""

FINDING_HISTORY_FORMAT = 5
"""The history has each new finding about a host. Before, it has their attribute."""

PROBLEM_ALERTS_FORMAT = 5
"""Every full member can send the alerts of problems. Before, an old daemon cannot."""

REPLICATION_RECORD_FORMAT = 5
"""The agent of a primary can record its synchronous replicas. Before, they were derived
from the promotion scores."""

# Format 6, version 0.6.0.

MISSED_RESTART_FORMAT = 6
"""A restart or reload that is requested while a node is isolated applies to what that
node has started alone. Before, such a start counted as the restart, even if earlier."""

BLOCKED_RESOURCE_FORMAT = 6
"""A resource whose stop has failed, or whose probe has only returned an error, is taken
out of the lease, and one that never ran is forgotten when it is removed. Before, it
caused a reset or a fencing, and time released it."""

PROMOTE_EVIDENCE_FORMAT = 6
"""A promotion renews the evidence that contradicts `release: process`. Before, only a
start or a probe had evidence."""

ORDERED_RELEASE_FORMAT = 6
"""After a lost lease, what a stop needs ends after that stop, and its successor waits
accordingly. Before, the guard removed addresses and killed class `process` first."""

RESET_LIMIT_FORMAT = 6
"""A self-reset is recorded with the agents' errors, and counts against the resources
that caused it. Before, it only had a history entry."""
HELD_SETTINGS_FORMAT = 6
"""`stop`, `demote` and `unmanage` set holds, which keep their setting in force. Before,
they only edited the configuration, so the next text without the setting ended them."""
SERVICE_REPORT_FORMAT = 6
"""A member's health data names its systemd units that are not enabled or not running.
Before, peers were not told."""
RUNNING_STOP_OVERRIDE_FORMAT = 6
"""A failed stop can be overridden while it is being repeated. Before, the request was
refused."""
OUTDATED_SERVERS_FORMAT = 6
"""Any instance can add servers to `outdated` in its replication record. Before, one
that was restored from a backup still counted as having its commits."""
AGENT_FEATURES_FORMAT = 6
"""Every node has the agents and agent parameters of 0.6.0, and `events: incidents` of
`Alert`. Before, they are refused: an old node would send no alert for that value, and
would stop a resource with an unknown parameter on every node."""
PERIODIC_READINESS_FORMAT = 6
"""Each full member keeps testing whether it could start the resources, and reports the
failures as findings. Before, it does not: an old daemon would list them as problems."""
INCIDENT_HISTORY_FORMAT = 6
"""The history records each loss of quorum, until when the absence of a lost node is
planned, and the subject and severity of a finding. Before, it has none of these."""
SUBNET_CHECK_FORMAT = 6
"""The nodes are asked whether a new address is in one of their subnets. Before, they
are not: an old daemon would refuse the whole query."""
SOURCE_IP_PORT_FORMAT = 6
"""A pool can have the algorithm `source-ip-port`. Before, it is refused: an old daemon
cannot read that value."""
MEMBER_VERSION_FORMAT = 6
"""A member's `version` follows a reload, and the finalizing of an upgrade. Before, it
changes only when the member comes online."""
MOVE_FOLLOWERS_FORMAT = 6
"""A move lasts until the colocated resources have left its source. Before, it ends on
arrival, and their stickiness can pull the resource back."""
STOPPED_PROXY_FORMAT = 6
"""A proxy's report says whether it has failed because the proxy is not running. Before,
it has only the error."""
FORCED_STOP_HISTORY_FORMAT = 6
"""The history says why a stop succeeded only after a kill. Before, it shows such a stop
like any other."""
UNRESOLVED_NAMES_FORMAT = 6
"""A proxy's report lists the host names that it has left out. Before, it has only an
error."""

# Format 7, version 0.7.0.

LEASED_CLONES_FORMAT = 7
"""A clone of two RabbitMQ members stops without quorum. Before, both sides of a
partition kept serving."""
AGENT_MEMORY_FORMAT = 7
"""What an agent has the cluster remember is deleted with its resource, and restored
from a backup. Before, it is a cluster attribute like any other."""
RENAMED_DATA_FORMAT = 7
"""A resource's records, bans and moves, and its agent's memory, follow a rename.
Before, they stay with the old name or end."""
FILE_ACCESS_FORMAT = 7
"""Every full member can say who may read the file at a path. Before, an old daemon
refuses such a query."""
