"""Replace SBD: by the watchdog, and for two nodes also by a tie-breaker on its disk."""

import re
from collections.abc import Mapping
from dataclasses import replace

from clusterd.config.cib.removal import remove_primitives
from clusterd.config.import_report import ImportReport
from clusterd.model.configuration import Configuration, NodeKind
from clusterd.model.constraint import Location, RuledLocation
from clusterd.model.inheritance import plain_params
from clusterd.model.resource import Primitive

_DISK_AGENTS = ("fence_sbd", "external/sbd")
_AGENTS = (*_DISK_AGENTS, "fence_watchdog")
_TIMEOUTS = ("stonith-watchdog-timeout", "fencing-watchdog-timeout")

_STEPS = (
    "before you apply, on every node: disable sbd, which releases the watchdog, and"
    " start clusterd with `--watchdog`. A virtual machine's watchdog does not let file"
    " systems fail over unless you set `trust-vm-watchdog`; see"
    " docs/explanation/fencing.md"
)
_NO_REMOTE_RESET = (
    "unlike SBD, no node can reset another: a node that loses its lease stops its own"
    " resources, and its watchdog resets it only if that fails. A failed stop blocks"
    " the resource, and `on-fail=fence` only stops it, unless you add a fence device"
)


def uses_sbd(configuration: Configuration) -> bool:
    """Return whether Pacemaker fences through SBD, with or without a disk."""
    return configuration.properties.fencing is not False and (
        bool(configuration.properties.watchdog)
        or _has_watchdog_timeout(configuration)
        or any(e.agent.type in _AGENTS for e in configuration.enabled_devices())
    )


def convert_sbd(
    old: Configuration, lines: Mapping[str, int], report: ImportReport
) -> Configuration:
    """Return the configuration without SBD. `lines` maps ids to CIB lines."""
    devices = [each for each in old.devices if each.agent.type in _AGENTS]
    new = _remove_devices(old, devices, lines, report) if devices else old
    if not uses_sbd(old):
        for each in devices:
            text = f"SBD device `{each.name}`, which is stopped or has fencing disabled"
            report.ignored(lines.get(each.name, 0), text)
        return new
    names = (*(each.name for each in devices), "have-watchdog", *_TIMEOUTS)
    line = next((lines[each] for each in names if each in lines), 0)
    subject = ", ".join(f"`{each.name}`" for each in devices)
    subject = f"SBD ({subject})" if subject else "SBD"
    report.review(line, f"{subject} is replaced by clusterd's watchdog; {_STEPS}")
    if not new.devices:
        report.review(line, _NO_REMOTE_RESET)
    extra = {k: v for k, v in new.properties.extra.items() if k not in _TIMEOUTS}
    properties = replace(new.properties, watchdog=None, extra=extra)
    with_disk = [e for e in old.enabled_devices() if e.agent.type in _DISK_AGENTS]
    disks = [path for each in with_disk for path in _disks(old, each)]
    if sum(each.kind is NodeKind.MEMBER for each in old.nodes) != 2:
        if with_disk:
            text = "the SBD disk is no longer used: the majority of nodes continues"
            report.changed(line, text)
    elif disks:
        properties = replace(properties, tiebreaker=disks[0])
        _report_tiebreaker(disks, line, report)
    elif with_disk:
        text = (
            "two nodes need a tie-breaker to fail over, but the CIB does not name the"
            " SBD disk: set the property `tiebreaker` to the first path in SBD_DEVICE"
            f" of /etc/sysconfig/sbd or /etc/default/sbd. {_disk_steps('DISK')}"
        )
        report.review(line, text)
    return replace(new, properties=properties)


def _has_watchdog_timeout(configuration: Configuration) -> bool:
    values = (configuration.properties.extra.get(each, "") for each in _TIMEOUTS)
    return any(re.search("[1-9]", each) for each in values)


def _disks(configuration: Configuration, device: Primitive) -> list[str]:
    params = plain_params(configuration, device)
    written = params.get("devices") or params.get("sbd_device", "")
    return [each for each in re.split(r"[,;\s]+", written) if each.startswith("/")]


def _disk_steps(disk: str) -> str:
    return (
        "Install sanlock on both nodes, with its services `wdmd` and `sanlock` masked."
        " Once sbd has stopped on both, erase its header:"
        f" `dd if=/dev/zero of={disk} bs=1M count=3 conv=notrunc,fsync`"
    )


def _report_tiebreaker(disks: list[str], line: int, report: ImportReport) -> None:
    text = (
        f"the SBD disk {disks[0]} is now the `tiebreaker`: when the nodes lose contact,"
        " the one that claims it continues, and SBD's delays do not apply. While the"
        " disk is unreachable, resources keep running but cannot fail over"
    )
    report.changed(line, text)
    report.review(line, f"the tie-breaker needs 3 MiB. {_disk_steps(disks[0])}")
    if others := [each for each in dict.fromkeys(disks) if each != disks[0]]:
        text = f"SBD disks after the first ({', '.join(others)}): there is one"
        report.left_behind(line, f"{text} tie-breaker")


def _remove_devices(
    old: Configuration,
    devices: list[Primitive],
    lines: Mapping[str, int],
    report: ImportReport,
) -> Configuration:
    names = {each.name for each in devices}
    new, constraints = remove_primitives(old, names)
    for each in constraints:
        is_location = isinstance(each, Location | RuledLocation)
        text = f"`{each.name}` no longer applies to the SBD device, which was removed"
        (report.changed if is_location else report.review)(
            lines.get(each.name, 0), text
        )
    # The other devices of such a level were not trusted to isolate a node alone.
    levels = [each for each in old.fencing_levels if names.isdisjoint(each.devices)]
    for level in old.fencing_levels:
        if level not in levels:
            text = f"fencing level {level.level} ({', '.join(level.devices)}) removed"
            report.changed(lines.get(devices[0].name, 0), f"{text}: it uses SBD")
    return replace(new, fencing_levels=tuple(levels))
