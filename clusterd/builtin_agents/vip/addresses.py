"""Where addresses are and belong: questions that need several answers of the kernel."""

import select
import time

from clusterd.netlink.route import (
    IFA_DADFAILED,
    IFA_OPTIMISTIC,
    IFA_SECONDARY,
    IFA_TENTATIVE,
    TABLE_MAIN,
    InterfaceAddress,
    Link,
    Route,
    RouteSocket,
    best_routes,
    family_of,
    format_ip,
    parse_ip,
)
from clusterd.ocf.faults import BadArguments, Failed
from clusterd.ocf.parameter import Text
from clusterd.ocf.process import read_text, write_setting

_STEP = 0.2
"""Seconds after which to look without an event: a link that went down sends none."""


class IpParameter(Text):
    """An IPv4 or IPv6 address in any notation; reads in the canonical one."""

    def parse(self, text: str) -> str:
        """Normalise, so that `2001:db8:0::1` and `2001:db8::1` are one address."""
        if "/" in text:
            raise ValueError("must have no prefix (there is a parameter `prefix`)")
        return format_ip(parse_ip(text.strip())) if text.strip() else ""


class RoutingDomain:
    """The interfaces that share one table of routes: those of a VRF, or of none.

    One address may sit in two of them and is two addresses then. An interface `nic`
    belongs to the network it is in; without `vrf` and `nic` it is the main one.
    """

    def __init__(self, kernel: RouteSocket, *, vrf: str = "", nic: str = "") -> None:
        self._kernel = kernel
        self._vrf, self._nic = vrf, nic
        self._named = kernel.link(nic) if nic else None
        self._links = {link.index: link for link in kernel.links()}
        leader = kernel.link(vrf) if vrf else self._named
        self._table = self._table_of(leader) if leader else TABLE_MAIN
        self._is_missing = bool(vrf) and not (leader and leader.table)

    def find(self, ip: bytes) -> list[InterfaceAddress]:
        """Return the copies of this address that a resource can own.

        A copy that answers no ARP is the host's, as on a real server of LVS direct
        routing. With `nic`, that is a copy on any other interface without ARP. Without
        `nic` it is a copy on `lo`, unless a subnet of `lo` contains the address.
        """
        if self._is_missing:
            return []
        return [
            each
            for each in self._kernel.find(ip)
            if self._table_of(self.link(each.index)) == self._table
            and not self._is_hosts_copy(each)
        ]

    def link(self, index: int) -> Link:
        """Return an interface by its number; raises Failed if it has vanished."""
        if index not in self._links:
            raise Failed(f"interface number {index} has vanished")
        return self._links[index]

    def is_nic(self, index: int) -> bool:
        """Tell whether this is the number of the interface that was named."""
        return self._named is not None and self._named.index == index

    def names(self, addresses: list[InterfaceAddress]) -> str:
        """Name the interfaces that hold these addresses, for a sentence."""
        return ", ".join(self.link(address.index).name for address in addresses)

    def link_for(self, ip: bytes) -> Link:
        """Return the interface that was named, or the one whose network is nearest.

        Raises BadArguments if there is none, or several.
        """
        if self._is_missing:
            raise BadArguments(f"no VRF `{self._vrf}` on this machine")
        if self._nic:
            if self._named is None:
                raise BadArguments(f"no interface `{self._nic}` on this machine")
            return self._named
        indexes = {route.index for route in best_routes(self._routes(ip), ip)}
        if len(indexes) != 1:
            found = "several interfaces fit" if indexes else "no interface fits"
            raise BadArguments(f"{found} {format_ip(ip)}; set parameter `nic`")
        return self.link(indexes.pop())

    def prefix_for(self, ip: bytes, link: Link) -> int:
        """Return the prefix of its network on the link; that of a host if on none."""
        here = [route for route in self._routes(ip) if route.index == link.index]
        for route in best_routes(here, ip):
            if route.is_direct and route.prefix:
                return route.prefix
        return len(ip) * 8

    def gateways(self, ip: bytes, link: Link) -> list[bytes]:
        """Return the hosts on the link that lead elsewhere."""
        routes = (route for route in self._routes(ip) if route.index == link.index)
        return sorted({each.gateway for each in routes if len(each.gateway) == len(ip)})

    def _is_hosts_copy(self, address: InterfaceAddress) -> bool:
        if self._nic:
            link = self.link(address.index)
            return not self.is_nic(address.index) and not link.has_neighbours
        if not self.link(address.index).is_loopback:
            return False
        return not any(
            each.index == address.index
            and each.ip != address.ip
            and each.covers(address.ip)
            for each in self._kernel.addresses(family_of(address.ip))
        )

    def _routes(self, ip: bytes) -> list[Route]:
        return self._kernel.routes(family_of(ip), self._table)

    def _table_of(self, link: Link) -> int:
        master = self._links.get(link.master)
        return link.table or (master.table if master else 0) or TABLE_MAIN


def enable_promote_secondaries(
    kernel: RouteSocket, address: InterfaceAddress, nic: str
) -> None:
    """Have the kernel promote the secondaries of an IPv4 address when it goes.

    Without it the removal of the first address of a network removes all others
    of that network: a node without its own address would be the price of a stop.
    Raises Failed if that cannot be avoided.
    """
    is_first = len(address.ip) == 4 and not address.flags & IFA_SECONDARY
    path = f"/proc/sys/net/ipv4/conf/{nic}/promote_secondaries"
    if not is_first or address.prefix == 32 or read_text(path).strip() == "1":
        return
    try:
        write_setting(path, "1")
    except OSError as fault:
        on_link = [a for a in kernel.addresses(2) if a.index == address.index]
        if any(each.flags & IFA_SECONDARY for each in on_link):
            raise Failed(f"other addresses of {nic} would go too: {fault}") from None


def wait_for_dad(
    kernel: RouteSocket, ip: bytes, link: Link, seconds: float, *, link_required: bool
) -> InterfaceAddress:
    """Return the address as soon as services can bind to it; raises Failed if never.

    `kernel` must listen to EVENTS_IPV6_ADDRESS. On a link that is down detection does
    not begin: nobody waits for it there if the link is not required.
    """
    until = time.monotonic() + seconds
    while True:
        here = [a for a in kernel.find(ip) if a.index == link.index]
        if not here:  # With a lifetime, the kernel removes what fails detection.
            raise Failed(f"{format_ip(ip)} was taken away again; in use elsewhere?")
        flags = here[0].flags
        if flags & IFA_DADFAILED:
            raise Failed(f"{format_ip(ip)} is in use by another machine (DAD failed)")
        is_usable = flags & (IFA_TENTATIVE | IFA_OPTIMISTIC) != IFA_TENTATIVE
        if is_usable or not (link_required or _works(kernel, link)):
            return here[0]
        left = until - time.monotonic()
        if left <= 0:
            raise Failed(f"{format_ip(ip)} is still tentative after {seconds:.1f} s")
        poll = select.poll()
        poll.register(kernel.fileno(), select.POLLIN)
        poll.poll(min(left, _STEP) * 1000)
        kernel.drain()


def enable_optimistic_dad(nic: str) -> None:
    """Have the kernel heed IFA_OPTIMISTIC on an interface (RFC 4429)."""
    write_setting(f"/proc/sys/net/ipv6/conf/{nic}/optimistic_dad", "1")


def _works(kernel: RouteSocket, link: Link) -> bool:
    return any(
        each.is_operational for each in kernel.links() if each.index == link.index
    )
