"""The guard process: stops exclusive resources when this node's lease expires."""
