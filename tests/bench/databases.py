"""Measure outage, lost writes and manual steps of databases with their real agents."""

import argparse
import shutil
import sys
import tempfile
from pathlib import Path

from scripts.lab.host import LabError
from tests.lab.databases.faults import (
    FAULTS,
    GALERA_FAULTS,
    POSTGRESQL_FAULTS,
    SICK_PRIMARY_FAULTS,
)
from tests.lab.databases.howto_kinds import GALERA, HEARTBEAT_REDIS, REDIS
from tests.lab.databases.kinds import KINDS
from tests.lab.databases.managers import MANAGERS
from tests.lab.databases.site import running_site

ALL_KINDS = KINDS | {
    "galera": GALERA,
    "redis": REDIS,
    "heartbeat-redis": HEARTBEAT_REDIS,
}
ALL_FAULTS = FAULTS | GALERA_FAULTS | POSTGRESQL_FAULTS | SICK_PRIMARY_FAULTS
OWN_FAULTS = {
    "galera": GALERA_FAULTS,
    "postgresql": POSTGRESQL_FAULTS,
    "pgsqlms": POSTGRESQL_FAULTS,
}


def main(arguments: list[str]) -> None:
    """Run each selected fault on each selected database and manager."""
    parser = argparse.ArgumentParser("scripts/bench databases", description=__doc__)
    parser.add_argument("-n", type=int, default=3, help="runs of each fault")
    parser.add_argument("--only", nargs="+", choices=ALL_KINDS, default=list(ALL_KINDS))
    parser.add_argument(
        "--faults", nargs="+", choices=ALL_FAULTS, default=list(ALL_FAULTS)
    )
    parser.add_argument("--managers", nargs="+", choices=MANAGERS, default=["clusterd"])
    parser.add_argument(
        "--package",
        type=Path,
        help="Debian package to install instead of this checkout",
    )
    options = parser.parse_args(arguments)
    for kind in options.only:
        for manager in options.managers:
            known = FAULTS | OWN_FAULTS.get(kind, {})
            if (kind, manager) == ("postgresql", "clusterd"):
                known |= SICK_PRIMARY_FAULTS
            # Patroni is compared with the built-in agent, which Pacemaker cannot run.
            if manager == ("pacemaker" if kind == "postgresql" else "patroni"):
                continue
            if kind in ("galera", "redis") and manager != "clusterd":
                continue  # It needs a declared load balancer, or the record.
            faults = (each for each in options.faults if each in known)
            left = [each for each in faults for _ in range(options.n)]
            while left:
                _run(kind, manager, left, options.package)


def _run(kind: str, manager: str, left: list[str], package: Path | None) -> None:
    """Take faults from `left` until one leaves the cluster unusable."""
    directory = Path(tempfile.mkdtemp(prefix="clusterd-databases-"))
    label = f"{kind:14} {manager:10}"
    with running_site(
        directory, ALL_KINDS[kind], MANAGERS[manager](), package, can_hang=True
    ) as site:
        while left:
            fault = left.pop(0)
            try:
                noticed = ALL_FAULTS[fault](site)
                site.repair()
                outage, lost, manual = site.result()
            except (LabError, AssertionError) as error:
                notes = "\n".join(getattr(error, "__notes__", ()))
                _print(
                    f"{label} {fault:18} FAILED: {error}; logs: {directory}\n{notes}"
                )
                return
            figures = f"outage {outage:5.1f} s  lost {lost:4}  manual {manual}"
            if noticed is not None:
                figures += f"  reported after {noticed:4.1f} s"
            _print(f"{label} {fault:18} {figures}")
    shutil.rmtree(directory)


def _print(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()
