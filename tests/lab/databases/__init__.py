"""Replicated databases with their real agents, under faults and a writing client."""
