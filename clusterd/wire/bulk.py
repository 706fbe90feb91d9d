"""Encode node-to-node traffic that bypasses the heartbeat and Raft message streams.

Large Raft messages are split into chunks; peer requests are wrapped in protobuf.
"""

from collections.abc import Iterator

from clusterd.raft.message import Message
from clusterd.wire.errors import DecodingError
from clusterd.wire.raft import message_from_wire, message_to_wire, parse_protobuf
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
        chunk = parse_protobuf(peers_pb2.Chunk(), data, "chunk")
        if not self._pieces:
            self._total = chunk.total
        self.size += len(chunk.data)
        if self.size > min(self._total, MAX_MESSAGE_BYTES):
            raise DecodingError(
                f"a peer message exceeds its announced size of {self._total} bytes"
            )
        self._pieces.append(chunk.data)

    def message(self) -> Message:
        """Return the message. Raises DecodingError if it is incomplete."""
        if self.size < self._total or not self._pieces:
            raise DecodingError(
                f"only {self.size} of {self._total} bytes of a peer message arrived"
            )
        data = b"".join(self._pieces)
        wire = parse_protobuf(raft_pb2.RaftMessage(), data, "Raft message")
        return message_from_wire(wire)


def request_to_bytes(body: bytes) -> bytes:
    """Wrap the body of a peer request in protobuf."""
    return peers_pb2.Question(body=body).SerializeToString()


def request_from_bytes(data: bytes) -> bytes:
    """Return the body of the request. Raises DecodingError."""
    return parse_protobuf(peers_pb2.Question(), data, "peer request").body


def response_to_bytes(body: bytes) -> bytes:
    """Wrap the body of a peer response in protobuf."""
    return peers_pb2.Answer(body=body).SerializeToString()


def response_from_bytes(data: bytes) -> bytes:
    """Return the body of the response. Raises DecodingError."""
    return parse_protobuf(peers_pb2.Answer(), data, "peer response").body
