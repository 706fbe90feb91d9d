"""Adapt the `wire` serializers to the node state machine's `Codec` interface."""

from collections.abc import Generator

from clusterd.state.command import Proposal
from clusterd.state.replicated import Replicated
from clusterd.wire import command as wire


class WireCodec:
    """Serializes Raft log entries and snapshots."""

    def proposal_to_bytes(self, proposal: Proposal) -> bytes:
        """Encode a proposal as the data of a log entry."""
        return wire.command_to_bytes(proposal)

    def proposal_from_bytes(self, data: bytes) -> Proposal:
        """Decode the data of a log entry. Raises ValueError."""
        return wire.command_from_bytes(data)

    def state_to_bytes(self, state: Replicated) -> bytes:
        """Encode the state as the data of a snapshot."""
        return wire.state_to_bytes(state)

    def state_from_bytes(self, data: bytes) -> Replicated:
        """Decode the data of a snapshot. Raises ValueError."""
        return wire.state_from_bytes(data)

    def state_to_bytes_in_steps(
        self, state: Replicated
    ) -> Generator[None, None, bytes]:
        """Encode the state, yielding between short steps."""
        return wire.state_to_bytes_in_steps(state)

    def state_from_bytes_in_steps(
        self, data: bytes
    ) -> Generator[None, None, Replicated]:
        """Decode the data of a snapshot, yielding between short steps."""
        return wire.state_from_bytes_in_steps(data)
