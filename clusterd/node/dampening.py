"""Dampen node attribute changes: commit a value only once it is stable.

Without dampening, a flapping link or a fluctuating load would trigger a scheduler run
on every change.
"""

from clusterd.model.attribute import AttributeChange
from clusterd.model.names import NodeName
from clusterd.state.attributes import expand_increment
from clusterd.state.command import SetAttributes
from clusterd.state.replicated import Replicated

Key = tuple[str, str, str]


class Dampening:
    """Delays attribute changes until the value has not changed for the set time."""

    def __init__(self) -> None:
        self._delays: dict[Key, float] = {}
        self._waiting: dict[Key, tuple[float, AttributeChange, SetAttributes]] = {}

    @property
    def waiting(self) -> tuple[AttributeChange, ...]:
        """The delayed changes, sorted by node and name."""
        return tuple(self._waiting[key][1] for key in sorted(self._waiting))

    def submit(
        self, command: SetAttributes, state: Replicated, now: float
    ) -> SetAttributes | None:
        """Delay the dampened changes; return a command with the others, if any."""
        at_once: list[AttributeChange] = []
        for change in command.changes:
            key = (change.node, change.name, change.kind.value)
            if command.dampen is not None:
                self._delays[key] = command.dampen
            delay = self._delays.get(key, 0.0)
            if delay > 0:
                self._hold(key, change, command, state, now + delay)
            else:
                self._waiting.pop(key, None)
                at_once.append(change)
        return _with_changes(command, at_once) if at_once else None

    def pop_due(self, now: float) -> list[SetAttributes]:
        """Remove and return the changes whose delay has expired."""
        ready = sorted(k for k, (at, _, _) in self._waiting.items() if at <= now)
        found: dict[tuple[str, str], list[AttributeChange]] = {}
        commands: dict[tuple[str, str], SetAttributes] = {}
        for key in ready:
            _, change, command = self._waiting.pop(key)
            source = (command.agent, command.author)
            found.setdefault(source, []).append(change)
            commands[source] = command
        return [
            _with_changes(commands[source], changes)
            for source, changes in found.items()
        ]

    def deadline(self) -> float | None:
        """Return when the next delay expires, or None."""
        return min(at for at, _, _ in self._waiting.values()) if self._waiting else None

    def _hold(
        self,
        key: Key,
        change: AttributeChange,
        command: SetAttributes,
        state: Replicated,
        until: float,
    ) -> None:
        """Delay a change; only a different value restarts the delay."""
        held = self._waiting.get(key)
        before = held[1].value if held is not None else _committed(state, key)
        value = None if change.value is None else expand_increment(before, change.value)
        if value == before:
            return
        delayed = AttributeChange(
            node=change.node, name=change.name, kind=change.kind, value=value
        )
        self._waiting[key] = (until, delayed, command)


def _committed(state: Replicated, key: Key) -> str | None:
    for each in state.status.attributes_on(NodeName(key[0])):
        if (each.node, each.name, each.kind.value) == key:
            return each.value
    return None


def _with_changes(
    command: SetAttributes, changes: list[AttributeChange]
) -> SetAttributes:
    return SetAttributes(
        changes=tuple(changes),
        agent=command.agent,
        author=command.author,
        wall=command.wall,
    )
