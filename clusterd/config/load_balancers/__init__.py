"""The `load-balancers` section: reading, expansion into resources, and writing."""
