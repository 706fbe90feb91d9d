"""Create the actions that take resources to their next role and node.

Scheduler rules: ACT.
"""
