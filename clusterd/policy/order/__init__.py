"""Create orderings between actions and propagate their effects.

Scheduler rules: ORD.
"""
