"""Serialization of peer messages, log entries and snapshots. No I/O."""
