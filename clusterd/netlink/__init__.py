"""Netlink clients for addresses, routes and nftables."""
