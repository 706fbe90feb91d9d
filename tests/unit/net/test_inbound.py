"""Inbound streams, and the detection of duplicate daemons."""

from clusterd.model.names import NodeName
from clusterd.net.inbound import InboundStream, InboundStreams
from clusterd.net.streams import StreamKind, create_queue

N1 = NodeName("node1")
SILENCE = 1.0


def make_stream(purpose: StreamKind = StreamKind.LINK) -> InboundStream:
    """Return an inbound stream."""
    return InboundStream(purpose, "ipv4:10.0.0.1:55000", create_queue(purpose))


def test_second_daemon_with_the_same_name_is_refused() -> None:
    inbound = InboundStreams(SILENCE)
    inbound.add(N1, "first", make_stream(), now=10.0)

    refusal = inbound.duplicate_reason(N1, "second", now=10.5)

    assert "another daemon named `node1`" in refusal
    assert "ipv4:10.0.0.1:55000" in refusal
    assert "active 0.5 s ago" in refusal


def test_second_stream_of_the_same_daemon_is_accepted() -> None:
    inbound = InboundStreams(SILENCE)
    inbound.add(N1, "first", make_stream(), now=10.0)

    assert not inbound.duplicate_reason(N1, "first", now=10.5)


def test_restarted_daemon_is_accepted_once_the_old_streams_closed() -> None:
    inbound = InboundStreams(SILENCE)
    old = make_stream()
    inbound.add(N1, "first", old, now=10.0)

    inbound.remove(N1, old)

    assert not inbound.duplicate_reason(N1, "second", now=10.1)


def test_new_daemon_is_accepted_once_the_old_one_timed_out() -> None:
    inbound = InboundStreams(SILENCE)
    inbound.add(N1, "first", make_stream(), now=10.0)

    assert inbound.duplicate_reason(N1, "second", now=10.9)
    assert not inbound.duplicate_reason(N1, "second", now=11.1)


def test_activity_keeps_a_daemon_live() -> None:
    inbound = InboundStreams(SILENCE)
    here = make_stream()
    inbound.add(N1, "first", here, now=10.0)

    assert inbound.record_activity(N1, here, now=15.0)

    assert inbound.duplicate_reason(N1, "second", now=15.5)


def test_superseded_stream_is_closed_and_its_data_ignored() -> None:
    inbound = InboundStreams(SILENCE)
    old, ended = make_stream(), []
    old.close = lambda: ended.append(old)
    inbound.add(N1, "first", old, now=10.0)
    inbound.add(N1, "second", make_stream(), now=12.0)

    assert ended == [old]
    assert not inbound.record_activity(N1, old, now=12.1)


def test_removing_a_superseded_stream_does_not_affect_the_new_daemon() -> None:
    inbound = InboundStreams(SILENCE)
    old, new = make_stream(), make_stream()
    inbound.add(N1, "first", old, now=10.0)
    inbound.add(N1, "second", new, now=12.0)

    inbound.remove(N1, old)

    assert inbound.duplicate_reason(N1, "third", now=12.5)
    assert inbound.reply_queue(N1, StreamKind.LINK) is new.queue


def test_reply_queue_is_that_of_the_newest_stream_of_the_kind() -> None:
    inbound = InboundStreams(SILENCE)
    older, newer = make_stream(), make_stream()
    for each in (older, newer, make_stream(StreamKind.RAFT)):
        inbound.add(N1, "first", each, now=10.0)

    assert inbound.reply_queue(N1, StreamKind.LINK) is newer.queue
    assert inbound.reply_queue(NodeName("node2"), StreamKind.LINK) is None
