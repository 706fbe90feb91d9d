"""Internals of the `NovaRecovery` agent."""
