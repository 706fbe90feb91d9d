"""Encode and decode the content of a backup, with the codec of snapshots."""

from clusterd.state.backup import Backup
from clusterd.wire.envelope import Envelope, Version

BACKUPS: Envelope[Backup] = Envelope(Backup, subject="a backup", version=Version(1, 0))
BACKUP_BYTES = 48 * 1024 * 1024
"""The largest content that can be restored: it must fit into one Raft message."""
PART_BYTES = 512 * 1024
"""The size of the parts in which the API transfers the content."""
