"""Remember across a reboot that the other node of a pair has removed this one.

The only voter would otherwise continue if its partner were briefly unreachable then.
The record names the partner by its Raft ID, so it is void for a later one of that name.
"""

from pathlib import Path

from clusterd.host.files import write_atomically
from clusterd.model.membership import Member


def is_recorded(file: Path, partner: Member) -> bool:
    """Tell whether this partner has reported the removal. Raises OSError."""
    return file.exists() and file.read_bytes() == _content(partner)


def record(file: Path, partner: Member) -> None:
    """Store the partner's report, which it repeats. Raises OSError."""
    if not is_recorded(file, partner):
        write_atomically(file, _content(partner))


def _content(partner: Member) -> bytes:
    return b"%d\n" % partner.raft_id
