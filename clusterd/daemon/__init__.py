"""The daemon: an event loop that runs a NodeMachine and performs its I/O."""
