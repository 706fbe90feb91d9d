"""Encode and decode the commands in the Raft log, and snapshots, as versioned JSON."""

from collections.abc import Generator

from clusterd.state.command import Proposal
from clusterd.state.replicated import Replicated
from clusterd.wire.envelope import Envelope, Version

_PROPOSALS: Envelope[Proposal] = Envelope(
    Proposal, subject="a log command", version=Version(1, 0)
)
_STATES: Envelope[Replicated] = Envelope(
    Replicated, subject="a snapshot", version=Version(1, 0)
)


def command_to_bytes(proposal: Proposal) -> bytes:
    """Return a command as the log stores and replicates it."""
    return _PROPOSALS.pack(proposal)


def command_from_bytes(data: bytes) -> Proposal:
    """Return the command. Raises DecodingError or UnsupportedVersionError."""
    return _PROPOSALS.unpack(data)


def state_to_bytes(state: Replicated) -> bytes:
    """Return the whole replicated state as a snapshot stores it."""
    return _STATES.pack(state)


def state_from_bytes(data: bytes) -> Replicated:
    """Return the state. Raises DecodingError or UnsupportedVersionError."""
    return _STATES.unpack(data)


def state_to_bytes_in_steps(state: Replicated) -> Generator[None, None, bytes]:
    """Return the result of `state_to_bytes`, yielding between short steps."""
    return _STATES.pack_in_steps(state)


def state_from_bytes_in_steps(data: bytes) -> Generator[None, None, Replicated]:
    """Return the result of `state_from_bytes`, yielding between short steps."""
    return _STATES.unpack_in_steps(data)
