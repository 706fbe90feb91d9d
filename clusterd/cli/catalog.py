"""The top-level commands with their summaries; each is imported on first use."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Entry:
    """A command's location as `MODULE:NAME`, and its summary for `--help`."""

    location: str
    help: str


_PACKAGE = "clusterd.cli.commands"

COMMON_COMMANDS = {
    "status": Entry(
        f"{_PACKAGE}.status:status", "Show cluster, node and resource status."
    ),
    "explain": Entry(
        f"{_PACKAGE}.explain:explain", "Explain the placement of a resource."
    ),
    "move": Entry(f"{_PACKAGE}.move:move", "Move a resource to another node."),
    "standby": Entry(
        f"{_PACKAGE}.standby:standby", "Put nodes in standby and move resources off."
    ),
    "online": Entry(
        f"{_PACKAGE}.standby:online", "End standby or maintenance of nodes."
    ),
    "maintenance": Entry(
        f"{_PACKAGE}.maintenance:maintenance", "Turn maintenance mode on or off."
    ),
    "cleanup": Entry(
        f"{_PACKAGE}.cleanup:cleanup", "Clear failures and probe resources again."
    ),
    "simulate": Entry(
        f"{_PACKAGE}.simulate:simulate",
        "Show what the cluster would do after an event.",
    ),
    "wait": Entry(f"{_PACKAGE}.wait:wait", "Wait for the cluster to settle."),
    "events": Entry(f"{_PACKAGE}.history:events", "Print or follow cluster events."),
    "history": Entry(
        f"{_PACKAGE}.history:history", "Show past incidents and their effects."
    ),
}
OTHER_COMMANDS = {
    "config": Entry(
        f"{_PACKAGE}.config:config",
        "Apply, edit, compare and roll back the configuration.",
    ),
    "cluster": Entry(
        f"{_PACKAGE}.cluster:cluster",
        "Create, join, check, stop and upgrade the cluster.",
    ),
    "node": Entry(f"{_PACKAGE}.node:node", "Inspect, fence and remove nodes."),
    "quorum": Entry(f"{_PACKAGE}.quorum:quorum", "Show quorum and manage votes."),
    "resource": Entry(
        f"{_PACKAGE}.resource:resource", "Create, change, start and stop resources."
    ),
    "group": Entry(f"{_PACKAGE}.group:group", "Manage resource groups."),
    "clone": Entry(f"{_PACKAGE}.clone:clone", "Manage clones."),
    "bundle": Entry(f"{_PACKAGE}.bundle:bundle", "Manage container bundles."),
    "tag": Entry(f"{_PACKAGE}.tag:tag", "Manage resource tags."),
    "constraint": Entry(
        f"{_PACKAGE}.constraint:constraint",
        "Manage location, colocation and order constraints.",
    ),
    "secret": Entry(
        f"{_PACKAGE}.secret:secret", "Store passwords outside the configuration."
    ),
    "ticket": Entry(
        f"{_PACKAGE}.ticket:ticket", "Grant and revoke multi-site tickets."
    ),
    "property": Entry(
        f"{_PACKAGE}.property:property_", "Show and set cluster properties."
    ),
    "lb": Entry(f"{_PACKAGE}.lb:lb", "Inspect HAProxy and drain its servers."),
    "fencing": Entry(
        f"{_PACKAGE}.fencing:fencing", "Inspect, test and configure fencing."
    ),
    "agent": Entry(
        f"{_PACKAGE}.agent:agent", "List, run, check and create resource agents."
    ),
    "user": Entry(f"{_PACKAGE}.user:user", "Manage users for remote access."),
    "context": Entry(
        f"{_PACKAGE}.context:context", "Select a remote cluster to work with."
    ),
    "operation": Entry(
        f"{_PACKAGE}.operation:operation", "Show or cancel running operations."
    ),
    "report": Entry(f"{_PACKAGE}.report:report", "Collect a diagnostic archive."),
    "log": Entry(f"{_PACKAGE}.log_metrics:log", "Show the log of the local daemon."),
    "metrics": Entry(
        f"{_PACKAGE}.log_metrics:metrics", "Print this node's Prometheus metrics."
    ),
    "version": Entry(
        f"{_PACKAGE}.version:version", "Print the client and daemon versions."
    ),
    "help": Entry(
        f"{_PACKAGE}.help:help_", "Explain a command, error code or exit code."
    ),
    "completion": Entry(
        f"{_PACKAGE}.completion:completion", "Print a shell completion script."
    ),
}
ALL_COMMANDS = {**COMMON_COMMANDS, **OTHER_COMMANDS}
