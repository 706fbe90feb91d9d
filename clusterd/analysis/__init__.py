"""Explanations, simulations and previews for `clusterctl` and the web process."""
