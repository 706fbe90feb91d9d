"""Read the CIB's configuration section into the working set (INP rules)."""
