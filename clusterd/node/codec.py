"""The codec interface for log entries and snapshots, implemented by `wire`."""

from collections.abc import Generator
from typing import Protocol

from clusterd.state.command import Proposal
from clusterd.state.replicated import Replicated


class Codec(Protocol):
    """Serializes proposals and the replicated state. Decoding raises ValueError."""

    def proposal_to_bytes(self, proposal: Proposal) -> bytes:
        """Encode a proposal as the data of a log entry."""
        ...

    def proposal_from_bytes(self, data: bytes) -> Proposal:
        """Decode the data of a log entry."""
        ...

    def state_to_bytes(self, state: Replicated) -> bytes:
        """Encode the state as the data of a snapshot."""
        ...

    def state_from_bytes(self, data: bytes) -> Replicated:
        """Decode the data of a snapshot."""
        ...

    def state_to_bytes_in_steps(
        self, state: Replicated
    ) -> Generator[None, None, bytes]:
        """Encode the state, yielding between short steps."""
        ...

    def state_from_bytes_in_steps(
        self, data: bytes
    ) -> Generator[None, None, Replicated]:
        """Decode the data of a snapshot, yielding between short steps."""
        ...
