"""Fencing (STONITH) logic: devices, topology, timeouts and retries, without I/O."""
