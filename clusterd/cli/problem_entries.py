"""What each kind of problem in `clusterctl status` means, and what to do next.

`clusterctl help KIND` shows these entries, and `scripts/docs` writes them into
docs/reference/problems.md. Every `ProblemKind` needs one.
"""

from dataclasses import dataclass

from clusterd.state.documents import ProblemKind

PLACEHOLDERS = (
    *("ADDRESS", "CERTIFICATE", "COUNT", "NAME"),
    *("NODE", "PORT", "TEXT", "TIME"),
)
"""The words in `ProblemEntry.texts` that stand for a variable part."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ProblemEntry:
    """The description of one kind of problem, for operators."""

    kind: ProblemKind
    what: str
    """What the problem's key `what` contains."""
    texts: tuple[str, ...]
    """Typical parts of the line that `status` prints, by which the kind is found."""
    meaning: str
    command: str
    """The next command. It must not interrupt a service or put data at risk."""
    advice: str
    """Where to run `command`, and what to do after it."""
    page: str
    """The page to read, as a path below `docs` with an optional anchor."""


_CLUSTER = (
    ProblemEntry(
        kind="no-quorum",
        what="`quorum`",
        texts=(
            "no quorum",
            "no quorum: this node sees COUNT of COUNT votes",
            "NODE starts nothing until NODE answers",
        ),
        meaning=(
            "The responding node reaches no majority of the voters. It accepts no"
            " changes, and what it shows of the other nodes may be out of date."
        ),
        command="clusterctl quorum status",
        advice=(
            "Run it on another node too. If that node has quorum, repair the network"
            " or firewall of this one. Otherwise, start or reconnect the missing"
            " voters."
        ),
        page="howto/troubleshoot.md#status-says-no-quorum",
    ),
    ProblemEntry(
        kind="no-coordinator",
        what="`coordinator`",
        texts=("no coordinator (Raft leader)",),
        meaning=(
            "The responding node reaches a majority of the voters, but knows no Raft"
            " leader. That is normal during an election."
        ),
        command="clusterctl cluster health",
        advice="If the problem lasts, repair the links or disks that this reports.",
        page="explanation/node-failure.md#a-node-that-gets-no-log",
    ),
    ProblemEntry(
        kind="split-brain",
        what="`membership`",
        texts=("split brain: the Raft log of NODE has diverged",),
        meaning=(
            "Another node has committed a Raft log of its own, and may run the same"
            " resources."
        ),
        command="clusterctl status",
        advice=(
            "Run it on both sides to see what runs twice. If they share storage, stop"
            " one side at once, as the manual describes. Compare the data of both sides"
            " before you discard either."
        ),
        page="howto/two-nodes.md#if-both-nodes-have-taken-over",
    ),
    ProblemEntry(
        kind="stale-status",
        what="`freshness`",
        texts=("this status may be stale",),
        meaning=(
            "The responding node is catching up, or has had no recent contact with the"
            " Raft leader."
        ),
        command="clusterctl status",
        advice=(
            "Run it on another full member to see the current state. The problem ends"
            " when this node has caught up."
        ),
        page="howto/monitor.md#status-without-quorum",
    ),
    ProblemEntry(
        kind="restore-unconfirmed",
        what="`restore`",
        texts=("restored from a backup: no resource is started",),
        meaning=(
            "The cluster was restored from a backup. It starts no resource and fences"
            " no node, because the old cluster may still run the same resources."
        ),
        command="clusterctl cluster confirm-restore --dry-run",
        advice=(
            "This checks whether the old cluster responds. Repeat it without"
            " `--dry-run` only when the old hosts are off and cannot boot again."
        ),
        page="howto/back-up-and-restore.md",
    ),
    ProblemEntry(
        kind="certificate",
        what=(
            "`certificates`; for a service's certificate, the load balancer or resource"
        ),
        texts=(
            "CERTIFICATE expires in TIME",
            "CERTIFICATE has expired",
            "CERTIFICATE is not valid yet",
        ),
        meaning=(
            "A CA, certificate or revocation list expires soon, has expired or is not"
            " valid yet. It belongs to the cluster, a node, a user or a service."
        ),
        command="date -u",
        advice=(
            "If the clock is wrong, correct it. Otherwise, renew the certificate with"
            " the step that `status` suggests."
        ),
        page="howto/renew-certificates.md",
    ),
    ProblemEntry(
        kind="provider-token",
        what="`load-balancer-api`",
        texts=(
            "the token of the Octavia provider expires",
            "the Octavia provider has no valid token",
        ),
        meaning=(
            "The token of the Octavia provider expires within 14 days. It is an error"
            " if there is no valid token, because the tenants' changes then stay"
            " pending."
        ),
        command="clusterctl user token USER --only load-balancers",
        advice="Copy the new token to Octavia's `token_file`.",
        page="howto/offer-load-balancers-to-tenants.md",
    ),
    ProblemEntry(
        kind="disk-full",
        what="`disk` or `/run`",
        texts=(
            "the disk is full on NODE",
            "/run is full on NODE",
        ),
        meaning=(
            "The file system of a member's data directory, or of its runtime"
            " directory, is full. The node goes offline once it has used up its reserve"
            " in the data directory. While `/run` is full, no agent can run."
        ),
        command="df -h /var/lib/clusterd /run",
        advice=(
            "Run it on that node, and free space or inodes. Do not delete clusterd's"
            " own files in `/var/lib/clusterd`. The node continues by itself."
        ),
        page="explanation/node-failure.md#a-full-disk",
    ),
    ProblemEntry(
        kind="disk-low",
        what="`disk` or `/run`",
        texts=(
            "the disk is nearly full on NODE",
            "/run is nearly full on NODE",
        ),
        meaning=(
            "The file system of a member's data directory, or of its runtime"
            " directory, is nearly full."
        ),
        command="df -h /var/lib/clusterd /run",
        advice=(
            "Run it on that node, and free space or inodes. Do not delete clusterd's"
            " own files in `/var/lib/clusterd`."
        ),
        page="explanation/node-failure.md#a-full-disk",
    ),
    ProblemEntry(
        kind="disk-slow",
        what="`disk`",
        texts=("the disk is slow on NODE",),
        meaning=(
            "A write of the Raft log takes more than 1 s on a member. Changes and"
            " failovers wait for these writes."
        ),
        command="clusterctl cluster health",
        advice="Check the load and the device of `/var/lib/clusterd` on that node.",
        page="howto/troubleshoot.md#healthy-nodes-are-declared-lost",
    ),
    ProblemEntry(
        kind="secret-behind",
        what="`secret NAME`",
        texts=("secret NAME is outdated on NODE",),
        meaning=(
            "A member cannot get or write the current revision of a secret, so the"
            " resources that use the secret cannot start there."
        ),
        command="clusterctl log",
        advice=(
            "Run it on that node to see the error. If no member has the value any"
            " more, set it again with `clusterctl secret set NAME`."
        ),
        page="howto/change-the-configuration.md#store-passwords-as-secrets",
    ),
    ProblemEntry(
        kind="secret-differs",
        what="`secret NAME`",
        texts=("secret NAME has another value on NODE",),
        meaning="The full members have different values for a secret that is in use.",
        command="clusterctl secret list",
        advice="Give all members the right value with `clusterctl secret set NAME`.",
        page="howto/change-the-configuration.md#store-passwords-as-secrets",
    ),
)

