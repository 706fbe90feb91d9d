"""Every way in which a node continues without the votes of a majority."""
