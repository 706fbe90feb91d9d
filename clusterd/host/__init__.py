"""Local I/O: files, the Raft log database, processes, cgroups and systemd units."""