_NODES = (
    ProblemEntry(
        kind="node-down",
        what="`node NODE`",
        texts=(
            "node NODE is lost",
            "node NODE is offline",
            "COUNT remote members are lost",
            "COUNT remote members are offline",
        ),
        meaning=(
            "The node is lost or offline. A lost node may still be running its"
            " resources; an offline node is known to have released them."
        ),
        command="clusterctl node show NODE",
        advice=(
            "Boot the node, or repair its network or its daemon. It rejoins by itself."
        ),
        page="howto/troubleshoot.md#a-node-is-lost-and-its-resources-do-not-start-elsewhere",
    ),
    ProblemEntry(
        kind="node-pending",
        what="`node NODE`",
        texts=("added to the cluster, but has not come online yet",),
        meaning="The node was added, but has not come online yet.",
        command="clusterctl status",
        advice=(
            "Run it on the new node, to see whether its daemon runs and what it waits"
            " for."
        ),
        page="howto/add-a-node.md",
    ),
    ProblemEntry(
        kind="node-stalled",
        what="`node NODE`",
        texts=(
            "its heartbeats arrive, but it gets no TEXT",
            "this node (NODE) gets no TEXT, so it can run no operation",
        ),
        meaning=(
            "The node's heartbeats arrive, but it gets no Raft log, or as a remote"
            " member no current view. It can run no operations."
        ),
        command="clusterctl cluster health",
        advice="Check the firewall, the MTU, the latency and the disk of that node.",
        page="explanation/node-failure.md#a-node-that-gets-no-log",
    ),
    ProblemEntry(
        kind="node-unheard",
        what="`node NODE`",
        texts=("NODE receives no heartbeats from NODE",),
        meaning=(
            "The node is online, but the responding node receives no heartbeats from"
            " it. Either it has just stopped, or the network between them has failed."
        ),
        command="clusterctl node link list",
        advice=(
            "If the node is running, repair the network or the firewall between the"
            " two."
        ),
        page="howto/install.md#firewall",
    ),
    ProblemEntry(
        kind="node-removed",
        what="`membership`",
        texts=("this node (NODE) was removed from the cluster",),
        meaning=(
            "The responding node was removed from the cluster, and the members reject"
            " it."
        ),
        command="clusterctl node list",
        advice=(
            "Run it on a remaining member. If the cluster works without this node,"
            " `clusterctl cluster leave` on the removed node deletes its keys and its"
            " log."
        ),
        page="howto/replace-a-dead-node.md",
    ),
    ProblemEntry(
        kind="link-impaired",
        what=(
            "`link ADDRESS`; `link NODE-NODE` between other members; on a remote"
            " member `link NODE`"
        ),
        texts=(
            "link ADDRESS from NODE to NODE is TEXT",
            "link ADDRESS from NODE to NODE has COUNT loss",
            "the link between NODE and NODE is down",
            "no connection to the voter NODE",
        ),
        meaning=(
            "A link between two members is not up, or loses heartbeats. It is flapping"
            " after three disconnects in five minutes, and until it has stayed up for"
            " a minute, or for twice the longest interval between them."
        ),
        command="clusterctl node link list",
        advice=(
            "Run it on one of the two nodes. Repair the network or the firewall of"
            " that link. If responses are late on all links of one node, check that"
            " node's network interface and load, and put it in standby meanwhile."
        ),
        page="howto/change-an-address.md#add-a-redundant-link",
    ),
    ProblemEntry(
        kind="lease-lost",
        what="`node NODE`",
        texts=(
            "NODE lost its lease (permission to run resources)",
            "NODE keeps its resources running (no-quorum-policy: TEXT)",
        ),
        meaning=(
            "The responding node had resources, and has no valid lease. By default, it"
            " stops the resources that must not run twice."
        ),
        command="clusterctl status",
        advice=(
            "Run it on another node, to see whether the resources have failed over."
            " Then restore this node's contact with the majority."
        ),
        page="howto/troubleshoot.md#status-says-no-quorum",
    ),
    ProblemEntry(
        kind="recovery-paused",
        what="`node NODE`",
        texts=(
            "NODE keeps running NAME: without quorum, nothing is moved",
            "the monitor of NAME fails on NODE: a restart without quorum",
        ),
        meaning=(
            "The survivor of two nodes keeps its resources without quorum, but cannot"
            " move them. It is an error if one of them has failed and is not restarted."
        ),
        command="clusterctl quorum status",
        advice=(
            "Start or reconnect the other node. For the error, `clusterctl log` has"
            " the details."
        ),
        page="explanation/pairs.md#restarts-without-quorum",
    ),
    ProblemEntry(
        kind="isolated",
        what="`node NODE`",
        texts=("NODE manages NAME without quorum",),
        meaning=(
            "The responding node hears no other node, or stays evicted. It manages the"
            " resources with `on-doubt: start` by itself, so another node may run them"
            " too."
        ),
        command="clusterctl node link list",
        advice=(
            "Repair the network, or start the other nodes. When the nodes have contact"
            " again, each resource continues on only one of them."
        ),
        page="howto/two-nodes.md#availability-first",
    ),
    ProblemEntry(
        kind="tiebreaker-unusable",
        what="`tiebreaker`",
        texts=(
            "the tie-breaker NAME is not usable",
            "the tie-breaker NAME is not in use yet",
            "tiebreaker has no effect: it is only for two nodes",
        ),
        meaning=(
            "A node cannot use the tie-breaker, the nodes have not tested it yet, or"
            " there are more than two members."
        ),
        command="clusterctl cluster health",
        advice=(
            "Check that both nodes have the same storage at that path, and can write"
            " to it. If `status` says to keep a node off, do so until the tie-breaker"
            " works."
        ),
        page="howto/two-nodes.md#a-tie-breaker",
    ),
)

