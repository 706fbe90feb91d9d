"""Combine administrative commands with faults on a cluster of the Debian package."""

import argparse
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Collection
from pathlib import Path

from clusterd.safety.timing import PROFILES
from scripts.lab.cluster import ROOT
from scripts.lab.rack import cgroup2_root
from scripts.lab.storm.campaign import Campaign, Options, default_faults
from scripts.lab.storm.commands import COMMANDS, default_commands
from scripts.lab.storm.schedule import ROLES, Placement
from scripts.lab.storm.workload import PAIR, PAIR_KINDS, VOTERS


def main() -> int:
    """Run the rounds; return 0 only if all of them pass."""
    parser = _parser()
    given = parser.parse_args()
    if given.package and not given.package.is_file():
        parser.error(f"--package: {given.package} is not a file")
    if extra := {*(given.commands or ())} - {*default_commands(given.postgresql)}:
        parser.error(f"--commands: {', '.join(sorted(extra))} needs --postgresql")
    faults = default_faults(has_postgres=given.postgresql, kind=given.pair)
    if extra := {*(given.faults or ())} - {*faults}:
        listed = ", ".join(sorted(extra))
        parser.error(f"--faults: {listed} needs --postgresql or another --pair")
    if given.pair and (given.fencing or given.siege):
        parser.error("--pair excludes --fencing and --siege")
    if given.postgresql and given.pair not in ("", "witness"):
        parser.error("--postgresql needs three nodes, or --pair witness")
    first = _placement("n1,n2,n1,n2" if given.pair else "n1,n2,n3,n2")
    placement = given.placement or first
    if given.pair and not {*placement.values()} <= {*PAIR}:
        parser.error(f"--placement: a pair has only {' and '.join(PAIR)}")
    if os.geteuid() != 0 or cgroup2_root() is None:
        sys.exit("the storm boots hosts with systemd, which needs root and cgroup v2")
    if not all(map(shutil.which, ("systemctl", "dbus-daemon"))):
        sys.exit("the storm needs systemd and dbus\nhint: scripts/prepare all")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    rounds = range(1, 2 if given.siege else given.rounds + 1)
    with tempfile.TemporaryDirectory(prefix="clusterd-deb-") as scratch:
        options = Options(
            package=(given.package or _build_package(scratch)).resolve(),
            is_package_kept=given.package is not None,
            seed=given.seed,
            rounds=given.round or rounds,
            commands=given.commands or default_commands(given.postgresql),
            faults=given.faults or faults,
            placement=placement,
            siege=given.siege,
            timing=given.timing,
            has_fencing=given.fencing,
            has_postgres=given.postgresql,
            pair=given.pair,
            keeps_going=given.keep_going,
            timeout=given.timeout,
            logs=given.logs,
        )
        return Campaign(options).run()


def _build_package(directory: str) -> Path:
    sys.stdout.write("building the package\n")
    command = [str(ROOT / "scripts/deb"), "--output", directory]
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode:
        sys.exit(done.returncode)
    return Path(done.stdout.strip())


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="scripts/storm", description=__doc__)
    add = parser.add_argument
    faults = dict.fromkeys(
        default_faults(has_postgres=True, kind="")
        + default_faults(has_postgres=False, kind="storage")
    )
    add("--rounds", type=_positive, default=10, help="number of rounds (default: 10)")
    add("--seed", type=int, default=1, help="seed of the schedule (default: 1)")
    add(
        "--round",
        type=_positive,
        action="append",
        metavar="N",
        help="run only round N of the seed; repeatable",
    )
    add(
        "--package",
        type=Path,
        metavar="FILE",
        help="Debian package to install (default: build one from this checkout)",
    )
    add(
        "--keep-going",
        action="store_true",
        help="after a failed round, continue on a new cluster",
    )
    add(
        "--commands",
        type=_names_from(COMMANDS),
        metavar="A,B",
        help=f"commands to choose from: {', '.join(COMMANDS)}",
    )
    add(
        "--faults",
        "--blows",
        type=_names_from(faults),
        metavar="A,B",
        help=f"faults to choose from: {', '.join(faults)}",
    )
    add(
        "--placement",
        type=_placement,
        metavar="NODES",
        help=f"first nodes of {', '.join(ROLES)} (default: n1,n2,n3,n2;"
        " in a pair n1,n2,n1,n2)",
    )
    add(
        "--siege",
        type=_positive,
        metavar="SECONDS",
        help="instead of random rounds, starve all nodes of CPU for this long",
    )
    add("--timing", choices=PROFILES, default="", help="timing profile of the cluster")
    add("--fencing", action="store_true", help="configure a fence device")
    add("--postgresql", action="store_true", help="also run a replicated PostgreSQL")
    add(
        "--pair",
        choices=PAIR_KINDS,
        default="",
        help="run on two nodes: with the defaults, a fence device, a tie-breaker on a"
        " share, `on-doubt: start`, or a witness",
    )
    add(
        "--timeout",
        type=_positive,
        default=90,
        metavar="SECONDS",
        help="time that the cluster gets for each recovery (default: 90)",
    )
    add(
        "--logs",
        type=Path,
        default=Path(tempfile.gettempdir()),
        metavar="DIR",
        help="directory for the logs of failed rounds (default: %(default)s)",
    )
    return parser


def _positive(text: str) -> int:
    if not text.isdigit() or not int(text):
        raise argparse.ArgumentTypeError(f"{text} is not a positive integer")
    return int(text)


def _names_from(known: Collection[str]) -> Callable[[str], tuple[str, ...]]:
    def parse(text: str) -> tuple[str, ...]:
        if unknown := [each for each in text.split(",") if each not in known]:
            raise argparse.ArgumentTypeError(f"unknown name: {', '.join(unknown)}")
        return tuple(text.split(","))

    return parse


def _placement(text: str) -> Placement:
    nodes = _names_from(VOTERS)(text)
    if len(nodes) != len(ROLES):
        raise argparse.ArgumentTypeError(f"give one voter each for {', '.join(ROLES)}")
    return dict(zip(ROLES, nodes, strict=True))


if __name__ == "__main__":
    sys.exit(main())
