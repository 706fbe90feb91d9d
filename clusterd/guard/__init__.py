"""The guard process: stops single-instance resources when the node's lease expires."""
