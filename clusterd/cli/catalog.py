"""The table of top-level `clusterctl` commands, for help and lazy loading."""

SECTIONS = {
    "Common commands": {
        "status": ("status:status", "Show cluster, node and resource status."),
        "explain": ("explain:explain", "Explain the placement of a resource."),
        "move": ("move:move", "Move a resource to another node."),
        "standby": ("standby:standby", "Put nodes in standby and move resources off."),
        "online": ("standby:online", "Take nodes out of standby or maintenance."),
        "maintenance": ("standby:maintenance", "Turn maintenance mode on or off."),
        "cleanup": ("resource:cleanup", "Clear failures and probe resources again."),
        "simulate": (
            "simulate:simulate",
            "Show what the cluster would do after an event.",
        ),
        "wait": ("wait:wait", "Wait until no operations are pending."),
        "events": (
            "history:events",
            "Print single cluster events, or stream new ones.",
        ),
        "history": (
            "history:history",
            "Show past incidents with their causes and effects.",
        ),
    },
    "Cluster and nodes": {
        "cluster": (
            "cluster:cluster",
            "Create, join, check, stop and upgrade the cluster.",
        ),
        "node": ("node:node", "Inspect, fence and remove nodes."),
        "quorum": ("quorum:quorum", "Show quorum and manage votes."),
        "fencing": ("fencing:fencing", "Inspect, test and configure fencing."),
    },
    "Resources": {
        "resource": ("resource:resource", "Create, change, start and stop resources."),
        "group": ("group:group", "Manage resource groups."),
        "clone": ("clone:clone", "Manage clones."),
        "bundle": ("bundle:bundle", "Manage container bundles."),
        "tag": ("tag:tag", "Manage resource tags."),
        "constraint": (
            "constraint:constraint",
            "Manage location, colocation and order constraints.",
        ),
        "ticket": ("ticket:ticket", "Grant and revoke multi-site tickets."),
        "lb": ("lb:lb", "Create, inspect and drain load balancers."),
        "operation": ("operation:operation", "Show or cancel running operations."),
    },
    "Configuration": {
        "config": (
            "config:config",
            "Apply, edit, compare and roll back the configuration.",
        ),
        "property": ("property:property_", "Show and set cluster properties."),
        "secret": ("secret:secret", "Store passwords outside the configuration."),
        "file": ("file:file", "Keep configuration files the same on all nodes."),
        "agent": (
            "agent:agent",
            "List, run, check, create and install resource agents.",
        ),
    },
    "Access": {
        "user": ("user:user", "Manage users for remote access."),
        "context": ("context:context", "Select a remote cluster to work with."),
        "ui": ("user_token:ui", "Print a login link for the dashboard."),
    },
    "Diagnostics": {
        "alert": ("alert:alert", "Send a test alert."),
        "log": ("history:log", "Show the journal of the local daemon."),
        "metrics": ("history:metrics", "Print this node's Prometheus metrics."),
        "report": ("report:report", "Collect a diagnostic archive."),
    },
    "About clusterctl": {
        "help": ("help:help_", "Explain a command, problem, error or exit code."),
        "version": ("help:version", "Print the client and daemon versions."),
        "completion": ("help:completion", "Print a shell completion script."),
    },
}
"""By heading in the help: each command's `MODULE:FUNCTION` and its summary."""
ALL_COMMANDS = {k: v for section in SECTIONS.values() for k, v in section.items()}
