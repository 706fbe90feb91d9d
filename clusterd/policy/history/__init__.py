"""Derive node and resource state from the CIB's status section.

Scheduler rules: HIS.
"""
