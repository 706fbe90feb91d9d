"""`clusterctl`, the command-line client of clusterd."""
