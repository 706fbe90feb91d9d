"""The table of top-level `clusterctl` commands, for help and lazy loading."""

COMMON_COMMANDS = {
    "status": ("status:status", "Show cluster, node and resource status."),
    "explain": ("explain:explain", "Explain the placement of a resource."),
    "move": ("move:move", "Move a resource to another node."),
    "standby": ("standby:standby", "Put nodes in standby and move resources off."),
    "online": ("standby:online", "Take nodes out of standby or maintenance."),
    "maintenance": ("maintenance:maintenance", "Turn maintenance mode on or off."),
    "cleanup": ("cleanup:cleanup", "Clear failures and probe resources again."),
    "simulate": ("simulate:simulate", "Show what the cluster would do after an event."),
    "wait": ("wait:wait", "Wait until no operations are pending."),
    "events": ("history:events", "Print past cluster events, or stream new ones."),
    "history": ("history:history", "Show past incidents and their effects."),
}
OTHER_COMMANDS = {
    "config": (
        "config:config",
        "Apply, edit, compare and roll back the configuration.",
    ),
    "cluster": (
        "cluster:cluster",
        "Create, join, check, stop and upgrade the cluster.",
    ),
    "node": ("node:node", "Inspect, fence and remove nodes."),
    "quorum": ("quorum:quorum", "Show quorum and manage votes."),
    "resource": ("resource:resource", "Create, change, start and stop resources."),
    "group": ("group:group", "Manage resource groups."),
    "clone": ("clone:clone", "Manage clones."),
    "bundle": ("bundle:bundle", "Manage container bundles."),
    "tag": ("tag:tag", "Manage resource tags."),
    "constraint": (
        "constraint:constraint",
        "Manage location, colocation and order constraints.",
    ),
    "secret": ("secret:secret", "Store passwords outside the configuration."),
    "ticket": ("ticket:ticket", "Grant and revoke multi-site tickets."),
    "property": ("property:property_", "Show and set cluster properties."),
    "lb": ("lb:lb", "Create, inspect and drain load balancers."),
    "fencing": ("fencing:fencing", "Inspect, test and configure fencing."),
    "agent": ("agent:agent", "List, run, check, create and install resource agents."),
    "file": ("file:file", "Keep configuration files the same on all nodes."),
    "user": ("user:user", "Manage users for remote access."),
    "ui": ("user_token:ui", "Print a login link for the dashboard."),
    "context": ("context:context", "Select a remote cluster to work with."),
    "operation": ("operation:operation", "Show or cancel running operations."),
    "report": ("report:report", "Collect a diagnostic archive."),
    "log": ("log_metrics:log", "Show the log of the local daemon."),
    "metrics": ("log_metrics:metrics", "Print this node's Prometheus metrics."),
    "version": ("version:version", "Print the client and daemon versions."),
    "help": ("help:help_", "Explain a command, error code or exit code."),
    "completion": ("completion:completion", "Print a shell completion script."),
}
ALL_COMMANDS = {**COMMON_COMMANDS, **OTHER_COMMANDS}
