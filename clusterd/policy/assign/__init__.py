"""Compute node scores and assign resources to nodes.

Scheduler rules: PLC.
"""
