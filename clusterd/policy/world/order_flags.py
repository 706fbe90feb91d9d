"""Bit flags for how an ordering links two actions, such as one requiring the other.

They are plain integers because propagation is the hot path.

Scheduler rules: ORD-31, ORD-32.
"""

ORDERED = 1 << 0
"""Only orders the two actions."""
FIRST_FORCES_THEN = 1 << 1
"""If `first` is required and not migrating, `then` is required."""
THEN_FORCES_FIRST = 1 << 2
"""The inverse of a mandatory ordering; it affects only collectives (ORD-33)."""
PROMOTED_THEN_FORCES_FIRST = 1 << 3
"""If `then` is required and its resource is promoted, `first` is required."""
FIRST_BLOCKS_THEN = 1 << 4
"""If `first` is unrunnable, so is `then`."""
STOP_BETWEEN = 1 << 5
"""`first` is a stop that is required if `then` is required or cannot start (ORD-35)."""
MIG_CHAIN = 1 << 6
"""Links the actions of a live migration, which run all or not at all."""
ELSE_REAL = 1 << 7
"""If `first` is unrunnable, the pseudo-action `then` becomes real."""
ASYMMETRIC = 1 << 8
"""A mandatory ordering without an inverse (ORD-32.1)."""
GRAPH_FIRST = 1 << 9
"""If `then` is required, `first` enters the graph even if it is optional."""
GRAPH_THEN = 1 << 10
"""If `first` is required and runnable, `then` enters the graph."""
MIN_RUNNABLE = 1 << 11
"""`first` counts towards the runnable predecessors that `then` needs (ORD-5)."""
SAME_NODE_ONLY = 1 << 12
"""The edge is disabled if the actions are on different nodes."""
ANTI_SAME_NODE = 1 << 13
"""From an anti-colocation; applies only on the same node (ORD-60)."""
LOAD_SAME_NODE = 1 << 14
"""Waits for capacity; applies only on the same node (ORD-78)."""
UNFENCE_SAME_NODE = 1 << 15
"""FIRST_FORCES_THEN, limited to the node that `first` unfences."""
UNLESS_MIGRATING = 1 << 16
"""The edge is ignored if `first` is part of a live migration."""
CANCELS_FIRST = 1 << 17
"""If `then` is required, `first` becomes optional."""
NESTED_PROBE = 1 << 18
"""FIRST_BLOCKS_THEN, unless the resource of `first` is already active."""
SERIALIZE = 1 << 19
"""From `kind=Serialize`; only orders the two actions."""
GUEST_OK = 1 << 20
"""A launcher may wait for this action on its own guest node (ORD-80)."""
