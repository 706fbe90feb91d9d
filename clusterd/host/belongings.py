"""Record the systemd unit or foreign address of a resource, and end it by force.

Neither is found by following the agent's processes. The runner records it before the
agent can bring it up, and the guard reads the record when the lease ends.

A record is `unit NAME` or `address RECORD`. This format is frozen: runners and guards
of different versions work together during an upgrade.
"""

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from clusterd.host.agent_addresses import address_of, remove_address
from clusterd.host.descent import Descent
from clusterd.host.process import file_name
from clusterd.host.unit_files import is_systemd_running
from clusterd.host.units import UnitLease, unit_of

_ADDRESS, _UNIT = "address ", "unit "


class Belongings:
    """One record per instance, in a directory that a reboot empties."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self.descent = Descent(folder.with_name("slacks"))
        """The timer slack that identifies each instance's processes."""

    @classmethod
    def beside(cls, socket: Path) -> "Belongings":
        """Return the records of the node whose runner or guard has this socket."""
        return cls(socket.with_name("runner.d") / "belongings")

    def note(
        self, instance: str, argv: Sequence[str], environment: Mapping[str, str]
    ) -> None:
        """Record what this agent call may bring up. Raises OSError."""
        record = _record_for(argv, environment)
        if record and record != self._record(instance):
            self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            file = self._folder / file_name(instance)
            draft = file.with_suffix(".new")
            draft.write_text(record, encoding="utf-8")
            draft.replace(file)
        elif not record and argv[-1] == "start":
            # The name may have belonged to a resource with another agent, whose unit
            # or address is now the host's own.
            (self._folder / file_name(instance)).unlink(missing_ok=True)

    def end(self, instance: str) -> bool:
        """Remove it by force; return True if nothing was left. Raises OSError."""
        record = self._record(instance)
        if record.startswith(_ADDRESS):
            return remove_address(record.removeprefix(_ADDRESS))
        unit = _unit_in(record)
        return unit is None or unit.kill()

    def end_all(self, instances: Iterable[str]) -> set[str]:
        """Call `end` for each instance; return those that had something, or failed."""
        remaining = set()
        for instance in instances:
            try:
                if not self.end(instance):
                    remaining.add(instance)
            except OSError:
                remaining.add(instance)
        return remaining

    def block(self, instance: str) -> None:
        """Forbid starts of the instance's unit, without killing. Raises OSError."""
        if unit := _unit_in(self._record(instance)):
            unit.block()

    def unblock(self, instance: str) -> None:
        """Allow starts of the instance's unit again. Raises OSError."""
        if unit := _unit_in(self._record(instance)):
            unit.unblock()

    def _record(self, instance: str) -> str:
        try:
            return (self._folder / file_name(instance)).read_text(encoding="utf-8")
        except FileNotFoundError:
            return ""


def _record_for(argv: Sequence[str], environment: Mapping[str, str]) -> str:
    if unit := unit_of(argv, environment):
        return f"{_UNIT}{unit}"
    address = address_of(environment)
    return f"{_ADDRESS}{address}" if address else ""


def _unit_in(record: str) -> UnitLease | None:
    if record.startswith(_UNIT) and is_systemd_running():
        return UnitLease(record.removeprefix(_UNIT))
    return None
