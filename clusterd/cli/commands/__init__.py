"""The `clusterctl` commands; each module is imported only when it is needed."""
