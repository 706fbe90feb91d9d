"""Load, validate, write, compare and edit the YAML cluster configuration."""
