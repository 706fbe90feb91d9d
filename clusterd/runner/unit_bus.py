"""A blocking D-Bus client for systemd's units and jobs.

Runners of earlier versions import this module by name, so it must not move. Source:
org.freedesktop.systemd1(5).
"""

import contextlib
import time
from collections import deque
from collections.abc import Mapping

from jeepney import (  # type: ignore[import-untyped]  # It ships no types.
    DBusAddress,
    MatchRule,
    Message,
    MessageType,
    Properties,
    message_bus,
    new_method_call,
)
from jeepney.io.blocking import (  # type: ignore[import-untyped]  # It ships no types.
    DBusConnection,
    open_dbus_connection,
)

from clusterd.runner.unit_errors import BusUnavailableError, SystemdError

Variant = tuple[str, object]
"""A D-Bus signature and a value."""

_SYSTEMD = "org.freedesktop.systemd1"
_MANAGER = DBusAddress(
    "/org/freedesktop/systemd1", bus_name=_SYSTEMD, interface=f"{_SYSTEMD}.Manager"
)
_UNAVAILABLE_ERRORS = (
    "NoReply",
    "Disconnected",
    "ServiceUnknown",
    "NameHasNoOwner",
    "TimedOut",
)


class Bus:
    """A connection whose calls block until `deadline` (monotonic) at most.

    Raises BusUnavailableError if systemd is unreachable, SystemdError if it rejects a
    call, and TimeoutError at the deadline.
    """

    def __init__(self, deadline: float) -> None:
        self._deadline = deadline
        self._connection: DBusConnection | None = None
        self._signals: deque[Message] = deque()
        self._filters = contextlib.ExitStack()
        self._job: str | None = None
        self._watched: set[str] = set()

    def __enter__(self) -> "Bus":
        """Connect and subscribe to job signals."""
        try:
            self._connection = open_dbus_connection(bus="SYSTEM")
        except (OSError, ValueError) as error:
            raise BusUnavailableError(
                f"cannot connect to the system D-Bus: {error}"
            ) from error
        self._listen(interface=f"{_SYSTEMD}.Manager", member="JobRemoved")
        self._call(new_method_call(_MANAGER, "Subscribe"))
        return self

    def __exit__(self, *_: object) -> None:
        """Close the connection."""
        self._filters.close()
        if self._connection is not None:
            self._connection.close()

    def load(self, unit: str) -> str:
        """Load a unit and return its D-Bus object path."""
        return str(self._call(new_method_call(_MANAGER, "LoadUnit", "s", (unit,)))[0])

    def get(self, path: str, interface: str, name: str) -> object:
        """Return a property of an interface such as `Unit`; None if it is unknown."""
        variant = self.get_variant(path, interface, name)
        return None if variant is None else variant[1]

    def get_variant(self, path: str, interface: str, name: str) -> Variant | None:
        """Return a property with its signature; None if it is unknown."""
        place = DBusAddress(path, _SYSTEMD, interface=f"{_SYSTEMD}.{interface}")
        try:
            variant = self._call(Properties(place).get(name))[0]
        except SystemdError as error:
            if error.name.endswith(("UnknownProperty", "UnknownInterface")):
                return None
            raise
        assert isinstance(variant, tuple), "a variant is its signature and its value"
        return variant

    def keep_loaded(self, unit: str) -> None:
        """Keep systemd from discarding a unit's results while we are connected."""
        with contextlib.suppress(SystemdError):
            self._call(new_method_call(_MANAGER, "RefUnit", "s", (unit,)))

    def is_shutting_down(self) -> bool:
        """Return whether the host is being shut down or rebooted."""
        return self.get(_MANAGER.object_path, "Manager", "SystemState") == "stopping"

    def units(self, pattern: str) -> list[str]:
        """Return the names of the loaded units that match a glob pattern."""
        call = new_method_call(_MANAGER, "ListUnitsByPatterns", "asas", ([], [pattern]))
        rows = self._call(call)[0]
        assert isinstance(rows, list), "the method returns an array"
        return [row[0] for row in rows]

    def reset_failed(self, unit: str) -> None:
        """Clear the failed state and the start rate limit of a loaded unit."""
        with contextlib.suppress(SystemdError):
            self._call(new_method_call(_MANAGER, "ResetFailedUnit", "s", (unit,)))

    def reload(self) -> None:
        """Do the equivalent of `systemctl daemon-reload`."""
        self._call(new_method_call(_MANAGER, "Reload"))

    def job(self, method: str, unit: str, mode: str = "replace") -> str:
        """Queue a job for a unit, wait for it and return its result."""
        return self._run_job(new_method_call(_MANAGER, method, "ss", (unit, mode)))

    def run_transient(self, unit: str, settings: Mapping[str, Variant]) -> None:
        """Create a transient unit, and wait for its start job."""
        body: tuple[object, ...] = (unit, "fail", list(settings.items()), [])
        signature = "ssa(sv)a(sa(sv))"
        self._run_job(new_method_call(_MANAGER, "StartTransientUnit", signature, body))

    def _run_job(self, request: Message) -> str:
        job = self._job = str(self._call(request)[0])
        while True:
            for message in self._receive_signals():
                # A job's id, object, unit and result.
                if len(message.body) == 4 and message.body[1] == job:
                    self._job = None
                    return str(message.body[3])

    def wait(self, path: str) -> None:
        """Wait until this unit changes or a job ends; callers check again in a loop.

        The first call only subscribes. Listening to all units would make each of many
        concurrent actions parse the signals that all the others cause.
        """
        if path in self._watched:
            self._receive_signals()
            return
        self._watched.add(path)
        self._listen(
            interface="org.freedesktop.DBus.Properties",
            member="PropertiesChanged",
            path=path,
        )

    def seconds_left(self) -> float:
        """Return the time until the deadline. Raises TimeoutError after it."""
        left = self._deadline - time.monotonic()
        if left <= 0:
            raise TimeoutError
        return left

    def withdraw(self) -> None:
        """Cancel the job that `job` was still waiting for, if any."""
        if self._job is None:
            return
        job = DBusAddress(self._job, bus_name=_SYSTEMD, interface=f"{_SYSTEMD}.Job")
        self._deadline = time.monotonic() + 0.1
        with contextlib.suppress(BusUnavailableError, SystemdError, TimeoutError):
            self._call(new_method_call(job, "Cancel"))

    @property
    def _connected(self) -> DBusConnection:
        assert self._connection is not None, "used inside `with`"
        return self._connection

    def _listen(self, **match: str) -> None:
        rule = MatchRule(type="signal", **match)
        self._filters.enter_context(self._connected.filter(rule, queue=self._signals))
        self._call(message_bus.AddMatch(rule))

    def _receive_signals(self) -> list[Message]:
        """Wait for signals and return them, oldest first."""
        try:
            if not self._signals:
                message = self._connected.recv_until_filtered(
                    self._signals, timeout=self.seconds_left()
                )
                return [message]
        except (EOFError, ConnectionError) as error:
            raise BusUnavailableError("lost the D-Bus connection") from error
        found = list(self._signals)
        self._signals.clear()
        return found

    def _call(self, message: Message) -> tuple[object, ...]:
        try:
            reply = self._connected.send_and_get_reply(
                message, timeout=self.seconds_left()
            )
        except (EOFError, ConnectionError) as error:
            raise BusUnavailableError("lost the D-Bus connection") from error
        if reply.header.message_type is MessageType.error:
            name = str(reply.header.fields.get(4, ""))
            text = str(reply.body[0]) if reply.body else name
            if name.rpartition(".")[2] in _UNAVAILABLE_ERRORS:
                raise BusUnavailableError(text)
            raise SystemdError(name, text)
        return tuple(reply.body)
