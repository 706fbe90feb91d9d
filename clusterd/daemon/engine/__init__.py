"""Run a node's state machine and perform its I/O."""
