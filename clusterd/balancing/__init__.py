"""Render HAProxy configurations for declared load balancers. No I/O."""
