"""Internals of the VIP agent: address lookup, ARP and NDP, and address leases."""
