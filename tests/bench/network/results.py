"""Evaluate and print what the observers saw, without I/O."""

from dataclasses import dataclass
from itertools import pairwise
from statistics import median
from typing import NamedTuple


class Cell(NamedTuple):
    """What a row of the table measures."""

    fault: object
    service: str
    product: str

    def __str__(self):
        return f"{self.fault}, {self.service}, {self.product}"


@dataclass(frozen=True, kw_only=True)
class Run:
    """The result of one fault. Times are totals in seconds."""

    outage: float
    two_holders: float = 0.0
    was_vacant: bool = False
    """At some time no host had the address."""
    has_moved: bool = False
    has_restarted: bool = False
    """Another process serves at the end, on whichever host."""
    has_lost_node: bool = False
    has_recovered: bool = True
    was_coordinator: bool = False
    remarks: tuple[str, ...] = ()


_COUNTS = {
    "Address removed": lambda run: run.was_vacant,
    "Other holder": lambda run: run.has_moved,
    "Other process": lambda run: run.has_restarted,
    "Node lost": lambda run: run.has_lost_node,
}
_HEADER = (
    *("Fault", "Service", "Product", "Runs", "Outage (s)"),
    *_COUNTS,
    "Two holders (s)",
)


def pauses(times, longer_than):
    """Return the start and end of each long interval between consecutive times."""
    return [(a, b) for a, b in pairwise(times) if b - a > longer_than]


def is_quiet(interruptions, since, now, seconds):
    """Tell whether `seconds` have passed since `since` and the last interruption."""
    return now - max([since, *(end for _, end in interruptions)]) >= seconds


def describe(run):
    """Return one line about a run."""
    words = [
        f"outage {run.outage:.2f} s",
        f"two holders {run.two_holders:.2f} s",
        *(title.lower() for title, applies in _COUNTS.items() if applies(run)),
        *(["the holder coordinated"] if run.was_coordinator else []),
        *run.remarks,
    ]
    return ", ".join(words)


def table(results):
    """Return a Markdown table of the runs by cell, and then the runs' remarks."""
    rows = [_HEADER, *(_row(cell, runs) for cell, runs in results.items())]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    rows.insert(1, ["-" * each for each in widths])
    lines = [f"| {' | '.join(map(str.ljust, row, widths))} |" for row in rows]
    remarks = [
        f"- {cell}, run {number}: {remark}"
        for cell, runs in results.items()
        for number, run in enumerate(runs, start=1)
        for remark in run.remarks
    ]
    return "\n".join([*lines, *([""] if remarks else []), *remarks])


def _row(cell, runs):
    head = (*map(str, cell), str(len(runs)))
    if not runs:
        return (*head, *["-"] * (len(_HEADER) - len(head)))
    outages = [each.outage for each in runs]
    outage = f"{median(outages):.2f} [{min(outages):.2f}..{max(outages):.2f}]"
    if failed := sum(not each.has_recovered for each in runs):
        outage += f", {failed} not recovered"
    counts = (str(sum(map(applies, runs))) for applies in _COUNTS.values())
    longest = max(each.two_holders for each in runs)
    # A single sample must not be rounded to "never".
    return (*head, outage, *counts, f"{max(longest, 0.01):.2f}" if longest else "0")
