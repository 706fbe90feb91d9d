"""Chunking and reassembly of large Raft messages."""

import pytest

from clusterd.raft.entry import Snapshot
from clusterd.raft.message import Message, MessageKind
from clusterd.wire.bulk import CHUNK_BYTES, ChunkAssembler, chunks
from clusterd.wire.errors import DecodingError

LARGE = Message(
    kind=MessageKind.SNAP, snapshot=Snapshot(index=1, data=b"x" * (2 * CHUNK_BYTES))
)


def assembled(pieces: list[bytes]) -> Message:
    """Reassemble a message from its chunks."""
    assembly = ChunkAssembler()
    for piece in pieces:
        assembly.add(piece)
    return assembly.message()


def test_chunks_reassemble_to_the_message() -> None:
    pieces = list(chunks(LARGE))

    assert len(pieces) == 3
    assert assembled(pieces) == LARGE


def test_missing_chunk_is_detected() -> None:
    with pytest.raises(DecodingError, match="bytes of a peer message arrived"):
        assembled(list(chunks(LARGE))[:-1])


def test_empty_transfer_is_rejected() -> None:
    with pytest.raises(DecodingError, match="0 of 0 bytes"):
        assembled([])


def test_data_beyond_the_announced_size_is_rejected() -> None:
    pieces = list(chunks(LARGE))

    with pytest.raises(DecodingError, match="announced"):
        assembled([*pieces, pieces[-1]])
