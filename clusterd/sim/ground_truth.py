"""What is really active where: addresses in kernels, processes on machines.

No node can look at this. Judges can, and they are told at every change.
"""

from collections.abc import Callable

from clusterd.model.names import NodeName, ResourceName

Listener = Callable[[ResourceName, NodeName], None]
"""Told of a primitive that has just appeared on a node."""


def promoted_role(name: ResourceName) -> ResourceName:
    """Return what stands here for the promoted role of a primitive."""
    return ResourceName(f"{name} (promoted)")


class GroundTruth:
    """The active copies of each primitive."""

    def __init__(self) -> None:
        self._nodes: dict[ResourceName, dict[NodeName, int]] = {}
        """The activation of each copy."""
        self._listeners: list[Listener] = []
        self.changes = 0
        """How often anything has come up or gone."""
        self.last_change = ""
        self._paused: dict[NodeName, set[object]] = {}

    def watch(self, listener: Listener) -> None:
        """Let `witness` know of everything that appears."""
        self._listeners.append(listener)

    def where(self, name: ResourceName) -> tuple[NodeName, ...]:
        """Return the nodes on which the primitive is active, sorted.

        A machine that stands still does nothing that anybody could see.
        """
        return tuple(
            sorted(n for n in self._nodes.get(name, ()) if not self._paused.get(n))
        )

    def pause_node(self, node: NodeName, cause: object) -> None:
        """Note that the whole machine stands still, for (also) this cause."""
        self._paused.setdefault(node, set()).add(cause)

    def resume_node(self, node: NodeName, cause: object = None) -> None:
        """End a cause (None: all); what is active there may appear again."""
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
        """Tell whether the primitive is active on `node`."""
        return node in self._nodes.get(name, ())

    def activation(self, name: ResourceName, node: NodeName) -> int:
        """Return a number unique to this copy since it came up; 0 if there is none."""
        return self._nodes.get(name, {}).get(node, 0)

    def on(self, node: NodeName) -> list[ResourceName]:
        """Return what is active on `node`, sorted."""
        return sorted(name for name, nodes in self._nodes.items() if node in nodes)

    def appear(self, name: ResourceName, node: NodeName) -> None:
        """Note that the primitive is active on `node` from now on."""
        nodes = self._nodes.setdefault(name, {})
        if node not in nodes:
            nodes[node] = self.changes + 1
            self._note(f"{name} came up on {node}")
            for listener in self._listeners:
                listener(name, node)

    def vanish(self, name: ResourceName, node: NodeName) -> bool:
        """Note that it is gone from `node`; tell whether it was there.

        What is gone is not promoted any more either.
        """
        if self.is_active(promoted_role(name), node):
            self.vanish(promoted_role(name), node)
        nodes = self._nodes.get(name, {})
        was_there = node in nodes
        if was_there:
            del nodes[node]
            self._note(f"{name} went from {node}")
        return was_there

    def _note(self, text: str) -> None:
        self.changes += 1
        self.last_change = text
