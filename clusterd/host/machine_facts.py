"""What a machine says of itself, for whoever shall find a fault. Bounded, no secrets.

A program of its own, so that a daemon with real-time priority need not wait for it,
nor lend it that priority: `python -m clusterd.host.machine_facts` prints JSON.
"""

import contextlib
import json
import os
import shutil
import subprocess
import sys

from clusterd.host.masking import mask_secrets

COMMAND_TIMEOUT = 5.0
"""For each program; all of them run at once."""
MAX_OUTPUT_CHARACTERS = 1_000_000
"""Of each text: its end, where the newest stands."""
_JOURNAL = "journalctl --unit=clusterd --lines=5000 --no-pager --output=short-iso"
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
    "systemctl status clusterd --no-pager",
    _JOURNAL,
)


def machine_facts() -> dict[str, str]:
    """Return what each program that is here printed, by the name of a file."""
    started = {
        _file_name(argv): _start(argv)
        for argv in map(str.split, _PROGRAMS)
        if shutil.which(argv[0]) is not None
    }
    return {name: mask_secrets(_collect_output(each)) for name, each in started.items()}


def _file_name(argv: list[str]) -> str:
    return "-".join(each.strip("-") for each in argv[:2]) + ".txt"


def _start(argv: list[str]) -> subprocess.Popen[str]:
    return subprocess.Popen(  # noqa: S603  # Fixed words.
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
    except subprocess.TimeoutExpired:
        program.kill()
        output, _ = program.communicate()
        output += f"\n(stopped after {COMMAND_TIMEOUT:g} s)\n"
    return output[-MAX_OUTPUT_CHARACTERS:]


def main() -> None:
    """Print the facts as JSON, without the priority of whoever asks."""
    with contextlib.suppress(OSError):
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))
        os.nice(10)
    json.dump(machine_facts(), sys.stdout)


if __name__ == "__main__":
    main()