_FENCING = (
    ProblemEntry(
        kind="fencing-failed",
        what="`node NODE`",
        texts=(
            "NODE could not be fenced",
            "NODE could not be unfenced",
        ),
        meaning=(
            "The node could not be fenced or unfenced. Resources that need its fencing"
            " do not fail over meanwhile."
        ),
        command="clusterctl fencing status",
        advice=(
            "Repair the device, or its address or password. The manual says how to"
            " fail over without a working device."
        ),
        page="howto/troubleshoot.md#a-node-is-lost-and-its-resources-do-not-start-elsewhere",
    ),
    ProblemEntry(
        kind="power-on-failed",
        what="`node NODE`",
        texts=("NODE was fenced, but could not be switched on again",),
        meaning=(
            "The node was fenced by a reboot, but its fence device could not switch it"
            " on again."
        ),
        command="clusterctl fencing history NODE",
        advice="Check the machine, and switch it on.",
        page="explanation/fencing.md",
    ),
    ProblemEntry(
        kind="fence-device-slow",
        what="the device",
        texts=("fence device NAME responds too slowly",),
        meaning=(
            "The device's monitor took longer than the timeout of its `status` or"
            " `list` action."
        ),
        command="clusterctl fencing status",
        advice="Raise the timeouts that `clusterctl status` names.",
        page="explanation/fencing.md#timeouts",
    ),
    ProblemEntry(
        kind="fence-device-unusable",
        what="the device",
        texts=("fence device NAME is not used",),
        meaning=(
            "The device cannot select its target, or its success proves nothing, so"
            " the cluster does not use it."
        ),
        command="clusterctl fencing device show NAME",
        advice="Correct the parameters that `status` names.",
        page="explanation/fencing.md#devices-that-are-refused",
    ),
    ProblemEntry(
        kind="caused-reset",
        what="the resource",
        texts=(
            "NAME caused a reset of NODE",
            "NAME cannot fail over or start again: it keeps causing resets",
        ),
        meaning=(
            "A node without quorum has reset itself within the last hour, because the"
            " resource did not stop. After the second reset, the resource is not"
            " started until a cleanup."
        ),
        command="clusterctl history NAME",
        advice=(
            "Make its stop work without the network, then run `clusterctl cleanup"
            " NAME`."
        ),
        page="howto/troubleshoot.md#a-node-has-rebooted-by-itself",
    ),
    ProblemEntry(
        kind="reset-expected",
        what="the node",
        texts=("NODE will reset itself if it loses quorum or its daemon stops",),
        meaning=(
            "A stop has failed on the node. The node resets itself if it loses its"
            " lease before a stop succeeds."
        ),
        command="clusterctl history NODE",
        advice="Make the stop succeed. Do not stop clusterd on that node before then.",
        page="explanation/self-reset.md",
    ),
    ProblemEntry(
        kind="self-reset-unusable",
        what="`self-reset`",
        texts=("NAME can run twice if a stop fails without quorum",),
        meaning=(
            "A node cannot reset itself, so a resource whose stop fails there can run"
            " twice."
        ),
        command="clusterctl cluster health",
        advice=(
            "Provide what it names as missing, such as the daemon option"
            " `--self-reset` or `CAP_SYS_BOOT`."
        ),
        page="explanation/self-reset.md",
    ),
    ProblemEntry(
        kind="watchdog-unusable",
        what="`watchdog`",
        texts=("the watchdog is not in use on NODE",),
        meaning="A node was started with `--watchdog`, but cannot open the device.",
        command="clusterctl log --grep watchdog",
        advice=(
            "Run it on that node. Load the watchdog's driver, or unset"
            " `RuntimeWatchdogSec` in systemd, and then reboot the node."
        ),
        page="howto/production-checklist.md#fence-device-or-watchdog",
    ),
    ProblemEntry(
        kind="watchdog-virtual",
        what="the resource or instance",
        texts=(
            "NAME does not fail over from NODE by its watchdog",
            "NAME may run twice if NODE is paused",
        ),
        meaning=(
            "The resource needs fencing, and its node has only the watchdog of a"
            " virtual machine. That watchdog stops while the machine is paused."
        ),
        command="clusterctl fencing status",
        advice="Add a fence device for that node.",
        page="explanation/fencing.md#virtual-machines",
    ),
)

