"""The scheduler: a pure function from `ClusterState` to the next `Transition`."""
