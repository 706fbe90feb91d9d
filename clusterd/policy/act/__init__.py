"""Schedule the start, stop, promote and other actions that carry out a placement.

Scheduler rules: ACT.
"""
