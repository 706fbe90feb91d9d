"""Actions on a systemd unit: `python -m clusterd.runner.unit UNIT ACTION`.

Speaks to systemd over D-Bus and to the caller as an init script does: exit codes of
LSB, the reason on stderr. It never polls: jobs and units announce their ends.
A unit on its way (activating, deactivating) is no failure: it is waited for, up to
the time limit in CLUSTERD_TIMEOUT (seconds).
"""

import os
import signal
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from clusterd.agents.unit_name import full_name
from clusterd.host.unit_files import drop_ins, is_systemd_running
from clusterd.host.unit_starts import UnitStart

TYPE_CHECKING = False
if TYPE_CHECKING:
    from clusterd.runner.unit_bus import Bus

RUNNING, DEAD, UNKNOWN = 0, 3, 4
NOT_INSTALLED_STATUS = 150
"""Answers to `status`. Source: LSB 5.0; 150 is for "not installed" with Pacemaker."""

DONE, FAILED, UNIMPLEMENTED, NOT_INSTALLED = 0, 1, 3, 5
"""Answers to all else."""

_DROP_IN = "50-clusterd.conf"
_OURS = """\
[Unit]
Description=%s (kept by clusterd)
"""
_ORDER = "Before=clusterd.service\n"
_NO_RESTART = """\
[Service]
Restart=no
"""
_UP = ("active", "reloading", "refreshing")
_DOWN = ("inactive", "failed")
_ON_ITS_WAY = ("activating", "deactivating", "maintenance")
_ABSENT = ("not-found", "bad-setting", "error", "masked")
_RESERVE = 0.3
"""Seconds before the limit at which a job is withdrawn; then the runner kills us."""
_DEFAULT_LIMIT = 100.0
_AGAIN = 0.1


class Gone(Exception):
    """systemd cannot be asked at the moment: it or the bus starts anew."""


class Refused(Exception):
    """systemd said no; `name` is the D-Bus error."""

    def __init__(self, name: str, text: str) -> None:
        super().__init__(text)
        self.name = name


def main(arguments: Sequence[str]) -> int:
    """Carry out the action; return the exit code."""
    if len(arguments) != 2:
        return _tell("usage: UNIT ACTION", FAILED)
    name, action = arguments
    unit = full_name(name)
    if unit is None:
        return _missing(action, f"`{name}` is no name of a unit")
    if action not in _ACTIONS:
        return _tell(f"a unit has no action `{action}`", UNIMPLEMENTED)
    try:
        from clusterd.runner.unit_bus import Bus  # noqa: PLC0415  # Only here needed.
    except ImportError:
        return _missing(action, "the Python package jeepney is not installed")
    limit = float(os.environ.get("CLUSTERD_TIMEOUT") or _DEFAULT_LIMIT)
    deadline = time.monotonic() + limit - min(_RESERVE, limit / 10)
    while True:
        try:
            with Bus(deadline) as bus:
                return _act(bus, unit, action)
        except Gone as fault:
            # After `daemon-reexec` or a restart of the bus it is there again soon.
            if not is_systemd_running():
                return _missing(action, "systemd does not run here")
            print(f"{unit}: {fault}; asking again", file=sys.stderr)  # noqa: T201  # A program.
            time.sleep(_AGAIN)


def _act(bus: "Bus", unit: str, action: str) -> int:
    try:
        path = bus.load(unit)
        state = bus.unit_property(path, "LoadState")
    except Refused as fault:
        if fault.name.endswith(("NoSuchUnit", "LoadFailed", "InvalidName")):
            return _missing(action, f"{unit}: {fault}")
        return _tell(f"{unit}: {fault}", UNKNOWN if action == "status" else FAILED)
    if state in _ABSENT and (state == "not-found" or action != "stop"):
        return _missing(action, f"{unit}: systemd says {state}")
    try:
        return _ACTIONS[action](bus, unit, path)
    except Refused as fault:
        return _tell(f"{unit}: {fault}", UNKNOWN if action == "status" else FAILED)
    except TimeoutError:
        bus.withdraw()
        signal.pause()  # It is for the runner to say that the time is up.
        return FAILED


