"""What a resource has beside processes of its own: an address, a systemd unit.

The agents of others add addresses that no lease ends, and the processes of a unit are
systemd's: nobody finds them by their parents. So the runner notes either before an
agent may bring it up, and whoever must end the resource by force reads that.
"""

import os
import signal
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from clusterd.agents.unit_name import full_name
from clusterd.host.agent_addresses import address_of, remove_address
from clusterd.host.agent_files import UNIT_PROGRAM
from clusterd.host.cgroups import mounted
from clusterd.host.descent import Descent
from clusterd.host.process import file_name
from clusterd.host.unit_files import real_name
from clusterd.host.unit_starts import UnitStart

_KEEPS_UNITS = "ApiService"
_ADDRESS, _UNIT = "address ", "unit "
_FOREIGN = ("user.slice", "machine.slice")
"""Where users and containers have units of the same names."""


class Belongings:
    """Notes about each instance, in a folder that a reboot empties."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self.descent = Descent(folder.with_name("slacks"))
        """By what else than their environment its processes are recognised."""

    @classmethod
    def beside(cls, socket: Path) -> "Belongings":
        """Return those of the node whose runner, or guard, has this socket."""
        return cls(socket.with_name("runner.d") / "belongings")

    def note(
        self, instance: str, argv: Sequence[str], environment: Mapping[str, str]
    ) -> None:
        """Note what this call of an agent may bring up. Raises OSError."""
        told = _told(argv, environment)
        file = self._folder / file_name(instance)
        if told and not (file.is_file() and file.read_text(encoding="utf-8") == told):
            self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            draft = file.with_suffix(".new")
            draft.write_text(told, encoding="utf-8")
            draft.replace(file)

    def end(self, instance: str) -> bool:
        """Remove them by force; return True if nothing was left. Raises OSError."""
        record = self._record(instance)
        if record.startswith(_ADDRESS):
            return remove_address(record.removeprefix(_ADDRESS))
        return not record or _kill(record.removeprefix(_UNIT))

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
        if unit := self.unit(instance):
            UnitStart(unit).call_off()

    def unblock(self, instance: str) -> None:
        """Allow starts of the instance's unit again. Raises OSError."""
        if (unit := self.unit(instance)) and UnitStart(unit).is_called_off:
            UnitStart(unit).forget()

    def unit(self, instance: str) -> str:
        """Return the systemd unit recorded for an instance, or an empty string."""
        record = self._record(instance)
        return record.removeprefix(_UNIT) if record.startswith(_UNIT) else ""

    def _record(self, instance: str) -> str:
        try:
            return (self._folder / file_name(instance)).read_text(encoding="utf-8")
        except FileNotFoundError:
            return ""


def _told(argv: Sequence[str], environment: Mapping[str, str]) -> str:
    kind = environment.get("OCF_RESOURCE_TYPE", "")
    named = environment.get("OCF_RESKEY_unit", "") if kind == _KEEPS_UNITS else ""
    if unit := full_name(argv[-2] if UNIT_PROGRAM in argv else named):
        return f"{_UNIT}{unit}"
    address = address_of(environment)
    return f"{_ADDRESS}{address}" if address else ""


def _kill(unit: str) -> bool:
    """Kill all processes of a unit; it was told not to start again by itself."""
    UnitStart(unit).call_off()
    groups = _groups(mounted(), {unit, real_name(unit)})
    found = [pid for group in groups for pid in _members(group)]
    for pid in found:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    return not found


def _groups(folder: Path, names: set[str]) -> Iterator[Path]:
    """Yield the cgroup of a unit of the system. Source: systemd.slice(5)."""
    for each in folder.iterdir():
        if each.name in names:
            yield each
        elif each.name.endswith(".slice") and each.name not in _FOREIGN:
            yield from _groups(each, names)


def _members(group: Path) -> Iterator[int]:
    for file in group.rglob("cgroup.procs"):
        with suppress(OSError):  # It has just been removed.
            yield from map(int, file.read_text(encoding="ascii").split())
