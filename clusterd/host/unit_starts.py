"""A start that systemd has queued can be called off without a word to systemd.

The job of a unit may wait long for other units, and outlives who asked for it. The
guard must not wait for D-Bus. So the unit asserts that a file is not there, which
systemd checks when the job's turn has come (systemd.unit(5)), and the guard makes it.
"""

from collections.abc import Iterator
from contextlib import contextmanager, suppress

from clusterd.host.unit_files import drop_ins


class UnitStart:
    """Our start of one unit, as two files beside its drop-in."""

    def __init__(self, unit: str) -> None:
        self._pending = drop_ins(unit) / "clusterd-starts-it"
        self._called_off = self._pending.with_name("clusterd-called-off-its-start")

    @property
    def assertion(self) -> str:
        """The line for the section `[Unit]` of the drop-in."""
        return f"AssertPathExists=!{self._called_off}\n"

    @property
    def is_called_off(self) -> bool:
        """Tell whether systemd refuses to start the unit."""
        return self._called_off.exists()

    @contextmanager
    def pending(self) -> Iterator[None]:
        """Let it be called off meanwhile; after an error too: the job may live on."""
        self._pending.touch()
        self._called_off.unlink(missing_ok=True)
        yield
        self._pending.unlink(missing_ok=True)

    def call_off(self) -> None:
        """Let a start that is pending fail; without one, nothing changes."""
        with suppress(FileNotFoundError):
            self._pending.replace(self._called_off)

    def forget(self) -> None:
        """Remove all traces; systemd must have no such job any more."""
        self._pending.unlink(missing_ok=True)
        self._called_off.unlink(missing_ok=True)