_RESOURCES = (
    ProblemEntry(
        kind="resource-failed",
        what="the resource or instance",
        texts=(
            "NAME is down",
            "NAME is blocked on NODE",
            "NAME is being recovered after a failure",
            "NAME: COUNT of COUNT instances running",
            "NAME: COUNT of COUNT instances promoted",
        ),
        meaning=(
            "An operation of the resource has failed, and the line names it. If that"
            " was a stop, the resource is blocked, because it may still be running."
        ),
        command="clusterctl history NAME",
        advice=(
            "Correct the cause that the agent or the service's own log reports, then"
            " run `clusterctl cleanup NAME`."
        ),
        page="howto/troubleshoot.md#a-resource-fails-again-and-again",
    ),
    ProblemEntry(
        kind="resource-not-running",
        what="the resource or instance",
        texts=(
            "NAME is down",
            "NAME is down: it needs TEXT, which is not running",
            "NAME is starting",
            "NAME is stopping",
            "NAME is not running yet",
            "NAME is being recovered after a failure",
            "NAME: COUNT of COUNT instances running",
            "NAME: COUNT of COUNT instances running: NODE is offline; TEXT",
            "fence device NAME is not monitored",
        ),
        meaning=(
            "The resource is starting or stopping, or is not fully running for a"
            " reason that has no kind of its own, or for several reasons. For example,"
            " it needs a stopped resource, or no node may run it."
        ),
        command="clusterctl explain NAME",
        advice=(
            "If the resource is starting or stopping, wait. Otherwise, remove the"
            " obstacle that this command shows, such as a ban or a standby."
        ),
        page="howto/troubleshoot.md#a-resource-is-stopped-or-runs-on-the-wrong-node",
    ),
    ProblemEntry(
        kind="resource-on-lost-node",
        what="the resource or instance",
        texts=("it may still be running on lost node",),
        meaning=(
            "The resource may still be running on a lost node, so the cluster does not"
            " start it elsewhere yet."
        ),
        command="clusterctl status",
        advice=(
            "Read `WAITING FOR`. A wait for a lease or a stop timeout ends by itself."
            " Otherwise, the node must return or be fenced."
        ),
        page="howto/troubleshoot.md#a-node-is-lost-and-its-resources-do-not-start-elsewhere",
    ),
    ProblemEntry(
        kind="resource-hosts-offline",
        what="the resource or instance",
        texts=(
            "NAME: COUNT of COUNT instances running: NODE is offline",
            "NAME are missing instances",
        ),
        meaning="A clone lacks instances because nodes are offline.",
        command="clusterctl node list",
        advice=(
            "Bring the offline nodes back. Their instances then start by themselves."
        ),
        page="howto/replace-a-dead-node.md",
    ),
    ProblemEntry(
        kind="resource-not-promoted",
        what="the resource or instance",
        texts=("NAME has no promoted instance",),
        meaning=(
            "A promotable clone has no promoted instance, so a database has no primary."
        ),
        command="clusterctl explain NAME",
        advice=(
            "If `status` names a node that may have the newest data, bring that node"
            " back. Forcing the promotion of another instance can lose commits."
        ),
        page="howto/troubleshoot.md#a-database-has-no-primary",
    ),
    ProblemEntry(
        kind="resource-down-unmanaged",
        what="the resource or instance",
        texts=("NAME TEXT, and the cluster will not start the resource elsewhere",),
        meaning=(
            "The resource is not fully running, and the cluster leaves it so because"
            " it is unmanaged or in maintenance."
        ),
        command="clusterctl explain NAME",
        advice=(
            "If the work on it has finished, end the maintenance or run `clusterctl"
            " resource manage NAME`."
        ),
        page="howto/maintain-a-node.md",
    ),
    ProblemEntry(
        kind="resource-multiply-active",
        what="the resource or instance",
        texts=("NAME is active on COUNT nodes",),
        meaning=(
            "The resource is active on more than one node. By default, the cluster"
            " stops it everywhere and then starts it once."
        ),
        command="clusterctl history NAME",
        advice=(
            "Find out what has started it outside the cluster, such as an enabled"
            " systemd unit, and disable that."
        ),
        page="howto/troubleshoot.md#a-service-runs-on-two-nodes",
    ),
    ProblemEntry(
        kind="resource-unreleased",
        what="the resource or instance",
        texts=(
            "NAME may still be running on NODE",
            "NAME was ended by force on NODE, and its stop failed",
        ),
        meaning=(
            "The resource could not be stopped when the responding node's lease ended."
        ),
        command="clusterctl log",
        advice=(
            "Run it on that node to see why the stop fails. If the resource is still"
            " running there, stop it by hand."
        ),
        page="explanation/self-reset.md",
    ),
    ProblemEntry(
        kind="resource-commits-blocked",
        what="the resource or instance",
        texts=("commits of NAME do not return",),
        meaning=(
            "The primary runs, but has too few synchronous replicas for commits to"
            " return. The health is `FAILED`."
        ),
        command="clusterctl resource show NAME",
        advice="Bring a replica back.",
        page="explanation/promotable-clones.md#synchronous-replication",
    ),
    ProblemEntry(
        kind="resource-degraded",
        what="the resource or instance",
        texts=(
            "NAME is degraded on NODE",
            "NAME runs on NODE, but is not serving",
        ),
        meaning=(
            "The monitor reports that the resource runs, but is degraded. It is an"
            " error if the reason begins with `not serving: ` on every instance that"
            " clients use, such as the writer of a `single` pool. A reason that begins"
            " with `cannot fail over: ` gives `no-failover` instead."
        ),
        command="clusterctl resource show NAME",
        advice=(
            "Correct the cause that the agent reports. The problem ends with the next"
            " healthy monitor."
        ),
        page="howto/troubleshoot.md#clients-get-no-answer",
    ),
    ProblemEntry(
        kind="resource-unmonitored",
        what="the resource or instance",
        texts=("failures of TEXT instances of NAME are not detected",),
        meaning="A promotable clone has no monitor for one of its roles.",
        command="clusterctl resource show NAME",
        advice="Add a monitor with that `role`, using `clusterctl config edit`.",
        page="explanation/promotable-clones.md",
    ),
    ProblemEntry(
        kind="removed-stop-failed",
        what="the resource or instance",
        texts=("NAME was removed, but may still be running on NODE",),
        meaning=(
            "The resource was removed from the configuration, and its stop has failed."
        ),
        command="clusterctl history",
        advice=(
            "Correct the cause of the failed stop, then run `clusterctl cleanup NAME`."
        ),
        page="howto/troubleshoot.md#a-resource-is-blocked",
    ),
    ProblemEntry(
        kind="stop-failure-ignored",
        what="the resource or instance",
        texts=("the stop of NAME on NODE has not done its work",),
        meaning=(
            "The `stop_command` of a `Script` with `ignore_errors` has failed or was"
            " killed. Its next start on that node also ends the warning."
        ),
        command="clusterctl resource show NAME",
        advice=(
            "Do the work of the stop by hand, then run `clusterctl cleanup NAME --node"
            " NODE`."
        ),
        page="reference/agents.md#script",
    ),
    ProblemEntry(
        kind="stop-forced",
        what="the resource or instance",
        texts=("NAME did not stop cleanly on NODE, and was killed",),
        meaning=(
            "The stop of a healthy resource failed or timed out, so its node killed it."
            " It may have lost work that was in progress. Its next clean stop on that"
            " node also ends the warning."
        ),
        command="clusterctl history NAME",
        advice=(
            "Raise the stop timeout, or correct the stop. Then run `clusterctl cleanup"
            " NAME --node NODE`."
        ),
        page="explanation/fencing.md#when-a-stop-fails",
    ),
    ProblemEntry(
        kind="earlier-failure",
        what="the resource or instance",
        texts=("NAME failed earlier",),
        meaning=(
            "The resource has failures that no other problem lists, and that have not"
            " been cleaned up."
        ),
        command="clusterctl history NAME",
        advice="When you know the cause, `clusterctl cleanup NAME` clears the warning.",
        page="howto/troubleshoot.md#a-resource-fails-again-and-again",
    ),
    ProblemEntry(
        kind="restart-loop",
        what="the resource or instance",
        texts=("NAME is in a restart loop on NODE",),
        meaning="The resource keeps failing soon after it has started.",
        command="clusterctl history NAME",
        advice=(
            "Correct the cause that the agent or the service's own log reports, then"
            " run `clusterctl cleanup NAME`."
        ),
        page="howto/troubleshoot.md#a-resource-fails-again-and-again",
    ),
    ProblemEntry(
        kind="notification-failed",
        what="the resource or instance",
        texts=("the TEXT notification of NAME failed on NODE",),
        meaning=(
            "The agent of a clone instance has failed a notification, so the instance"
            " may not follow the others."
        ),
        command="clusterctl resource show NAME",
        advice=(
            "Check that the instance works with the others, then run `clusterctl"
            " cleanup NAME`."
        ),
        page="explanation/failure-recovery.md#notifications",
    ),
    ProblemEntry(
        kind="reload-failed",
        what="the resource or instance",
        texts=("the last reload of NAME failed on NODE",),
        meaning=(
            "The agent has refused the last reload. A restart may fail for the same"
            " reason."
        ),
        command="clusterctl history NAME",
        advice=(
            "Do not restart the resource yet. Correct the cause, then run `clusterctl"
            " resource reload NAME`."
        ),
        page="howto/troubleshoot.md#a-resource-fails-again-and-again",
    ),
    ProblemEntry(
        kind="no-failover",
        what="the resource, or `the cluster` if it applies to all resources",
        texts=(
            "NAME cannot fail over",
            "NAME cannot fail over: NAME cannot start on NODE",
        ),
        meaning="The resource runs now, but would stay down if its node failed.",
        command="clusterctl cluster health",
        advice=(
            "Remove the cause that `status` gives. The manual lists the step for each"
            " cause."
        ),
        page="howto/troubleshoot.md#a-resource-cannot-fail-over",
    ),
    ProblemEntry(
        kind="replica-rejoin",
        what="the resource or instance",
        texts=(
            "NAME has to rejoin on NODE",
            "NAME is rejoining on NODE",
            "rejoin-if of NAME fails on NODE",
        ),
        meaning=(
            "An instance is stopped until its clone's `rejoin-command` has succeeded,"
            " or `rejoin-if` has failed with an error."
        ),
        command="clusterctl history NAME",
        advice=(
            "Wait while the command runs. If it has failed, correct the cause; the"
            " cluster repeats the command by itself."
        ),
        page="explanation/promotable-clones.md#rejoining",
    ),
    ProblemEntry(
        kind="replica-unpromotable",
        what="the resource or instance",
        texts=("NAME runs on NODE, but cannot be promoted there",),
        meaning=(
            "A replica runs beside a primary, but its agent has given it a negative"
            " promotion score other than `-inf`."
        ),
        command="clusterctl resource show NAME",
        advice=(
            "If the problem outlasts the next monitor, check the replication to that"
            " node."
        ),
        page="explanation/promotable-clones.md",
    ),
    ProblemEntry(
        kind="secret-not-loaded",
        what="the resource or instance",
        texts=("NAME may still use the old value of secret NAME",),
        meaning="The resource was started before one of its secrets changed.",
        command="clusterctl resource restart NAME --dry-run",
        advice=(
            "This shows what a restart would interrupt. Restart the resource when that"
            " is acceptable. If it reads the secret at each agent call, `clusterctl"
            " cleanup NAME` is enough."
        ),
        page="howto/change-the-configuration.md#store-passwords-as-secrets",
    ),
    ProblemEntry(
        kind="rollout-unfinished",
        what="the resource or instance",
        texts=("rollout of NAME is not finished",),
        meaning=(
            "Some instances of a clone still have old parameters. An instance that is"
            " in maintenance or on a lost node is updated later."
        ),
        command="clusterctl explain NAME",
        advice="The rollout continues by itself when its obstacle is gone.",
        page="explanation/failure-recovery.md#rollouts-of-changed-parameters",
    ),
    ProblemEntry(
        kind="rollout-halted",
        what="the resource or instance",
        texts=("rollout of NAME halted",),
        meaning=(
            "The rollout of a clone has halted after a failure. The instances that it"
            " has not reached keep their old parameters."
        ),
        command="clusterctl history NAME",
        advice=(
            "Correct the configuration, or undo the change with the `config rollback`"
            " that `status` suggests."
        ),
        page="howto/change-the-configuration.md#change-a-parameter-of-a-clone",
    ),
)

