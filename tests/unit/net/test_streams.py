"""Batching, timeout detection and task handling of streams."""

import asyncio
import time

import pytest

from clusterd.net.statistics import TrafficCounters
from clusterd.net.streams import (
    StreamKind,
    await_silence,
    create_queue,
    drain,
    first_of,
    frames_of,
)
from clusterd.raft.message import Message, MessageKind
from clusterd.wire.frame import Ping, RaftBatch, frames_from_bytes

VOTE = Message(kind=MessageKind.VOTE, to=1, sender=2, term=3)
BEAT = Message(kind=MessageKind.HEARTBEAT, to=1, sender=2, term=3)


def test_queued_raft_messages_share_one_frame_in_order() -> None:
    frames = frames_of([VOTE, Ping(1.0), BEAT])

    assert frames == [Ping(1.0), RaftBatch((VOTE, BEAT))]


def test_silence_is_not_detected_before_the_timeout() -> None:

    async def scenario() -> float:
        clock = asyncio.get_running_loop()
        began = clock.time()
        await await_silence(lambda: began, lambda: 0.2)
        return clock.time() - began

    assert asyncio.run(scenario()) > 0.2


def test_local_stall_is_not_mistaken_for_peer_silence() -> None:

    async def scenario() -> bool:
        clock = asyncio.get_running_loop()
        heard = [clock.time()]
        watching = asyncio.create_task(await_silence(lambda: heard[0], lambda: 0.2))
        await asyncio.sleep(0.05)
        time.sleep(0.5)  # noqa: ASYNC251  # The stall.
        await asyncio.sleep(0)  # The timers run first ...
        await asyncio.sleep(0)
        heard[0] = clock.time()  # ... and then what came is read.
        await asyncio.sleep(0.06)
        timed_out = watching.done()
        watching.cancel()
        return timed_out

    assert not asyncio.run(scenario())


def test_first_of_cancels_the_others_and_propagates_the_error() -> None:

    async def scenario() -> list[str]:
        ended: list[str] = []

        async def lasts() -> None:
            try:
                await asyncio.Event().wait()
            finally:
                ended.append("lasts")

        async def fails() -> None:
            await asyncio.sleep(0)
            raise LookupError("gone")

        with pytest.raises(LookupError, match="gone"):
            await first_of(lasts(), fails())
        return ended

    assert asyncio.run(scenario()) == ["lasts"]


class RecordingStream:
    def __init__(self):
        self.written = []

    async def write(self, data):
        self.written.append(frames_from_bytes(data))


@pytest.mark.parametrize(
    ("protocol", "messages"),
    [
        (1, [[Ping(1.0)], [RaftBatch((BEAT,))]]),
        (2, [[Ping(1.0), RaftBatch((BEAT,))]]),
    ],
)
def test_queued_items_share_a_message_from_protocol_2(protocol, messages):
    stream, counters = RecordingStream(), TrafficCounters()

    async def scenario():
        queue = create_queue(StreamKind.LINK)
        queue.put(Ping(1.0))
        queue.put(BEAT)
        await first_of(drain(queue, stream, counters, protocol), asyncio.sleep(0))

    asyncio.run(scenario())

    assert stream.written == messages
    assert counters.sent == 2
