"""Results of a storm round: false evictions, false fencing and outages."""

from collections.abc import Sequence
from dataclasses import dataclass
from statistics import median

from clusterd.state.documents import HistoryDocument
from scripts.lab.storm.schedule import Injection


@dataclass(frozen=True, slots=True, kw_only=True)
class Round:
    """The result of one round, with times in seconds."""

    number: int
    injections: tuple[Injection, ...]
    outage_s: float
    healed_s: float
    violations: tuple[str, ...]


def wrongly_lost(
    history: Sequence[HistoryDocument], injections: Sequence[Injection], nodes: int
) -> list[str]:
    """Return the nodes that were declared lost although they were reachable.

    If the faults broke quorum, all nodes lose their leases, so none is reported.
    """
    silenced = {each.node for each in injections if each.fault.silences}
    if 2 * (nodes - len(silenced)) <= nodes:
        return []
    lost = {each["node"] for each in history if each["kind"] == "node-lost"}
    return sorted(lost - silenced)


def wrongly_fenced(fenced: Sequence[str], injections: Sequence[Injection]) -> list[str]:
    """Return the nodes that were fenced although they were reachable.

    This also applies without quorum: a node that reports its lost lease is not fenced.
    """
    return sorted(
        set(fenced) - {each.node for each in injections if each.fault.silences}
    )


def outages(rounds: Sequence[Round]) -> list[tuple[str, int, float, float]]:
    """Return (fault, rounds, median, worst) per single fault, then for all rounds."""
    alone: dict[str, list[float]] = {}
    for each in rounds:
        if len(each.injections) == 1:
            alone.setdefault(each.injections[0].fault.name, []).append(each.outage_s)
    rows = [
        (name, len(found), median(found), max(found))
        for name, found in sorted(alone.items())
    ]
    whole = [each.outage_s for each in rounds]
    return [*rows, ("all rounds", len(whole), median(whole), max(whole))]
