"""Build the JSON output of the API and `clusterctl` from the replicated state."""
