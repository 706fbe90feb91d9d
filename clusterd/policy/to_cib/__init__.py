"""Convert a clusterd `Configuration` into the CIB that the scheduler reads."""
