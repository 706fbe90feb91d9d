"""A lab of hosts made from Linux namespaces, for the demo, the storm and tests."""
