"""Read the CIB's configuration section into the working set.

Scheduler rules: INP.
"""
