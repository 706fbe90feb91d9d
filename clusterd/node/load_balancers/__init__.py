"""Keep the local HAProxy in sync with cluster state; delay stops while it drains."""
