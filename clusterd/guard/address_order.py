"""Keep leased IPv4 addresses behind the host's own, so that they are not its source.

Linux takes the source of a connection from the first address of the next hop's subnet,
or else from the first address of the interface. A leased address becomes the first if
it is added while the host's own is missing, as during a restart of the network. The
order changes only when an address is deleted and added again.
"""

from collections.abc import Callable, Container, Iterator, Sequence
from dataclasses import replace

from clusterd.netlink.addresses import (
    Address,
    AddressManager,
    ConfiguredAddress,
    keep_secondaries,
)

_MOVES_PER_CALL = 20
"""Bounds the guard's delay. The notifications of a move cause the next call."""


class AddressOrder:
    """Moves leased addresses behind an address that the host has added after them."""

    def __init__(self, addresses: AddressManager) -> None:
        self._addresses = addresses
        self._pending: dict[str, set[str]] = {}
        """The host's new addresses, each with those that were moved behind it."""

    def note(self, ip: str) -> None:
        """Note an IPv4 address of the host that may be behind leased ones."""
        self._pending.setdefault(ip, set())

    def restore(self, managed: Container[str], lifetime: Callable[[str], int]) -> None:
        """Move the `managed` addresses that precede a noted one. Never raises.

        `lifetime` returns the seconds to add an address with; 0 postpones its move.
        """
        try:
            for ip in list(self._pending):
                self._move_behind(ip, managed, lifetime)
        except OSError:  # Trying again would keep the guard busy with its own events.
            self._pending.clear()

    def _move_behind(
        self, ip: str, managed: Container[str], lifetime: Callable[[str], int]
    ) -> None:
        moved = self._pending[ip]
        ahead = [
            each
            for each in _preferred_to(ip, self._addresses.all())
            if each.address.ip in managed and each.address.ip not in moved
        ]
        if not ahead:
            del self._pending[ip]
        # The primary goes last, so that the kernel promotes only the host's address.
        ahead.sort(key=lambda each: not each.secondary)
        for each in ahead[:_MOVES_PER_CALL]:
            if not (valid := lifetime(each.address.ip)):
                return
            keep_secondaries(each)
            self._move_to_end(each.address, valid)
            moved.add(each.address.ip)

    def _move_to_end(self, address: Address, valid: int) -> None:
        """Delete an address and add it again, without losing a packet or a route.

        A copy with another prefix length keeps the address local meanwhile.
        """
        prefix = 31 if address.prefix == 32 else 32
        copy = replace(address, prefix=prefix, noprefixroute=True)
        self._addresses.put(copy, valid=1)
        try:
            if not self._addresses.delete(address):
                return  # Another program has just removed it.
            self._addresses.put(address, valid=valid)
        finally:
            self._addresses.delete(copy)
        # Otherwise the last notification would tell listeners that it is gone.
        self._addresses.put(address, valid=valid)


def _preferred_to(
    ip: str, present: Sequence[ConfiguredAddress]
) -> Iterator[ConfiguredAddress]:
    """Yield the addresses that only their position makes a better source than `ip`."""
    for position, own in enumerate(present):
        host = own.address
        if host.ip != ip:
            continue
        for each in present[:position]:
            other = each.address
            if (other.nic, other.scope) != (host.nic, host.scope):
                continue
            if own.secondary:
                if other.prefix == host.prefix and other.covers(ip):
                    yield each
            elif other.prefix == 32:
                yield each
