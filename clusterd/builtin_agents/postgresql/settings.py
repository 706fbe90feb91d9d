"""The server settings that the agent owns, and the server's command line.

The replication settings are in `postgresql.auto.conf`. It overrides every other file,
and also keeps a server that was started by hand from committing alone.
"""

import re
import shutil
from collections.abc import Iterable, Mapping
from pathlib import Path

from clusterd.builtin_agents.postgresql.installation import LIMITS, MANAGED
from clusterd.builtin_agents.postgresql.instance import (
    PORT,
    Instance,
    in_parallel,
    replica_name,
)
from clusterd.ocf.faults import Failed

AUTO_CONF = "postgresql.auto.conf"
STANDBY_NAMES = "synchronous_standby_names"
NOBODY = '"clusterd: not promoted"'
"""A value of `synchronous_standby_names` with which no commit is acknowledged."""
TARGETS = tuple(
    f"recovery_target{each}" for each in ("", "_lsn", "_name", "_time", "_xid")
)
_ALLOW_ALTER_SYSTEM_VERSION = 17
_SYNC_SLOTS_VERSION = 17
_NO_PRIMARY = "host=/no-primary port=1"
"""A replica reports that it has read all its WAL only once it tries to connect."""


def standby_names(nodes: Iterable[str]) -> str:
    """Return the setting with which any one of the nodes acknowledges a commit."""
    names = ", ".join(sorted(map(replica_name, nodes)))
    return names and f"ANY 1 ({names})"


def replica_settings(instance: Instance, source: str) -> dict[str, str]:
    """Return the settings of a server that follows `source`, if that is a peer."""
    name = replica_name(instance.node)
    where = instance.endpoint(source) if source in instance.peers else _NO_PRIMARY
    login = instance.login(source)
    # Only where it is of use: a new value reconnects the replica, which delays commits.
    if int(instance.files.read("PG_VERSION") or 0) >= _SYNC_SLOTS_VERSION:
        login += " dbname=postgres"
    return {
        "primary_conninfo": f"{login} application_name={name} {where}",
        "primary_slot_name": name,
        STANDBY_NAMES: NOBODY,
    }


def redirected(conninfo: str, endpoint: str) -> dict[str, str]:
    """Return the setting with which a peer follows another `endpoint`."""
    return {"primary_conninfo": f"{conninfo.rpartition(' host=')[0]} {endpoint}"}


def alter_system(
    instance: Instance, values: Mapping[str, str], node: str = "", seconds: float = 0.0
) -> None:
    """Change settings of a running server, which loads them soon. Raises Failed."""
    changes = (f"ALTER SYSTEM SET {k} = {_quoted(v)};" for k, v in values.items())
    instance.sql(f"{''.join(changes)} SELECT pg_reload_conf()", node, seconds=seconds)


def write_settings(instance: Instance, values: Mapping[str, str]) -> None:
    """Change settings of the stopped server."""
    lines = instance.files.read(AUTO_CONF).splitlines()
    kept = [each for each in lines if each.partition("=")[0].strip() not in values]
    added = (f"{name} = {_quoted(value)}" for name, value in values.items())
    instance.files.write(AUTO_CONF, "\n".join((*kept, *added, "")))


def stored_standby_names(instance: Instance) -> str | None:
    """Return the value that the server gets at its next reload; None if it is unset."""
    found = re.findall(
        f"(?m)^{STANDBY_NAMES} = '(.*)'$", instance.files.read(AUTO_CONF)
    )
    return found[-1] if found else None


def server_command(
    instance: Instance, *limits: Mapping[str, int], stops_at_target: bool = False
) -> list[str]:
    """Return the command line, with at least these `limits`. Raises Failed.

    A server ignores the recovery target in its files, unless `stops_at_target`.
    """
    files, values = instance.files, own_settings(instance, *limits)
    if stops_at_target:
        values["recovery_target_action"] = "pause"
    else:
        values |= dict.fromkeys(TARGETS, "") | {"recovery_target_timeline": "latest"}
    options = (f"--{name}={value}" for name, value in values.items())
    return [f"{files.bindir}/postgres", *files.server_arguments, *options]


def own_settings(instance: Instance, *limits: Mapping[str, int]) -> dict[str, str]:
    """Return the values that override the configuration files. Raises Failed."""
    files, member = instance.files, instance.members[instance.node]
    wal_megabytes = shutil.disk_usage(files.data / "pg_wal").total >> 20
    replaced_defaults = {
        "listen_addresses": ("localhost", "*"),
        "max_slot_wal_keep_size": ("-1", f"{wal_megabytes // 10}MB"),
        "wal_retrieve_retry_interval": ("5000", "500ms"),
    }
    names = [*replaced_defaults, "port", "wal_level", "data_directory"]
    found, errors = in_parallel(files.setting, [*names, *(LIMITS if limits else ())])
    for error in errors.values():
        raise Failed(error)
    if found["wal_level"] == "minimal":
        raise Failed("replication needs `wal_level = replica` or `logical`")
    if Path(found["data_directory"]).resolve() != files.data:
        raise Failed(f"{files.config} has a `data_directory` other than {files.data}")
    # Later, the port stays the same whatever the files say.
    if not files.has(MANAGED) and (conflict := port_conflict(instance, found["port"])):
        raise Failed(conflict)
    values = {
        "port": str(member.port or PORT),
        "hot_standby": "on",
        "wal_log_hints": "on",
    }
    if int(files.read("PG_VERSION")) >= _ALLOW_ALTER_SYSTEM_VERSION:
        values["allow_alter_system"] = "on"
    # A replica's files may be a copy, with the address of the primary.
    listened = re.findall(r"[^,\s]+", found["listen_addresses"])
    if {member.address, "*", "0.0.0.0", "::"}.isdisjoint(listened):  # noqa: S104
        values["listen_addresses"] = ",".join((*listened, member.address))
    values |= {k: new for k, (old, new) in replaced_defaults.items() if found[k] == old}
    for name in LIMITS if limits else ():
        if (needed := max(each[name] for each in limits)) > int(found[name]):
            values[name] = str(needed)
    return values


def port_conflict(instance: Instance, configured: str) -> str:
    """Say if the server's files have a port, but `members` gives it the default one."""
    if instance.members[instance.node].port or configured == str(PORT):
        return ""
    return (
        f"PostgreSQL is configured for port {configured}; put that in parameter"
        f" `members`, as in {instance.node}=ADDRESS:{configured}"
    )


def _quoted(value: str) -> str:
    return "'" + value.replace("'", "''") + "'"
