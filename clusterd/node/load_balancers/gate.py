"""Have HAProxy drain a virtual IP's connections before a planned stop of that IP.

The agent's `gate` action runs before the stop, and `ungate` after it.
"""

from collections.abc import Iterable
from dataclasses import replace

from clusterd.model.load_balancer import LoadBalancer, VirtualAddress
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.status import Operation
from clusterd.node.effects import CallGate
from clusterd.state.replicated import Replicated

GATE_GRACE = 2.0
"""Seconds that `gate` may take beyond `move_pause`, to start and to close sockets."""
UNGATE_TIMEOUT = 5.0
UNGATE_ATTEMPTS = 3


class AddressGate:
    """The gate of one load balancer on this node; it runs one call at a time.

    It remembers the addresses and the agent call, so `ungate` also follows when the
    proxy has stopped or the load balancer was removed.
    """

    def __init__(self, node: NodeName, balancer: ResourceName) -> None:
        self._node = node
        self._balancer = balancer
        self._call: Operation | None = None
        self._running = ""
        """The action in progress."""
        self._called_with: list[VirtualAddress] = []
        self._closed: dict[VirtualAddress, None] = {}
        """The addresses that may be gated."""
        self._may_stop: set[ResourceName] = set()
        """The resources for whose pending stop `gate` has returned."""
        self._attempts = 0

    @property
    def is_idle(self) -> bool:
        """Whether the gate is open and no call is in progress."""
        return not self._closed and not self._running

    def has_run_for(self, resource: ResourceName) -> bool:
        """Tell whether `gate` has returned, so that this address may stop."""
        return resource in self._may_stop

    def assume_closed(self, balancer: LoadBalancer, call: Operation) -> None:
        """Plan an `ungate`, because an earlier daemon may have left the gate closed."""
        self._call = call
        self._closed.update(dict.fromkeys(balancer.addresses))

    def close(
        self, balancer: LoadBalancer, stopping: set[ResourceName], call: Operation
    ) -> CallGate | None:
        """Return the call that gates the addresses of these resources together."""
        if self._running:
            return None
        addresses = [each for each in balancer.addresses if each.resource in stopping]
        self._call, self._attempts = call, 0
        self._closed.update(dict.fromkeys(addresses))
        return self._run("gate", addresses, balancer.move_pause + GATE_GRACE)

    def next_ungate(self, state: Replicated) -> CallGate | None:
        """Return the `ungate` call for the stops that have ended, with any result."""
        ended = [e for e in self._closed if not self._is_stopping(state, e.resource)]
        self._may_stop -= {each.resource for each in ended}
        if self._running or not ended:
            return None
        return self._run("ungate", ended, UNGATE_TIMEOUT)

    def on_called(self, *, has_failed: bool) -> None:
        """Record the end of a call. If `ungate` keeps failing, the gate expires."""
        action, self._running = self._running, ""
        if action == "gate":
            self._may_stop |= {each.resource for each in self._called_with}
        elif action:
            self._attempts += 1
            if not has_failed or self._attempts >= UNGATE_ATTEMPTS:
                self._attempts = 0
                for each in self._called_with:
                    del self._closed[each]

    def _is_stopping(self, state: Replicated, resource: ResourceName) -> bool:
        history = state.status.of(self._node, resource)
        pending = () if history is None else history.pending
        return any(each.operation == "stop" for each in pending)

    def _run(
        self, action: str, addresses: Iterable[VirtualAddress], timeout: float
    ) -> CallGate:
        assert self._call is not None, "set together with the closed addresses"
        self._running, self._called_with = action, list(addresses)
        ips = " ".join([each.ip for each in self._called_with])
        meta = {**self._call.meta, "addresses": ips}
        call = replace(self._call, operation=action, timeout=timeout, meta=meta)
        return CallGate(balancer=self._balancer, call=call)
