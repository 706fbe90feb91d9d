"""What was brought up here, and with which parameters.

A stop must address what is running, not what the configuration says by now: after
a change of the address, the old one has to go. That includes the number of a copy:
what was a clone may be none by now. Source: OCF.md section 4 ("stop
uses the parameters of the last start, reload or monitor").
"""

from dataclasses import replace

from clusterd.model.names import InstanceName, ResourceName, history_name
from clusterd.model.status import Operation

_SETS_PARAMETERS = (
    "start",
    "reload",
    "reload-agent",
    "promote",
    "migrate_from",
    "monitor",
)
_PROMOTED = 8
"""What the monitor of a promoted resource exits with."""
EVENT_MONITOR_TIMEOUT = 20.0
"""Seconds for a monitor nobody configured; Pacemaker's default for operations."""


class ActiveParameters:
    """Remembers, per instance, the last operation that was meant to find it up."""

    def __init__(self) -> None:
        self._last: dict[ResourceName, Operation] = {}

    def record(self, operation: Operation) -> None:
        """Take note of an operation that is carried out now, whatever comes of it.

        A failed start counts as well: what it left behind has its parameters.
        """
        is_probe = operation.operation == "monitor" and not operation.interval
        if operation.operation in _SETS_PARAMETERS and not is_probe:
            self._last[history_name(operation.instance)] = operation
        elif operation.operation == "demote":
            self._demote(operation.instance)

    def _demote(self, instance: InstanceName) -> None:
        """Take note that it runs as before, but is promoted no more."""
        last = self._last.get(history_name(instance))
        if last is not None:
            self._last[history_name(instance)] = replace(
                last, operation="start", expected=0
            )

    def forget(self, instance: InstanceName) -> None:
        """Take note that nothing of it is left here."""
        self._last.pop(history_name(instance), None)

    def apply_to(self, operation: Operation) -> Operation:
        """Return the operation with the name, agent and parameters it has to use."""
        last = self._last.get(history_name(operation.instance))
        if operation.operation != "stop" or last is None:
            return operation
        return replace(
            operation, instance=last.instance, agent=last.agent, params=last.params
        )

    def event_monitor(self, instance: InstanceName) -> Operation | None:
        """Return a one-off monitor for what runs here; None if nothing is known."""
        last = self._last.get(history_name(instance))
        if last is None:
            return None
        promoted = last.operation == "promote" or last.expected == _PROMOTED
        return replace(
            last,
            operation_id=f"{last.operation_id}@noticed",
            operation="monitor",
            interval=0.0,
            timeout=EVENT_MONITOR_TIMEOUT,
            start_delay=0.0,
            expected=_PROMOTED if promoted else 0,
            meta={},
        )
