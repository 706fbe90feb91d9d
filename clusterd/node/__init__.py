"""The I/O-free state machine of one node: inputs in, effects out."""
