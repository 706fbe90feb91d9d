"""The ground truth of a simulation: which resources really run on which nodes.

Only the checkers and the simulated hosts see this; the product does not.
"""

from collections.abc import Callable

from clusterd.model.names import NodeName, ResourceName

Listener = Callable[[ResourceName, NodeName], None]
"""Called when a resource becomes active on a node."""


def promoted_role(name: ResourceName) -> ResourceName:
    """Return the pseudo resource name that represents the promoted role."""
    return ResourceName(f"{name} (promoted)")


class GroundTruth:
    """The active instances of each resource."""

    def __init__(self) -> None:
        self._nodes: dict[ResourceName, dict[NodeName, int]] = {}
        """The activation number of each instance."""
        self._listeners: list[Listener] = []
        self.changes = 0
        """The number of starts and stops so far."""
        self.last_change = ""
        self._paused: dict[NodeName, set[object]] = {}
        self._frozen: set[tuple[ResourceName, NodeName]] = set()

    def watch(self, listener: Listener) -> None:
        """Call `listener` whenever a resource becomes active."""
        self._listeners.append(listener)

    def where(self, name: ResourceName) -> tuple[NodeName, ...]:
        """Return the nodes on which the resource is active, sorted.

        Paused machines and frozen processes are left out: they have no visible effect.
        """
        nodes = (n for n in self._nodes.get(name, ()) if not self._paused.get(n))
        return tuple(sorted(n for n in nodes if (name, n) not in self._frozen))

    def freeze(self, name: ResourceName, node: NodeName) -> None:
        """Mark an active resource as frozen, with its promoted role."""
        both = (name, promoted_role(name))
        self._frozen.update((each, node) for each in both if self.is_active(each, node))

    def thaw(self, node: NodeName, only: ResourceName | None = None) -> None:
        """Let a node's frozen resources reappear, or one with its promoted role."""
        names = sorted(name for name, each in self._frozen if each == node)
        if only is not None:
            names = [each for each in names if each in (only, promoted_role(only))]
        self._frozen.difference_update((name, node) for name in names)
        for name in names:
            for listener in self._listeners:
                listener(name, node)

    def pause_node(self, node: NodeName, cause: object) -> None:
        """Mark a machine as paused for this cause."""
        self._paused.setdefault(node, set()).add(cause)

    def resume_node(self, node: NodeName, cause: object = None) -> None:
        """Remove one cause, or all if None; after the last, its resources reappear."""
        causes = self._paused.get(node)
        if not causes:
            return
        if cause is None:
            causes.clear()
        causes.discard(cause)
        for name in [] if causes else self.on(node):
            for listener in self._listeners:
                listener(name, node)

    def is_active(self, name: ResourceName, node: NodeName) -> bool:
        """Return whether the primitive is active on `node`."""
        return node in self._nodes.get(name, ())

    def activation(self, name: ResourceName, node: NodeName) -> int:
        """Return a number unique to this start of the resource; 0 if inactive."""
        return self._nodes.get(name, {}).get(node, 0)

    def on(self, node: NodeName) -> list[ResourceName]:
        """Return what is active on `node`, sorted."""
        return sorted(name for name, nodes in self._nodes.items() if node in nodes)

    def appear(self, name: ResourceName, node: NodeName) -> None:
        """Mark the resource as active on `node`."""
        nodes = self._nodes.setdefault(name, {})
        if node not in nodes:
            nodes[node] = self.changes + 1
            self._note(f"{name} came up on {node}")
            for listener in self._listeners:
                listener(name, node)

    def vanish(self, name: ResourceName, node: NodeName) -> bool:
        """Mark the resource as stopped and demoted; return whether it was active."""
        if self.is_active(promoted_role(name), node):
            self.vanish(promoted_role(name), node)
        nodes = self._nodes.get(name, {})
        was_there = node in nodes
        if was_there:
            del nodes[node]
            self._frozen.discard((name, node))
            self._note(f"{name} stopped on {node}")
        return was_there

    def _note(self, text: str) -> None:
        self.changes += 1
        self.last_change = text
