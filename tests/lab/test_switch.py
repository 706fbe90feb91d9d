"""The switch's faults do what they say, on the given paths only, until they end."""

import re
import socket
import time

import pytest

from scripts.lab.address_observer import socket_in
from scripts.lab.host import LabError
from scripts.lab.switch import paths_among, paths_of
from scripts.lab.topology import lab
from scripts.lab.waiting import TIMEOUT, wait_until

pytestmark = [pytest.mark.lab, pytest.mark.light, pytest.mark.variation]

ICMP_HEADERS = 28


@pytest.fixture
def hosts():
    with lab() as built:
        for sender, receiver in paths_among(built.nodes):
            assert _round_trips(sender, receiver)  # So that no test depends on ARP.
        yield built


def _round_trips(sender, receiver, count=1, size=100):
    """Ping with IP packets of `size` bytes; return sequence numbers and seconds."""
    options = f"-n -c {count} -i 0.002 -W 0.5 -s {size - ICMP_HEADERS}".split()
    output = sender.run(["ping", *options, receiver.address], check=False).stdout
    found = re.findall(r"icmp_seq=(\d+) .*time=([\d.]+) ms", output)
    return [(int(number), float(ms) / 1000) for number, ms in found]


def _socket(host, kind):
    channel = socket_in(host.pid, socket.AF_INET, kind, 0)
    channel.settimeout(TIMEOUT)
    channel.bind((host.address, 0))
    return channel


def _transfers(sender, receiver, *, segment, timeout=TIMEOUT):
    """Tell whether 10 kB arrive over TCP, in segments of at most this size."""
    data = bytes(range(250)) * 40
    with (
        _socket(receiver, socket.SOCK_STREAM) as server,
        _socket(sender, socket.SOCK_STREAM) as client,
    ):
        server.listen()
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, segment)
        client.connect(server.getsockname())
        client.sendall(data)
        with server.accept()[0] as accepted, accepted.makefile("rb") as stream:
            accepted.settimeout(timeout)
            try:
                return stream.read(len(data)) == data
            except TimeoutError:
                return False


def test_gap_cuts_off_only_its_hosts(hosts):
    n1, n2, n3 = hosts.nodes

    hosts.switch.start_gap([n1], 600.0)

    assert not _round_trips(n1, n2)
    assert not _round_trips(hosts.client, n1)
    assert _round_trips(n2, n3)


def test_gap_ends_by_itself_and_can_be_repeated(hosts):
    n1, n2, _ = hosts.nodes
    for _ in range(2):
        began = time.monotonic()

        hosts.switch.start_gap(hosts.nodes, 0.4)

        wait_until("the end of the gap", lambda: _round_trips(n1, n2))
        assert time.monotonic() - began > 0.39


def test_gap_without_a_length_is_refused(hosts):
    with pytest.raises(LabError, match="at least 1 ms"):
        hosts.switch.start_gap(hosts.nodes, 0.0)


def test_random_loss_drops_its_share_of_frames(hosts):
    n1, n2, n3 = hosts.nodes

    heal = hosts.switch.drop_randomly([(n1, n2)], 25.0)

    assert 105 <= len(_round_trips(n1, n2, 200)) <= 190  # Over 6 standard deviations.
    assert len(_round_trips(n1, n3, 50)) == 50
    heal()
    assert len(_round_trips(n1, n2, 50)) == 50


def test_dropping_udp_leaves_tcp(hosts):
    n1, n2, _ = hosts.nodes
    with (
        _socket(n1, socket.SOCK_DGRAM) as sender,
        _socket(n2, socket.SOCK_DGRAM) as receiver,
    ):
        heal = hosts.switch.drop_udp(paths_among(hosts.nodes))

        sender.sendto(b"during", receiver.getsockname())
        assert _transfers(n1, n2, segment=1460)
        heal()
        sender.sendto(b"after", receiver.getsockname())
        assert receiver.recv(100) == b"after"


def test_mtu_limit_applies_to_ip_packets_on_its_path(hosts):
    n1, n2, n3 = hosts.nodes

    heal = hosts.switch.limit_mtu(paths_among([n1, n2]), 1400)

    assert _round_trips(n1, n2, size=1400)
    assert not _round_trips(n1, n2, size=1401)
    assert _round_trips(n1, n3, size=1500)
    heal()
    assert _round_trips(n1, n2, size=1500)


def test_mtu_limit_applies_to_each_tcp_segment_despite_gso(hosts):
    n1, n2, _ = hosts.nodes

    hosts.switch.limit_mtu(paths_among([n1, n2]), 1400)

    assert _transfers(n1, n2, segment=1360)
    assert not _transfers(n1, n2, segment=1460, timeout=0.5)


def test_delay_varies_and_keeps_the_order(hosts):
    n1, n2, n3 = hosts.nodes

    heal = hosts.switch.delay(paths_of(n3, hosts.nodes), 0.1, jitter=0.02)

    numbers, times = zip(*_round_trips(n1, n3, 30), strict=True)
    assert numbers[:20] == tuple(range(1, 21))  # ping may not wait for the last ones.
    assert min(times) >= 0.16
    assert max(times) - min(times) > 0.005
    assert _transfers(n3, n2, segment=1460)
    assert min(seconds for _, seconds in _round_trips(n1, n2, 10)) < 0.08
    heal()
    assert min(seconds for _, seconds in _round_trips(n1, n3, 10)) < 0.08


def test_gap_applies_to_a_delayed_path(hosts):
    n1, n2, _ = hosts.nodes
    heal = hosts.switch.delay(paths_among([n1, n2]), 0.01)
    assert _round_trips(n1, n2)

    hosts.switch.start_gap([n2], 600.0)

    assert not _round_trips(n1, n2)
    heal()
