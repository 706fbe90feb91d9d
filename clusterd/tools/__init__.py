"""Pacemaker-compatible `crm_*` commands for resource agents, and `clusterd-python`."""
