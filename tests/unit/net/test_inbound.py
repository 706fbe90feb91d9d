"""One live daemon per name: the first stays."""

from clusterd.model.names import NodeName
from clusterd.net.inbound import InboundStream, InboundStreams
from clusterd.net.streams import StreamKind, create_queue

N1 = NodeName("node1")
SILENCE = 1.0


def make_stream(purpose: StreamKind = StreamKind.LINK) -> InboundStream:
    """Make a stream from somewhere."""
    return InboundStream(purpose, "ipv4:10.0.0.1:55000", create_queue(purpose))


def test_a_second_daemon_of_the_same_name_is_refused() -> None:
    """It holds the same certificate; only its instance differs."""
    inbound = InboundStreams(SILENCE)
    inbound.add(N1, "first", make_stream(), now=10.0)

    refusal = inbound.duplicate_reason(N1, "second", now=10.5)

    assert "another daemon called `node1`" in refusal
    assert "ipv4:10.0.0.1:55000" in refusal
    assert "heard 0.5 s ago" in refusal


def test_another_stream_of_the_same_daemon_is_welcome() -> None:
    """Heartbeats and consensus are two."""
    inbound = InboundStreams(SILENCE)
    inbound.add(N1, "first", make_stream(), now=10.0)

    assert not inbound.duplicate_reason(N1, "first", now=10.5)


def test_a_restarted_daemon_comes_in_as_soon_as_the_old_streams_ended() -> None:
    """A killed process is back at once: the kernel closed its streams."""
    inbound = InboundStreams(SILENCE)
    old = make_stream()
    inbound.add(N1, "first", old, now=10.0)

    inbound.remove(N1, old)

    assert not inbound.duplicate_reason(N1, "second", now=10.1)


def test_a_silent_daemon_does_not_keep_its_name() -> None:
    """After a power cut nobody closes the streams."""
    inbound = InboundStreams(SILENCE)
    inbound.add(N1, "first", make_stream(), now=10.0)

    assert inbound.duplicate_reason(N1, "second", now=10.9)
    assert not inbound.duplicate_reason(N1, "second", now=11.1)


def test_being_heard_keeps_the_name() -> None:
    """Alive is who speaks."""
    inbound = InboundStreams(SILENCE)
    here = make_stream()
    inbound.add(N1, "first", here, now=10.0)

    assert inbound.record_activity(N1, here, now=15.0)

    assert inbound.duplicate_reason(N1, "second", now=15.5)


def test_last_words_are_not_heard_after_the_next_daemon_has_come() -> None:
    """They may be read late, and would be taken for what is so now."""
    inbound = InboundStreams(SILENCE)
    old, ended = make_stream(), []
    old.close = lambda: ended.append(old)
    inbound.add(N1, "first", old, now=10.0)
    inbound.add(N1, "second", make_stream(), now=12.0)

    assert ended == [old]
    assert not inbound.record_activity(N1, old, now=12.1)


def test_the_end_of_an_old_stream_does_not_touch_the_new_daemon() -> None:
    """Streams of a dead daemon may end after its successor has come."""
    inbound = InboundStreams(SILENCE)
    old, new = make_stream(), make_stream()
    inbound.add(N1, "first", old, now=10.0)
    inbound.add(N1, "second", new, now=12.0)

    inbound.remove(N1, old)

    assert inbound.duplicate_reason(N1, "third", now=12.5)
    assert inbound.reply_queue(N1, StreamKind.LINK) is new.queue


def test_the_way_back_is_the_newest_stream_of_that_purpose() -> None:
    """An older one may be dead without our knowing."""
    inbound = InboundStreams(SILENCE)
    older, newer = make_stream(), make_stream()
    for each in (older, newer, make_stream(StreamKind.RAFT)):
        inbound.add(N1, "first", each, now=10.0)

    assert inbound.reply_queue(N1, StreamKind.LINK) is newer.queue
    assert inbound.reply_queue(NodeName("node2"), StreamKind.LINK) is None
