"""The invariant that a resource in maintenance survives the end of a lease."""

from clusterd.model.names import NodeName, ResourceName
from clusterd.sim.checkers import LawBroken
from clusterd.sim.reality import Reality
from clusterd.state.activity import is_active
from clusterd.state.protection import is_in_maintenance
from clusterd.state.replicated import Replicated


class SurvivesMaintenance:
    """Neither guard nor teardown nor a kernel timer ends a resource in maintenance.

    This holds from the first renewal that the guard serves after its daemon has learnt
    of the maintenance, for a resource with evidence. A reset ends everything.
    """

    def __init__(self, reality: Reality) -> None:
        self._reality = reality
        self._protected: dict[int, ResourceName] = {}
        """By activation."""
        self._seen: dict[NodeName, Replicated] = {}
        self._newest = Replicated()

    def renewed(self, node: NodeName, state: Replicated) -> None:
        """Record that the guard of `node` served a lease derived from `state`."""
        if not state.status.holds or self._seen.get(node) is state:
            return
        self._seen[node] = state
        if state.index < self._newest.index:
            return  # The maintenance may be over already.
        for name in self._reality.on(node):
            history = state.status.of(node, name)
            if (
                history is not None
                and history.protection is not None
                and history.protection.evidence is not None
                and is_active(history)
                and not history.pending
                and is_in_maintenance(state, name)
            ):
                self._protected[self._reality.activation(name, node)] = name

    def committed(self, state: Replicated) -> None:
        """Follow the newest state of the log."""
        self._newest = state
        for activation, name in list(self._protected.items()):
            if not is_in_maintenance(state, name):
                del self._protected[activation]

    def ending(self, node: NodeName, name: ResourceName) -> None:
        """Check a resource that the end of a lease is about to end."""
        if self._reality.activation(name, node) in self._protected:
            text = f"{name} on {node} is in maintenance and was ended with the lease"
            raise LawBroken("survives-maintenance", text)
