"""Read Pacemaker's CIB XML and convert it to a clusterd configuration."""
