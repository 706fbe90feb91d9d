"""The benchmark of a cluster with many remote members."""
