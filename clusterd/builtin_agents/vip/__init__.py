"""Internals of the virtual IP (VIP) agent: add, announce and remove an IP address.

This covers interface lookup, ARP and NDP, and the requests that have the address
removed when the node's lease, its right to run resources, expires.
"""