def _status(bus: "Bus", unit: str, path: str) -> int:
    state = bus.settled(path, _ON_ITS_WAY)
    if state in _UP:
        # One that we did not start would be restarted when the guard has killed it.
        if os.environ.get("CLUSTERD_GUARD") and not _drop_in(unit).is_file():
            _override(unit)
            bus.reload()
        _watch(bus, path)
        return RUNNING
    if UnitStart(unit).is_called_off:
        _stop(bus, unit, path)  # No stop follows a probe that finds nothing.
    return _tell(f"{unit} is {_described(bus, path, state)}", DEAD)


def _start(bus: "Bus", unit: str, path: str) -> int:
    if _override(unit):
        bus.reload()
    with UnitStart(unit).pending():
        result = bus.job("StartUnit", unit)
    state = bus.settled(path, _ON_ITS_WAY)
    if result == "done" and state in _UP:
        _watch(bus, path)
        return DONE
    if result == "done":
        return _tell(f"{unit} is {_described(bus, path, state)} at once", FAILED)
    return _tell(f"{unit}: the start ended with `{result}`", FAILED)


def _stop(bus: "Bus", unit: str, path: str) -> int:
    """Stop it and give it back to systemd.

    The order goes first, or at shutdown the job would wait for us. The rest of the
    drop-in stays while it could come up: the lease may end before there is a job.
    """
    start = UnitStart(unit)
    if _drop_in(unit).is_file():
        if start.is_called_off or bus.unit_property(path, "ActiveState") not in _DOWN:
            with suppress(OSError):  # A full disk must not fail a stop.
                _override(unit, order="")
        else:
            _remove_override(unit)
        bus.reload()
    result = bus.job("StopUnit", unit)
    start.forget()
    if _remove_override(unit):
        bus.reload()
    state = bus.settled(path, _ON_ITS_WAY)
    if state in _UP:
        return _tell(f"{unit}: the stop ended with `{result}`, it is {state}", FAILED)
    return DONE


def _reload(bus: "Bus", unit: str, _path: str) -> int:
    result = bus.job("ReloadUnit", unit)
    if result == "done":
        return DONE
    return _tell(f"{unit}: the reload ended with `{result}`", FAILED)


_ACTIONS = {"status": _status, "start": _start, "stop": _stop, "reload": _reload}


def _described(bus: "Bus", path: str, state: str) -> str:
    """Return the state with what its main process ended with, if there is one."""
    result = bus.service_property(path, "Result")
    if not isinstance(result, str) or result in ("", "success"):
        return state
    status = bus.service_property(path, "ExecMainStatus")
    return f"{state} ({result}, exit status {status})"


def _watch(bus: "Bus", path: str) -> None:
    """Let the runner notice the end of the main process at once."""
    file = os.environ.get("CLUSTERD_WATCH", "")
    pid = bus.service_property(path, "MainPID") if file else 0
    if isinstance(pid, int) and pid > 0:
        draft = Path(f"{file}.{os.getpid()}")
        draft.write_text(f"{pid}\n", encoding="ascii")
        draft.replace(file)


def _drop_in(unit: str) -> Path:
    return drop_ins(unit) / _DROP_IN


def _override(unit: str, order: str = _ORDER) -> bool:
    """Take the unit into our hands; tell whether systemd has to read that.

    It must not be restarted behind our back, and at shutdown it must outlive us.
    """
    text = _OURS % unit + order + UnitStart(unit).assertion
    text += _NO_RESTART if unit.endswith(".service") else ""
    file = _drop_in(unit)
    if file.is_file() and file.read_text(encoding="utf-8") == text:
        return False
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text, encoding="utf-8")
    file.chmod(0o644)
    return True


def _remove_override(unit: str) -> bool:
    file = _drop_in(unit)
    if not file.is_file():
        return False
    file.unlink()
    return True


def _missing(action: str, why: str) -> int:
    """Say so; a unit that does not exist is as good as stopped."""
    if action == "stop":
        print(why, file=sys.stderr)  # noqa: T201  # A program.
        return DONE
    return _tell(why, NOT_INSTALLED_STATUS if action == "status" else NOT_INSTALLED)


def _tell(reason: str, code: int) -> int:
    print(f"ocf-exit-reason:{reason}", file=sys.stderr)  # noqa: T201  # A program.
    return code


if __name__ == "__main__":
    # What `unit_bus` raises is known to the module of this name, not to `__main__`.
    from clusterd.runner import unit  # noqa: PLW0406

    sys.exit(unit.main(sys.argv[1:]))