_HOSTS = (
    ProblemEntry(
        kind="host-unexpected",
        what="the resource",
        texts=(
            "NAME should be stopped, but is active outside cluster control",
            "the stop of NAME has left an address",
        ),
        meaning=(
            "The resource should be stopped on that node, but its address, route,"
            " mount, unit or process is there."
        ),
        command="clusterctl status NAME",
        advice=(
            "Stop or remove what it names on that node, and disable the program that"
            " has started it. Avoid `cleanup`, which may restart the healthy instance"
            " too."
        ),
        page="explanation/host-comparison.md#something-is-there-that-should-not-be",
    ),
    ProblemEntry(
        kind="host-missing",
        what="the resource",
        texts=("NAME has lost a part of what its start set up",),
        meaning=(
            "The resource runs, but an address, interface or mount that its start"
            " added is gone."
        ),
        command="clusterctl resource restart NAME --dry-run",
        advice=(
            "This shows what a restart would interrupt. A restart sets the missing"
            " part up again."
        ),
        page="explanation/host-comparison.md",
    ),
    ProblemEntry(
        kind="host-alert-undelivered",
        what="the `Alert`",
        texts=("NAME cannot deliver to its TEXT",),
        meaning="The node cannot deliver the alert of a problem, and keeps trying.",
        command="clusterctl resource show NAME",
        advice=(
            "Repair the receiver, or correct its parameter. The alerts are then sent"
            " again."
        ),
        page="reference/alerts.md#delivery",
    ),
    ProblemEntry(
        kind="host-unobserved",
        what="`host`",
        texts=(
            "changes by other programs go unnoticed",
            "readiness is not tested",
        ),
        meaning=(
            "The node cannot read the state of its host, or cannot test its readiness."
        ),
        command="clusterctl log",
        advice="Run it on that node, and correct the error that it or `status` shows.",
        page="explanation/host-comparison.md",
    ),
    ProblemEntry(
        kind="host-port-closed",
        what="the load balancer, the database's clone, or `cluster`",
        texts=("TCP port PORT of NAME is closed",),
        meaning=(
            "Connection attempts from other nodes do not reach a port of that node. It"
            " is an error and an outage if that node has the service's address, and has"
            " refused a client."
        ),
        command="clusterctl cluster health",
        advice=(
            "Open the port in that node's firewall. To restore the service first, move"
            " it to another node."
        ),
        page="explanation/readiness.md#ports",
    ),
    ProblemEntry(
        kind="host-tools-unusable",
        what="`agents`",
        texts=("agents cannot run crm_attribute and the other cluster commands",),
        meaning=(
            "Agents cannot execute `crm_attribute` and the other cluster commands on"
            " that node."
        ),
        command="findmnt --target /var/lib/clusterd",
        advice=(
            "Run it on that node, and look for `noexec`. Allow execution in clusterd's"
            " data directory or in its installation."
        ),
        page="explanation/readiness.md",
    ),
)

