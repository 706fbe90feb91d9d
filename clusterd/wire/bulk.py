"""Encode large Raft messages as chunks, and peer requests as protobuf."""

from collections.abc import Iterator

from google.protobuf.message import DecodeError

from clusterd.raft.message import Message
from clusterd.wire.errors import DecodingError
from clusterd.wire.raft import message_from_wire, message_to_wire
from clusterd.wire.v1 import peers_pb2, raft_pb2

CHUNK_BYTES = 256 * 1024
MAX_MESSAGE_BYTES = 256 * 1024 * 1024
"""The largest message that is accepted; bounds the receiver's memory."""

RECEIPT = peers_pb2.Receipt().SerializeToString()


def chunks(message: Message) -> Iterator[bytes]:
    """Yield the encoded chunks of a message."""
    whole = memoryview(message_to_wire(message).SerializeToString())
    for start in range(0, len(whole), CHUNK_BYTES):
        piece = peers_pb2.Chunk(
            data=bytes(whole[start : start + CHUNK_BYTES]),
            total=len(whole) if start == 0 else 0,
        )
        yield piece.SerializeToString()


class ChunkAssembler:
    """Reassembles one message from its chunks."""

    def __init__(self) -> None:
        self._pieces: list[bytes] = []
        self._total = 0
        self.size = 0

    def add(self, data: bytes) -> None:
        """Add the next chunk. Raises DecodingError if the size is exceeded."""
        chunk = _parse_chunk(data)
        if not self._pieces:
            self._total = chunk.total
        self.size += len(chunk.data)
        if self.size > min(self._total, MAX_MESSAGE_BYTES):
            raise DecodingError(f"message exceeds the announced {self._total} bytes")
        self._pieces.append(chunk.data)

    def message(self) -> Message:
        """Return the message. Raises DecodingError if it is incomplete."""
        if self.size < self._total or not self._pieces:
            raise DecodingError(f"only {self.size} of {self._total} bytes arrived")
        try:
            wire = raft_pb2.RaftMessage.FromString(b"".join(self._pieces))
        except DecodeError as error:
            raise DecodingError(f"invalid Raft message: {error}") from None
        return message_from_wire(wire)


def _parse_chunk(data: bytes) -> peers_pb2.Chunk:
    try:
        return peers_pb2.Chunk.FromString(data)
    except DecodeError as error:
        raise DecodingError(f"invalid chunk: {error}") from None


def request_to_bytes(body: bytes) -> bytes:
    """Wrap the body of a peer request in protobuf."""
    return peers_pb2.Question(body=body).SerializeToString()


def request_from_bytes(data: bytes) -> bytes:
    """Return the body of the request. Raises DecodingError."""
    try:
        return peers_pb2.Question.FromString(data).body
    except DecodeError as error:
        raise DecodingError(f"invalid peer request: {error}") from None


def response_to_bytes(body: bytes) -> bytes:
    """Wrap the body of a peer response in protobuf."""
    return peers_pb2.Answer(body=body).SerializeToString()


def response_from_bytes(data: bytes) -> bytes:
    """Return the body of the response. Raises DecodingError."""
    try:
        return peers_pb2.Answer.FromString(data).body
    except DecodeError as error:
        raise DecodingError(f"invalid peer response: {error}") from None
