"""Inspect a resource's processes and mounts to learn how self-fencing can stop it.

A node self-fences when its lease, its right to run resources, expires.
"""
