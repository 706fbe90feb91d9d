"""Remote members: nodes that run resources but are not trusted with the Raft log."""
