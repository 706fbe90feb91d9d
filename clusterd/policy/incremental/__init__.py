"""A decision after a small change, at the price of the change."""
