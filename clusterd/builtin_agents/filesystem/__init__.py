"""Internals of the Filesystem agent: mount table, users of a mount, unmounting."""
