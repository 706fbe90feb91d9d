"""Pacemaker-compatible `crm_*` commands for resource agents, as one program."""
