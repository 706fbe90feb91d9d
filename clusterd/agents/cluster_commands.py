"""Names of the Pacemaker-compatible commands that agents can call."""

CLUSTER_COMMANDS = (
    "attrd_updater",
    "cibadmin",
    "clusterd_alerts",
    "crm_attribute",
    "crm_failcount",
    "crm_master",
    "crm_mon",
    "crm_node",
    "crm_resource",
    "crm_simulate",
    "crm_standby",
    "crm_ticket",
    "pacemakerd",
    "stonith_admin",
)
"""Also the allowlist of commands that an agent in a container may run on the host."""
