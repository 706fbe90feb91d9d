"""Internals of the Container agent, which runs Podman or Docker containers.

The modules cover engine commands, the OCF agent inside a container, and its IP address.
"""
