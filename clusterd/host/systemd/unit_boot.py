"""Keep systemd from starting at boot the units that may run on only one cluster node.

`/run` is empty after a boot, so the blocks of `host.systemd.units` are gone and
systemd would start an enabled unit beside the instance on another node. The daemon
therefore keeps a copy of the blocks on disk, which `clusterd-boot-block.service`
installs at boot. The same files block a unit that has not run here since then.
"""

import re
import shutil
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from clusterd.agent_calls.unit_name import full_name, template
from clusterd.host.agent_files import agent_argv
from clusterd.host.files import write_atomically
from clusterd.host.systemd.unit_drop_ins import (
    DROP_IN,
    drop_in_text,
    has_drop_in,
    write_drop_in,
)
from clusterd.host.systemd.unit_files import (
    RUNTIME_UNIT_DIRECTORY,
    TRIGGER_KINDS,
    UNIT_DIRECTORIES,
    drop_in_directory,
    find_unit,
    is_systemd_running,
    real_name,
)
from clusterd.host.systemd.units import UnitFacts, UnitLease, started_units, unit_of
from clusterd.model.configuration import Configuration
from clusterd.model.exclusive import lease_loss_policies
from clusterd.model.inheritance import plain_params
from clusterd.model.names import ResourceName
from clusterd.model.resource import primitives_of

_ACTIVATES = re.compile(r"^\s*(?:Unit|Service)\s*=\s*(\S+)", re.MULTILINE)
_PACKAGED_UNITS = {"ocf:clusterd:Galera": "mariadb.service"}
"""By shipped agent, the distribution's unit for the server that the agent starts."""


def exclusive_units(
    configuration: Configuration, *, only_leased: bool
) -> dict[ResourceName, str]:
    """Return the unit of each managed exclusive resource that has one on this node."""
    if not is_systemd_running():
        return {}
    policies = lease_loss_policies(configuration)
    names = {k for k, e in policies.items() if e and (e.is_leased or not only_leased)}
    found = {}
    for top in configuration.resources:
        for each in primitives_of(top):
            metas = (each.meta, top.meta, configuration.resource_defaults)
            managed = (meta.is_managed for meta in metas if meta.is_managed is not None)
            if each.name not in names or not next(managed, True):
                continue
            environment = {
                "OCF_RESOURCE_TYPE": each.agent.type,
                "OCF_RESKEY_unit": plain_params(configuration, each).get("unit", ""),
            }
            if unit := unit_of(agent_argv(each.agent, (), "start") or (), environment):
                found[each.name] = unit
    return found


def enabled_units(configuration: Configuration) -> dict[ResourceName, tuple[str, ...]]:
    """Return, by resource, the enabled units that would start it here.

    These are its own unit, its workers, and the sockets, timers and paths that
    activate either. For a shipped agent, that unit is the one of its server's package.
    Reads files only; the links are those of `systemctl enable`.
    """
    units = exclusive_units(configuration, only_leased=False)
    for each in configuration.primitives() if is_systemd_running() else ():
        if unit := _PACKAGED_UNITS.get(str(each.agent)):
            units[each.name] = unit
    links = set(_enabling_links()) if units else set()
    starters: dict[str, set[tuple[str, str]]] = {}
    for wanted_by, name in links:
        for started in {real_name(name), *_activated_by(name)}:
            starters.setdefault(started, set()).add((wanted_by, name))
    found = {}
    for resource, unit in units.items():
        facts = UnitLease(unit).facts()
        family = {unit, real_name(unit), *(facts.units if facts else ())}
        names = {
            name
            for member in family
            for wanted_by, name in starters.get(member, ())
            if wanted_by not in family
        }
        if names:
            found[resource] = tuple(sorted(names))
    return found


def boot_blocks(units: Iterable[str]) -> dict[Path, str]:
    """Return the files that block these units, relative to the unit directory.

    A unit without a record is left out: the cluster has never probed it on this node.
    """
    workers: dict[Path, str] = {}
    resources: dict[Path, str] = {}
    for unit in units:
        lease = UnitLease(unit)
        facts = lease.facts()
        if facts is None:
            continue
        resources |= lease.files_when_blocked(UnitFacts(name=unit, units=facts.units))
        for index, (name, text) in enumerate(_drop_ins(lease, facts)):
            drop_in = drop_in_directory(name) / DROP_IN
            (workers if index else resources)[drop_in] = text
    files = workers | resources
    return {path.relative_to(RUNTIME_UNIT_DIRECTORY): files[path] for path in files}


def block_idle_unit(unit: str) -> bool:
    """Block an installed unit; return whether systemd must reload. Raises OSError.

    No action on the unit may run meanwhile. One that is started is left to its probe.
    """
    lease = UnitLease(unit)
    facts = lease.facts()
    if facts is None and find_unit(unit):  # A probe in maintenance leaves no record.
        facts = UnitFacts(name=unit, units=(real_name(unit),))
    if facts is None or not started_units().isdisjoint(facts.units):
        return False
    lease.record(facts)
    missing = [each for each in _drop_ins(lease, facts) if not has_drop_in(each[0])]
    for name, text in missing:
        write_drop_in(name, text, ())
    lease.arm()
    lease.block()
    return bool(missing)


def save_boot_blocks(directory: Path, files: Mapping[Path, str]) -> None:
    """Make `directory` hold exactly these files. Raises OSError."""
    wanted = {path.parent.name for path in files}
    for each in directory.glob("*"):
        if each.name not in wanted:
            shutil.rmtree(each)
    for each in directory.glob("*/*"):
        if each.relative_to(directory) not in files:
            each.unlink()
    for path, text in files.items():
        file = directory / path
        if not file.exists() or file.read_bytes() != text.encode():
            file.parent.mkdir(parents=True, exist_ok=True)
            write_atomically(file, text.encode(), mode=0o644)


def _drop_ins(lease: UnitLease, facts: UnitFacts) -> Iterator[tuple[str, str]]:
    """Yield the name and the drop-in of a blocked unit, and then of its workers."""
    for index, name in enumerate(facts.units):
        text = drop_in_text(name, lease.block_file, is_worker=index > 0, ordered=False)
        yield name, text


def _enabling_links() -> Iterator[tuple[str, str]]:
    """Yield (wanting unit, wanted unit) for each link that is not the vendor's."""
    for directory in UNIT_DIRECTORIES:
        if directory.is_relative_to("/etc") or directory.is_relative_to("/run"):
            for kind in ("wants", "requires", "upholds"):
                for link in directory.glob(f"*.{kind}/*"):
                    yield link.parent.stem, link.name


def _activated_by(trigger: str) -> Iterable[str]:
    """Return the unit that a socket, timer or path unit activates; else nothing."""
    stem, _, kind = trigger.rpartition(".")
    file = find_unit(trigger) if kind in TRIGGER_KINDS else None
    if file is None:
        return ()
    drop_ins = {
        each.name: each
        for directory in reversed(UNIT_DIRECTORIES)
        for name in filter(None, (template(trigger), trigger))
        for each in directory.glob(f"{name}.d/*.conf")
    }
    named = [f"{stem}.service"]
    for each in (file, *(drop_ins[name] for name in sorted(drop_ins))):
        with suppress(OSError):
            named += _ACTIVATES.findall(each.read_text("utf-8", errors="replace"))
    unit = full_name(named[-1].replace("%i", stem.partition("@")[2]))
    return (real_name(unit),) if unit else ()
