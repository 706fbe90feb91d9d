"""Choose the first primary, and the synchronous replicas. No I/O."""

from collections.abc import Collection, Mapping
from typing import NamedTuple, Self

from clusterd.ocf.replication import Nodes, Record


class Report(NamedTuple):
    """What a member publishes while the cluster has no record of a primary."""

    system: int = 0
    """0 if it has no database."""
    timeline: int = 0
    lsn: int = 0
    is_standby: bool = False
    is_managed: bool = False
    is_used: bool = False
    has_target: bool = False
    """It is a backup that is yet to be recovered to a point in time."""

    @classmethod
    def parse(cls, text: str) -> Self:
        """Read what `str` returns."""
        system, timeline, lsn, *flags = map(int, text.split())
        return cls(system, timeline, lsn, *map(bool, flags))

    def __str__(self) -> str:
        return " ".join(str(int(each)) for each in self)


def first_primary(
    source: str, members: Collection[str], reports: Mapping[str, Report]
) -> tuple[str, str]:
    """Return the node with the newest copy of the source's database, or why none is.

    In a new site that is the source. But a site that has run before may have failed
    over since the parameter was set, so every member must report.
    """
    if source not in members:
        return "", "set parameter `source` to the member that has the database"
    if silent := [each for each in members if each not in reports]:
        return "", f"waiting for a report of the data on {', '.join(silent)}"
    if not (system := reports[source].system):
        return "", f"the source, {source}, has no database"
    copies = [each for each in members if reports[each].system == system]
    for node in members:
        is_replicated = reports[source].is_standby or reports[source].is_managed
        if reports[node].is_used and not (reports[source].is_used or is_replicated):
            return "", (
                f"the database of the source, {source}, is empty, but that on {node} is"
                " not; correct parameter `source`, or move that data away"
            )
        if node not in copies and (
            reports[node].is_standby or reports[node].is_managed
        ):
            return "", (
                f"{node} has a replicated database other than that of the source,"
                f" {source}; correct parameter `source`, or move that data away"
            )
    if restored := [each for each in copies if reports[each].has_target]:
        why = f"{restored[0]} was restored to a point in time; make it the `source`"
        return (source, "") if source in restored else ("", why)

    def rank(node: str) -> tuple[int, ...]:
        report = reports[node]
        if report.is_standby:
            return report.timeline, 1, report.lsn, node == source
        # Any other primary may be an unused clone of the same disk image.
        weight = 3 if report.is_managed else 2 if node == source else 0
        return report.timeline, weight, 0, node == source

    return max(copies, key=rank), ""


def wanted_replicas(
    record: Record,
    *,
    peers: Nodes,
    streaming: Nodes,
    lagging: Nodes,
    may_write_alone: bool,
) -> Nodes:
    """Return the replicas of which one is to acknowledge each commit.

    A failover needs all of them, so absent and lagging ones are left out if possible.
    """
    prompt = (streaming & record.available) - lagging
    if prompt or may_write_alone:
        return prompt
    return streaming or record.synchronous & peers or peers
