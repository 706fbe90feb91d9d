"""The elected coordinator (like Pacemaker's DC): membership, scheduling, dispatch."""
