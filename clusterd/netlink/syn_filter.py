"""An nftables filter that temporarily drops TCP SYN packets to a local IP address.

Clients retransmit a dropped SYN, so they are delayed and see no error. The rule is in
the input hook: it covers local clients, and has no effect once the address has left.
The ports are set elements with a timeout, so the filter ends even if its owner dies.
"""

import re
import socket
import struct
from collections.abc import Collection
from contextlib import closing

from clusterd.netlink import nft_messages as nft
from clusterd.netlink.messages import NetlinkSocket, attribute
from clusterd.netlink.route import family_of

_INPUT_HOOK, _PRIORITY = 1, -10
_TYPE_INET_SERVICE = 13
_SYN, _ACK = 0x02, 0x10
_PORTS_PER_MESSAGE = 1000


class SynFilter:
    """The table of one owner and one packed address. Methods raise OSError."""

    def __init__(self, owner: str, ip: bytes) -> None:
        self._ip = ip
        self._family = family_of(ip)  # NFPROTO_IPV4 and _IPV6 have the same numbers.
        name = re.sub(r"[^\w.-]", "_", owner, flags=re.ASCII)[:200]
        self._table = f"clusterd_gate_{name}_{ip.hex()}"

    def install(self, ports: Collection[int], seconds: float) -> None:
        """Drop SYNs to these ports for `seconds` from now, replacing without a gap."""
        family, table = self._family, self._table
        conditions = [
            nft.load(
                nft.NETWORK_HEADER, 16 if len(self._ip) == 4 else 24, len(self._ip)
            ),
            nft.equals(self._ip),
            nft.load_protocol(),
            nft.equals(bytes([socket.IPPROTO_TCP])),
            nft.load(nft.TRANSPORT_HEADER, 13, 1),
            nft.mask(bytes([_SYN | _ACK])),
            nft.equals(bytes([_SYN])),
            nft.load(nft.TRANSPORT_HEADER, 2, 2),
            nft.lookup("ports"),
        ]
        requests = [
            *self._removal(),
            nft.table_request(family, table, nft.NEWTABLE),
            nft.set_request(family, table, "ports", _TYPE_INET_SERVICE, 2),
            nft.chain_request(family, table, "input", _INPUT_HOOK, _PRIORITY),
            nft.drop_rule_request(family, table, "input", conditions),
        ]
        timeout = attribute(4, struct.pack(">Q", max(1, int(seconds * 1000))))
        elements = [
            nft.nested(1, timeout + nft.nested(1, attribute(1, port.to_bytes(2))))
            for port in ports
        ]
        names = nft.text(1, table) + nft.text(2, "ports")
        for start in range(0, len(elements), _PORTS_PER_MESSAGE):
            part = nft.nested(3, b"".join(elements[start : start + _PORTS_PER_MESSAGE]))
            requests.append(nft.request(family, nft.NEWSETELEM, names, part))
        _commit(requests)

    def remove(self) -> None:
        """Delete the table, if it exists."""
        _commit(self._removal())

    def _removal(self) -> list[nft.Request]:
        # Deleting a missing table fails the batch, so add it first.
        kinds = (nft.NEWTABLE, nft.DELTABLE)
        return [nft.table_request(self._family, self._table, kind) for kind in kinds]


def _commit(requests: list[nft.Request]) -> None:
    with closing(NetlinkSocket(nft.NETLINK_NETFILTER)) as netlink:
        nft.commit(netlink, requests)
