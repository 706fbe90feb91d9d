"""Collect system diagnostics for `clusterctl report`, with secrets masked.

`python -m clusterd.host.machine_facts` prints them as JSON. It is a separate process so
that the real-time daemon neither blocks on the commands nor runs them at its priority.
"""

import contextlib
import json
import os
import shutil
import subprocess
import sys

from clusterd.host.masking import mask_secrets

COMMAND_TIMEOUT = 5.0
"""Seconds for each command; they all run in parallel."""
MAX_OUTPUT_CHARACTERS = 1_000_000
"""Longer output is cut at the start, to keep the newest lines."""
_JOURNAL = (
    "journalctl --unit=clusterd --unit=clusterd-guard --lines=5000 --no-pager"
    " --output=short-iso --identifier=systemd --identifier=clusterd"
)
"""The resources log under the same unit, and what they write is unknown."""
_UNIT = (
    "systemctl show clusterd clusterd-guard --property=Id,ActiveState,SubState,Result"
    ",UnitFileState,DropInPaths,ActiveEnterTimestamp,NRestarts,MainPID,StatusText"
    ",MemoryCurrent,TasksCurrent"
)
"""`systemctl status` would list the command lines of the resources."""
_PROGRAMS = (
    "uname -a",
    "uptime",
    "df -h",
    "free -m",
    "ip -details address",
    "ip route show table all",
    "ss -tlnp",
    "nft list ruleset",
    "timedatectl",
    _UNIT,
    _JOURNAL,
)


def machine_facts() -> dict[str, str]:
    """Return the output of each installed diagnostic command, by file name."""
    started = {
        _file_name(argv): _start(argv)
        for argv in map(str.split, _PROGRAMS)
        if shutil.which(argv[0]) is not None
    }
    return {name: mask_secrets(_collect_output(each)) for name, each in started.items()}


def _file_name(argv: list[str]) -> str:
    return "-".join(each.strip("-") for each in argv[:2]) + ".txt"


def _start(argv: list[str]) -> subprocess.Popen[str]:
    return subprocess.Popen(  # noqa: S603  # Constant arguments.
        argv,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
    )


def _collect_output(program: subprocess.Popen[str]) -> str:
    try:
        output, _ = program.communicate(timeout=COMMAND_TIMEOUT)
    except subprocess.TimeoutExpired as expired:
        program.kill()  # Without waiting: it may be blocked on a dead NFS server.
        output = (expired.output or b"").decode(errors="replace")
        output += f"\n(killed after {COMMAND_TIMEOUT:g} s)\n"
    return output[-MAX_OUTPUT_CHARACTERS:]


def main() -> None:
    """Drop to low priority and print the diagnostics as JSON."""
    with contextlib.suppress(OSError):
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))
        os.nice(10)
    json.dump(machine_facts(), sys.stdout)


if __name__ == "__main__":
    main()
