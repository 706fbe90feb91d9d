"""Sync the local HAProxy with the cluster; drain connections before resource stops."""
