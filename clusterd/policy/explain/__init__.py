"""Explain scheduler decisions as data, for `clusterctl explain` and `simulate`."""
