"""The daemon: an event loop that performs the I/O of the node's state machine."""
