"""The I/O-free state machine of one node: it takes events and returns I/O requests."""
