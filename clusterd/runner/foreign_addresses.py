"""Addresses that agents of others add end with the lease, as those of our own do.

Such an agent knows of no lifetime. So the guard is told to expect its address before
the start, and to hold it afterwards, as if it had added it: the kernel takes it away
when nobody prolongs it.
"""

import socket
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path

from clusterd.host.agent_addresses import address_of
from clusterd.host.belongings import Belongings
from clusterd.host.clock import wall_time
from clusterd.host.guard_protocol import Hold, Object, encode, hold_object, parse_object
from clusterd.host.netlink import Addresses
from clusterd.host.runner_protocol import Exited, Run

_PATIENCE = 0.5
"""Seconds for an answer; the guard needs a millisecond."""
_ANSWER = 65_536


class ForeignAddresses:
    """What the guard is told of addresses it did not add. `guard`: its socket."""

    def __init__(self, guard: Path | None, belongings: Belongings) -> None:
        self._guard = guard
        self._belongings = belongings
        self._told: set[str] = set()
        self._starts: set[str] = set()
        """The runs whose address the guard may be expecting."""

    def expect(self, order: Run) -> Exited | None:
        """Tell of an address that a start will add; a result: it must not be run."""
        ip = self._leased_address(order)
        if not ip or order.argv[-1] != "start":
            return None
        self._starts.add(order.run)
        session = _session(order)
        request = {"verb": "expect", "resource": order.instance, "address": ip}
        when = {} if session is None else {"session": session}
        reason = _refusal(ip, self._ask({**request, **when}))
        if not reason:
            return None
        return _failed(Exited(run=order.run, wall=wall_time()), reason)

    def begin(self, order: Run, result: Exited) -> Exited:
        """Tell of an address that an agent has just added, or found.

        A start after which the guard refuses has failed. After one that failed, the
        address is gone.
        """
        if order.run in self._starts:
            self._starts.remove(order.run)
            if result.status == 0 and (reason := self._hold(order)):
                result = _failed(result, reason)
            if result.status != 0:
                with suppress(OSError):  # Either of the two may be unable to.
                    self._belongings.end(order.instance)
                self.end(order)
        is_found = order.argv[-1] == "monitor" and result.status == 0
        is_new = order.instance not in self._told
        if is_found and is_new and self._leased_address(order):
            self._hold(order)
        return result

    def end(self, order: Run) -> None:
        """Have the guard forget an address that an agent is about to remove."""
        self._told.discard(order.instance)
        if ip := self._leased_address(order):
            self._ask({"verb": "release", "resource": order.instance, "address": ip})

    def _leased_address(self, order: Run) -> str:
        is_leased = order.leased and self._guard
        return address_of(order.environment) if is_leased else ""

    def _hold(self, order: Run) -> str:
        """Return why the guard does not hold the address; empty if it does."""
        ip = self._leased_address(order)
        with closing(Addresses()) as addresses:
            here = [each.address for each in addresses.all() if each.address.ip == ip]
        if not here:
            return f"{ip} is not on this node"
        wanted = Hold(resource=order.instance, address=here[0], session=_session(order))
        reason = _refusal(ip, self._ask(hold_object(wanted)))
        if not reason:
            self._told.add(order.instance)
        return reason

    def _ask(self, request: Object) -> Object:
        try:
            with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as connection:
                connection.settimeout(_PATIENCE)
                connection.connect(str(self._guard))
                connection.send(encode(request))
                return parse_object(connection.recv(_ANSWER))
        except (OSError, ValueError) as fault:
            return {"reason": str(fault)}


def _session(order: Run) -> int | None:
    session = order.environment.get("CLUSTERD_SESSION", "")
    return int(session) if session.isdecimal() else None


def _refusal(ip: str, answer: Object) -> str:
    if answer.get("ok") is True:
        return ""
    return f"the guard does not hold {ip}: {answer.get('reason', 'no answer')}"


def _failed(result: Exited, reason: str) -> Exited:
    said = f"{result.stderr}ocf-exit-reason:{reason}\n"
    return replace(result, status=1, stderr=said)