_LOAD_BALANCERS = (
    ProblemEntry(
        kind="proxy-outdated",
        what="the load balancer",
        texts=(
            "the proxy of NAME on NODE could not apply the current configuration",
            "the proxy of NAME on NODE still serves configuration TEXT",
            "the proxy of NAME on NODE is not running",
            "the proxy of NAME on NODE has left out some servers",
        ),
        meaning=(
            "A proxy could not apply the current configuration, or has exited while it"
            " was not monitored. An exit on the node with the address is an outage."
        ),
        command="clusterctl lb show NAME",
        advice=(
            "Correct the cause on that node, such as a missing secret or a port that"
            " is in use. The node retries by itself. A proxy that has exited is"
            " restarted when its maintenance ends."
        ),
        page="howto/balance-a-service.md#if-it-does-not-serve",
    ),
    ProblemEntry(
        kind="pool-unavailable",
        what="the load balancer",
        texts=("pool NAME has no server that can take traffic",),
        meaning="A pool has no server that can take traffic.",
        command="clusterctl lb show NAME",
        advice=(
            "Start or repair the service on the pool's servers, or enable the servers"
            " that were drained."
        ),
        page="howto/troubleshoot.md#a-load-balancer-does-not-serve",
    ),
    ProblemEntry(
        kind="pool-degraded",
        what="the load balancer",
        texts=(
            "pool NAME has failing members",
            "server NAME fails its health check",
            "the proxy on NODE has no usable member in NAME",
        ),
        meaning=(
            "Some servers of a pool fail their health check, or one proxy has no"
            " usable server in the pool."
        ),
        command="clusterctl lb show NAME",
        advice=(
            "Check the service on the failing servers, and the firewall between them"
            " and the proxies."
        ),
        page="howto/troubleshoot.md#a-load-balancer-does-not-serve",
    ),
    ProblemEntry(
        kind="server-without-address",
        what="the load balancer",
        texts=("NAME on NODE gets no traffic from NAME",),
        meaning=(
            "A node runs a pool member, but the node attribute with its address is"
            " missing or invalid."
        ),
        command="clusterctl node attr list NODE",
        advice="Set the attribute with `clusterctl node attr set NODE ATTRIBUTE IP`.",
        page="howto/balance-a-service.md",
    ),
    ProblemEntry(
        kind="server-name-unresolved",
        what="the load balancer",
        texts=(
            "NODE can no longer resolve NAME",
            "the proxy of NAME on NODE has left out some servers",
        ),
        meaning=(
            "The lookups of a member's DNS name have failed for a minute, so its last"
            " address stays in use. A node that has never had an address leaves the"
            " member out."
        ),
        command="getent hosts NAME",
        advice=(
            "Run it on that node, with the member's DNS name. Repair the DNS record or"
            " the node's resolver."
        ),
        page="howto/balance-a-service.md",
    ),
)

SECTIONS: dict[str, tuple[ProblemEntry, ...]] = {
    "Cluster": _CLUSTER,
    "Nodes": _NODES,
    "Fencing and resets": _FENCING,
    "Resources": _RESOURCES,
    "Hosts": _HOSTS,
    "Load balancers": _LOAD_BALANCERS,
}
"""The entries by the title of their section."""

ENTRIES: dict[str, ProblemEntry] = {
    entry.kind: entry for section in SECTIONS.values() for entry in section
}
"""The entries by kind."""
