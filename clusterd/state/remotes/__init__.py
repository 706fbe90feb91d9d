"""The state that a remote member may read, and the changes it may request."""
