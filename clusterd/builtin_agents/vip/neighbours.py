"""Announce a VIP to its neighbours, as the agent's parameters say.

Announcements are repeated because neighbours may miss one, and ignore a second change
within a second.
"""

import time

from clusterd.netlink.neighbours import open_neighbour_socket
from clusterd.netlink.route import Link, RouteSocket, format_ip, parse_ip
from clusterd.ocf.background import in_background
from clusterd.ocf.faults import NotConfigured

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Sequence


class Announcement:
    """Announces one address on one link.

    `kinds` is as in `ArpSocket.announce`. Each of `hosts` also gets a request from the
    address, for devices that ignore gratuitous announcements.
    """

    def __init__(
        self, link: Link, ip: bytes, *, kinds: str, hosts: "Sequence[bytes]" = ()
    ) -> None:
        self._link = link
        self._ip = ip
        self._kinds = kinds
        self._hosts = hosts
        self._socket = open_neighbour_socket(link, ip)

    def send(self) -> None:
        """Send the announcement once; raises OSError."""
        self._socket.announce(self._kinds)
        for host in self._hosts:
            self._socket.send_request(host)

    def repeat(self, times: int, interval: float) -> None:
        """Repeat it every `interval` seconds in a background process."""
        if times > 0:
            in_background(
                lambda: self._repeat(times, interval), keep=(self._socket.fileno(),)
            )

    def _repeat(self, times: int, interval: float) -> None:
        for _ in range(times):
            time.sleep(interval)
            # Stop if the address has moved, or we would divert its new holder's
            # traffic.
            kernel = RouteSocket()
            present = kernel.find(self._ip)
            kernel.close()
            if not any(address.index == self._link.index for address in present):
                return
            self.send()


def parse_hosts(text: str, ip: bytes, gateways: "Sequence[bytes]") -> list[bytes]:
    """Parse `announce_to`: addresses in the family of `ip`, or `gateway`.

    Raises NotConfigured.
    """
    hosts: list[bytes] = []
    for word in text.split():
        if word == "gateway":
            hosts += gateways
            continue
        try:
            hosts.append(parse_ip(word))
        except ValueError as error:
            raise NotConfigured(f"`announce_to` {error}, not `{word}`") from None
        if len(hosts[-1]) != len(ip):
            raise NotConfigured(
                f"`announce_to`: {word} is not in the address family of {format_ip(ip)}"
            )
    return hosts
