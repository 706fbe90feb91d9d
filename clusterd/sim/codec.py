"""Cache the encoding of Raft log entries and snapshots, to speed up simulations.

All nodes decode the same entries into immutable values, so decoding each once is
enough. Without the cache, decoding took a third of the run time.
"""

from collections.abc import Generator

from clusterd.state.command import Proposal
from clusterd.state.replicated import Replicated
from clusterd.wire import command as wire

CACHE_SIZE = 2000
MAX_SNAPSHOT_STEPS = 4
"""Simulated states are small, so a conversion pauses by its log index, not its size."""


class SharedCodec:
    """Implements `node.codec.Codec` for all nodes of one run."""

    def __init__(self) -> None:
        self._proposals: dict[bytes, Proposal] = {}
        self._states: dict[bytes, Replicated] = {}
        self._written: tuple[Replicated, bytes] | None = None

    def proposal_to_bytes(self, proposal: Proposal) -> bytes:
        """Encode a proposal."""
        return wire.command_to_bytes(proposal)

    def proposal_from_bytes(self, data: bytes) -> Proposal:
        """Decode a proposal."""
        known = self._proposals.get(data)
        if known is None:
            known = self._proposals[data] = wire.command_from_bytes(data)
            if len(self._proposals) > CACHE_SIZE:
                del self._proposals[next(iter(self._proposals))]
        return known

    def state_to_bytes(self, state: Replicated) -> bytes:
        """Encode a state."""
        # Most nodes take their snapshots at the same index.
        if self._written is None or self._written[0] != state:
            self._written = (state, wire.state_to_bytes(state))
        return self._written[1]

    def state_from_bytes(self, data: bytes) -> Replicated:
        """Decode a state."""
        known = self._states.get(data)
        if known is None:
            self._states.clear()  # Only the newest snapshot is likely to be reused.
            known = self._states[data] = wire.state_from_bytes(data)
        return known

    def state_to_bytes_in_steps(
        self, state: Replicated
    ) -> Generator[None, None, bytes]:
        """Encode a state, with the pauses of a large one."""
        yield from _pauses(state)
        return self.state_to_bytes(state)

    def state_from_bytes_in_steps(
        self, data: bytes
    ) -> Generator[None, None, Replicated]:
        """Decode a state, with the pauses of a large one."""
        state = self.state_from_bytes(data)
        yield from _pauses(state)
        return state


def _pauses(state: Replicated) -> list[None]:
    return [None] * (state.index % MAX_SNAPSHOT_STEPS)
