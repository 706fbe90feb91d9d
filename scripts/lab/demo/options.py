"""Command-line options of the demo."""

import argparse
from collections.abc import Sequence
from dataclasses import dataclass

from clusterd.safety.timing import PROFILES
from scripts.lab.demo.faults import BY_NAME, FAULTS, Fault


@dataclass(frozen=True, slots=True, kw_only=True)
class Options:
    """The parsed options."""

    faults: tuple[Fault, ...]
    as_json: bool
    keep: bool
    timing: str
    only_list: bool


def parse(words: Sequence[str]) -> Options:
    """Parse the arguments; an unknown fault name exits with status 64."""
    parser = argparse.ArgumentParser(
        prog="scripts/demo",
        description="Run three nodes with a load balancer and an API on this machine, "
        "inject faults, and measure the outages that a client sees.",
    )
    parser.add_argument("--json", action="store_true", help="print the results as JSON")
    parser.add_argument(
        "--keep",
        action="store_true",
        help="leave the cluster running, with its dashboard",
    )
    parser.add_argument(
        "--faults", metavar="A,B", help="faults to inject, in order, or `none`"
    )
    parser.add_argument("--list", action="store_true", help="list the faults and exit")
    parser.add_argument(
        "--timing", choices=PROFILES, default="", help="timing profile of the cluster"
    )
    found = parser.parse_args(words)
    try:
        chosen = _chosen(found.faults)
    except LookupError as fault:
        parser.exit(64, f"{fault.args[0]}\n")
    return Options(
        faults=chosen,
        as_json=found.json,
        keep=found.keep,
        timing=found.timing,
        only_list=found.list,
    )


def _chosen(names: str | None) -> tuple[Fault, ...]:
    if names is None:
        return FAULTS
    if names == "none":
        return ()
    wanted = [name.strip() for name in names.split(",")]
    unknown = [name for name in wanted if name not in BY_NAME]
    if unknown:
        known = ", ".join(BY_NAME)
        raise LookupError(f"unknown fault `{unknown[0]}`\nhint: {known}")
    return tuple(BY_NAME[name] for name in wanted)
