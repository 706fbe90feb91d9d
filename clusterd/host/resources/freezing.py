"""Freeze and thaw the processes of resources with the cgroup v2 freezer. Never sleeps.

The processes move into a frozen child of their cgroup. The cgroup itself stays thawed:
systemd thaws a unit before it reloads it, and the runner enters a resource's cgroup to
start an agent. SIGKILL ends a frozen process, so `killing` needs no thaw.

Source: the kernel's admin-guide/cgroup-v2.rst, `cgroup.freeze`.
"""

import contextlib
import os
from collections.abc import Callable, Collection
from pathlib import Path

from clusterd.host import procfs
from clusterd.host.process import file_name
from clusterd.host.resources.cgroups import FROZEN, is_populated
from clusterd.host.resources.owned_objects import OwnedObjects
from clusterd.host.resources.process_tracking import ProcessOwners
from clusterd.host.systemd.units import UnitLease

_THAW_PASSES = 8


class ProcessFreezer:
    """Remembers what it has frozen. A restarted guard kills that instead."""

    def __init__(self, cgroups: Path | None, owned_objects: OwnedObjects) -> None:
        self._cgroups = cgroups
        self._owned_objects = owned_objects
        self._groups: list[Path] = []
        self._blocked: list[UnitLease] = []

    def freeze(self, instances: Collection[str], has_time: Callable[[], bool]) -> None:
        """Freeze every process of these instances.

        Raises OSError if one may still run; the caller must then kill them all.
        """
        self._groups, self._blocked = [], []
        # A lease names all instances of a clone, although only one may run here.
        unseen = {each.partition(":")[0] for each in instances}
        for instance in instances:
            groups = self._block_and_locate(instance)
            if any(map(is_populated, groups)):
                unseen.discard(instance.partition(":")[0])
            for group in groups:
                self._groups.append(group)
                _freeze_cgroup(group, has_time)
        if unseen:
            raise OSError(f"{min(unseen)} has no process in its cgroup")
        if instances:
            self._require_no_others(instances)

    def thaw(self) -> None:
        """Let the frozen processes run again. Raises OSError."""
        for group in self._groups:
            _thaw_cgroup(group)
        for unit in self._blocked:
            unit.unblock()

    def thaw_some(self, instances: Collection[str]) -> None:
        """Let these run while the others stay frozen. Raises OSError."""
        if self._cgroups is None:
            return
        for instance in instances:
            _thaw_cgroup(self._cgroups / file_name(instance))

    def tidy(self) -> None:
        """Move the thawed processes back; one that stays in the child is harmless."""
        for group in self._groups:
            with contextlib.suppress(OSError):
                for _ in range(_THAW_PASSES):
                    if not _move_processes(group / FROZEN, group):
                        break
                (group / FROZEN).rmdir()
        self._groups, self._blocked = [], []

    def _block_and_locate(self, instance: str) -> list[Path]:
        groups = [self._cgroups / file_name(instance)] if self._cgroups else []
        if (unit := self._owned_objects.unit(instance)) is not None:
            if not unit.is_blocked:
                unit.block()
                self._blocked.append(unit)
            facts = unit.facts()
            if not unit.is_blocked or facts is None or facts.is_starting:
                raise OSError(f"{unit.unit} cannot be kept from starting")
            if facts.outside:  # The log may not have its new class yet.
                raise OSError(f"{unit.unit} works outside its cgroup: {facts.outside}")
            groups += unit.cgroups(facts)
        return [each for each in groups if each.is_dir()]

    def _require_no_others(self, instances: Collection[str]) -> None:
        owners = ProcessOwners(instances, self._owned_objects.timer_slacks)
        frozen = f"/{FROZEN}\n".encode()
        for pid in procfs.pids():
            instance = owners.instance_of(pid)
            if instance and frozen not in procfs.read(pid, "cgroup") and _runs(pid):
                raise OSError(f"process {pid} of {instance} is outside its cgroup")


def _runs(pid: int) -> bool:
    """Return whether a process may have a live thread, or has just left a child."""
    found = procfs.activity(pid)
    return found is None or found.state != "Z" or len(procfs.threads(pid)) > 1


def _freeze_cgroup(group: Path, has_time: Callable[[], bool]) -> None:
    with os.scandir(group) as entries:
        if any(each.is_dir() and each.name != FROZEN for each in entries):
            raise OSError(f"{group} has child cgroups")
    child = group / FROZEN
    child.mkdir(exist_ok=True)
    (child / "cgroup.freeze").write_bytes(b"1")
    while _move_processes(group, child):  # Those not yet moved may fork.
        if not has_time():
            raise OSError(f"the processes in {group} were not frozen in time")


def _thaw_cgroup(group: Path) -> None:
    with contextlib.suppress(FileNotFoundError):  # It has no frozen process.
        (group / FROZEN / "cgroup.freeze").write_bytes(b"0")


def _move_processes(source: Path, target: Path) -> bool:
    """Move the processes that `source` has now; return whether there were any."""
    pids = (source / "cgroup.procs").read_bytes().split()
    if b"0" in pids:  # Writing it would move the caller.
        raise OSError(f"{source} has a process of another PID namespace")
    with (target / "cgroup.procs").open("wb", buffering=0) as procs:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                procs.write(pid)
    return bool(pids)
