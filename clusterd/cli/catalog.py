"""The top-level commands with their summaries; each is imported on first use."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Entry:
    """A command's location as `MODULE:NAME`, and its summary for `--help`."""

    place: str
    help: str


_HERE = "clusterd.cli.commands"

DAILY = {
    "status": Entry(
        f"{_HERE}.status:status", "Show cluster, node and resource status."
    ),
    "explain": Entry(
        f"{_HERE}.explain:explain", "Explain the placement of a resource."
    ),
    "move": Entry(f"{_HERE}.move:move", "Move a resource to another node."),
    "standby": Entry(
        f"{_HERE}.standby:standby", "Put nodes in standby and move resources off."
    ),
    "online": Entry(f"{_HERE}.standby:online", "End standby or maintenance of nodes."),
    "maintenance": Entry(
        f"{_HERE}.maintenance:maintenance", "Turn maintenance mode on or off."
    ),
    "cleanup": Entry(
        f"{_HERE}.cleanup:cleanup", "Clear failures and probe resources again."
    ),
    "simulate": Entry(
        f"{_HERE}.simulate:simulate", "Show what the cluster would do after an event."
    ),
    "wait": Entry(f"{_HERE}.wait:wait", "Wait for the cluster to settle."),
    "events": Entry(f"{_HERE}.history:events", "Print or follow cluster events."),
    "history": Entry(
        f"{_HERE}.history:history", "Show past incidents and their effects."
    ),
}
NOUNS = {
    "config": Entry(
        f"{_HERE}.config:config",
        "Apply, edit, compare and roll back the configuration.",
    ),
    "cluster": Entry(
        f"{_HERE}.cluster:cluster",
        "Create, join, check, stop and upgrade the cluster.",
    ),
    "node": Entry(f"{_HERE}.node:node", "Inspect, fence and remove nodes."),
    "quorum": Entry(f"{_HERE}.quorum:quorum", "Show quorum and manage votes."),
    "resource": Entry(
        f"{_HERE}.resource:resource",
        "Create, change, start and stop resources.",
    ),
    "group": Entry(f"{_HERE}.group:group", "Manage resource groups."),
    "clone": Entry(f"{_HERE}.clone:clone", "Manage clones."),
    "bundle": Entry(f"{_HERE}.bundle:bundle", "Manage container bundles."),
    "tag": Entry(f"{_HERE}.tag:tag", "Manage resource tags."),
    "constraint": Entry(
        f"{_HERE}.constraint:constraint",
        "Manage location, colocation and order constraints.",
    ),
    "secret": Entry(
        f"{_HERE}.secret:secret", "Store passwords outside the configuration."
    ),
    "ticket": Entry(f"{_HERE}.ticket:ticket", "Grant and revoke multi-site tickets."),
    "property": Entry(
        f"{_HERE}.property:property_", "Show and set cluster properties."
    ),
    "lb": Entry(f"{_HERE}.lb:lb", "Inspect HAProxy and drain its servers."),
    "fencing": Entry(
        f"{_HERE}.fencing:fencing", "Inspect, test and configure fencing."
    ),
    "agent": Entry(
        f"{_HERE}.agent:agent", "List, run, check and create resource agents."
    ),
    "user": Entry(f"{_HERE}.user:user", "Manage users for remote access."),
    "context": Entry(
        f"{_HERE}.context:context", "Select a remote cluster to work with."
    ),
    "operation": Entry(
        f"{_HERE}.operation:operation", "Show or cancel running operations."
    ),
    "report": Entry(f"{_HERE}.report:report", "Collect a diagnostic archive."),
    "log": Entry(f"{_HERE}.insight:log", "Show the log of the local daemon."),
    "metrics": Entry(
        f"{_HERE}.insight:metrics", "Print this node's Prometheus metrics."
    ),
    "version": Entry(
        f"{_HERE}.version:version", "Print the client and daemon versions."
    ),
    "help": Entry(f"{_HERE}.help:help_", "Explain a command, error code or exit code."),
    "completion": Entry(
        f"{_HERE}.completion:completion", "Print a shell completion script."
    ),
}
ALL = {**DAILY, **NOUNS}
