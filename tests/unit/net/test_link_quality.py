"""What is known of one way to a peer."""

import pytest

from clusterd.net.link_quality import ACK_TIMEOUT, FLAP_WINDOW, LinkQuality


def test_the_round_trip_is_that_of_the_last_answer() -> None:
    """Measured with every heartbeat, at no cost."""
    quality = LinkQuality()

    quality.record_renewal(1, 10.0)
    quality.record_ack(1, 10.002)

    assert quality.rtt == pytest.approx(0.002)
    assert quality.loss(11.0) == 0.0


def test_what_is_not_answered_in_time_is_lost() -> None:
    """An answer that comes later is of no use to a lease."""
    quality = LinkQuality()
    for number in range(3):
        quality.record_renewal(number, 10.0 + number)
        quality.record_ack(number, 10.01 + number)
    quality.record_renewal(3, 13.0)

    assert quality.loss(13.0 + ACK_TIMEOUT) == 0.0, "the last one may still be answered"
    assert quality.loss(13.1 + ACK_TIMEOUT) == 0.25


def test_a_broken_connection_loses_what_was_under_way() -> None:
    """And is held against the way for a while when it happens again and again."""
    quality = LinkQuality()
    for number in range(3):
        quality.set_connected(10.0 * number, is_up=True)
        quality.record_renewal(number, 10.0 * number)
        quality.set_connected(10.0 * number + 1.0, is_up=False)

    assert quality.loss(30.0) == 1.0
    assert quality.is_flapping(30.0)
    assert not quality.is_flapping(2.0 + FLAP_WINDOW)
