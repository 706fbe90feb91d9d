"""Where addresses are and belong: questions that need several answers of the kernel."""

from clusterd.ocf.faults import BadArguments, Failed
from clusterd.ocf.parameter import Text
from clusterd.ocf.process import read_text, write_setting
from clusterd.ocf.rtnetlink import (
    IFA_SECONDARY,
    TABLE_MAIN,
    Address,
    Kernel,
    Link,
    Route,
    family_of,
    nearest,
    parse_ip,
    show_ip,
)


class Ip(Text):
    """An IPv4 or IPv6 address in any notation; reads in the canonical one."""

    def parse(self, text: str) -> str:
        """Normalise, so that `2001:db8:0::1` and `2001:db8::1` are one address."""
        if "/" in text:
            raise ValueError("must have no prefix (there is a parameter `prefix`)")
        return show_ip(parse_ip(text.strip())) if text.strip() else ""


class Network:
    """The interfaces that share one table of routes: those of a VRF, or of none.

    One address may sit in two of them and is two addresses then. An interface `nic`
    belongs to the network it is in; without `vrf` and `nic` it is the main one.
    """

    def __init__(self, kernel: Kernel, *, vrf: str = "", nic: str = "") -> None:
        self._kernel = kernel
        self._vrf, self._nic = vrf, nic
        self._named = kernel.link(nic) if nic else None
        self._links = {link.index: link for link in kernel.links()}
        leader = kernel.link(vrf) if vrf else self._named
        self._table = self._table_of(leader) if leader else TABLE_MAIN
        self._is_missing = bool(vrf) and not (leader and leader.table)

    def find(self, ip: bytes) -> list[Address]:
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

    def names(self, addresses: list[Address]) -> str:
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
        indexes = {route.index for route in nearest(self._routes(ip), ip)}
        if len(indexes) != 1:
            found = "several interfaces fit" if indexes else "no interface fits"
            raise BadArguments(f"{found} {show_ip(ip)}; set parameter `nic`")
        return self.link(indexes.pop())

    def prefix_for(self, ip: bytes, link: Link) -> int:
        """Return the prefix of its network on the link; that of a host if on none."""
        here = [route for route in self._routes(ip) if route.index == link.index]
        for route in nearest(here, ip):
            if route.is_direct and route.prefix:
                return route.prefix
        return len(ip) * 8

    def gateways(self, ip: bytes, link: Link) -> list[bytes]:
        """Return the hosts on the link that lead elsewhere."""
        routes = (route for route in self._routes(ip) if route.index == link.index)
        return sorted({each.gateway for each in routes if len(each.gateway) == len(ip)})

    def _is_hosts_copy(self, address: Address) -> bool:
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


def keep_secondaries(kernel: Kernel, address: Address, nic: str) -> None:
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
