"""Internals of the agents in `resource_agents/`. The public SDK is `clusterd.ocf`."""
