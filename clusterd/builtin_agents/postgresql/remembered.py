"""Keep a node's data directory, configuration file and programs from start to start."""

from contextlib import nullcontext, suppress
from os.path import realpath
from pathlib import Path

from clusterd.builtin_agents.postgresql.installation import (
    Installation,
    configured_directory,
    find_installation,
    system_of,
    written_directory,
)
from clusterd.builtin_agents.postgresql.wal import Lineage
from clusterd.ocf.call import Call
from clusterd.ocf.faults import BadArguments, Failed, NotInstalled
from clusterd.ocf.memory import Memory
from clusterd.ocf.replication import read_record


def keep_installation(call: Call, files: Installation, datadir: str) -> None:
    """Have the cluster remember the paths; `datadir` is that parameter, if set."""
    is_in_use = datadir and realpath(datadir) == files.datadir
    values = {
        "datadir": datadir if is_in_use else written_directory(files),
        "config": files.config,
        "bindir": files.bindir,
        "log_file": files.log,
    }
    for parameter, value in values.items():
        if value:
            Memory(call).keep_setting(parameter, value)


def choose_installation(
    call: Call, datadir: str, config: str, bindir: str, user: str
) -> Installation:
    """Complete the empty parameters with the values that this node last ran with.

    They are detected only at first, or if a parameter selects other data. Raises Failed
    if the cluster does not answer, NotInstalled or BadArguments.
    """
    if datadir and config and bindir:
        return find_installation(datadir, config, bindir, user)
    memory, last, system = Memory(call), "", 0
    # A configuration is validated before the cluster knows its resources.
    with suppress(Failed) if call.action == "validate-all" else nullcontext():
        last = memory.setting("datadir")
    if not (last or datadir or config):
        with nullcontext() if call.action == "start" else suppress(Failed):
            system = _recorded_system()
    if not last or (datadir and realpath(datadir) != realpath(last)):
        return find_installation(datadir, config, bindir, user, system=system)
    last_config = memory.setting("config")
    config, programs = config or last_config, bindir or memory.setting("bindir")
    named = "" if datadir else configured_directory(Path(config), programs, user)
    if named and named != realpath(last):
        if config == last_config and not _has_moved(last, named):
            raise BadArguments(
                f"this node's data was in {last}, but {config} now names {named};"
                " correct that file, or set parameter `datadir`"
            )
        return find_installation(named, config, bindir, user)
    try:
        return find_installation(last, config, programs, user)
    except NotInstalled as error:
        advice = "" if bindir else "; install it again, or set parameter `bindir`"
        raise NotInstalled(f"{error}{advice}") from None


def _has_moved(old: str, new: str) -> bool:
    """Tell whether the cluster's database has left `old`, and is in `new`."""
    return not system_of(old) and system_of(new) == _recorded_system() != 0


def _recorded_system() -> int:
    return Lineage.parse(read_record().data).system
