"""Remember the agent and parameters with which each local resource is running.

A stop must use those rather than the current configuration: after an address change, it
is the old address that must be removed. The same applies to the instance number,
because the resource may no longer be cloned.
"""

from dataclasses import replace

from clusterd.model.names import InstanceName, ResourceName, history_name
from clusterd.model.result import NOTICED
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
"""The exit code of a monitor that finds the resource promoted."""
EVENT_MONITOR_TIMEOUT = 20.0
"""Timeout of a monitor that is not configured; Pacemaker's default, in seconds."""


class ActiveParameters:
    """The last start, reload, promote or recurring monitor of each resource."""

    def __init__(self) -> None:
        self._last: dict[ResourceName, Operation] = {}
        self._start_ids: dict[ResourceName, str] = {}
        """The state accepts an event's result only under the id of the start."""

    def record(self, operation: Operation) -> None:
        """Record an operation that is being run.

        A failed start counts too: whatever it left behind has its parameters.
        """
        name, identity = history_name(operation.instance), operation.operation_id
        is_probe = operation.operation == "monitor" and not operation.interval
        is_check = operation.verifies or identity.endswith(f"@{NOTICED}")
        if operation.finds_evidence and not is_check:
            self._start_ids[name] = identity
        start_id = self._start_ids.get(name, identity)
        if operation.operation == "promote":
            self._last[name] = replace(operation, operation_id=start_id)
        elif operation.operation in _SETS_PARAMETERS and not is_probe:
            self._last[name] = operation
        elif operation.operation == "demote" and (last := self._last.get(name)):
            # Keep the parameters, but no longer expect the promoted role.
            self._last[name] = replace(
                last, operation_id=start_id, operation="start", expected=0
            )

    def forget(self, instance: InstanceName) -> None:
        """Forget a resource that has stopped."""
        self._last.pop(history_name(instance), None)
        self._start_ids.pop(history_name(instance), None)

    def apply_to(self, operation: Operation) -> Operation:
        """Give a stop the instance name, agent and parameters that are in use."""
        last = self._last.get(history_name(operation.instance))
        if operation.operation != "stop" or last is None:
            return operation
        kept = {k: v for k, v in operation.meta.items() if k not in operation.identity}
        return replace(
            operation,
            instance=last.instance,
            agent=last.agent,
            params=last.params,
            meta=kept | last.identity,
        )

    def event_monitor(self, instance: InstanceName) -> Operation | None:
        """Return a one-off monitor for a running resource; None if it is unknown."""
        last = self._last.get(history_name(instance))
        if last is None:
            return None
        promoted = last.operation == "promote" or last.expected == _PROMOTED
        return replace(
            last,
            operation_id=f"{last.operation_id}@{NOTICED}",
            operation="monitor",
            interval=0.0,
            timeout=EVENT_MONITOR_TIMEOUT,
            start_delay=0.0,
            expected=_PROMOTED if promoted else 0,
            meta=last.clone_meta,
        )
