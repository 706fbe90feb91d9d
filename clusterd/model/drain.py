"""How the standby of `clusterd drain` is recognized."""

SHUTDOWN, SERVICE_STOP = "system shutdown", "service stop"
"""The messages of its holds."""
STOPPING_MARKER = "service-stopping"
"""A file in the runtime directory, from the stop of the service to its next start."""
