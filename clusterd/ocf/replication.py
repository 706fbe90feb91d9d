"""Keep a database's synchronous replicas and the cluster's record of them consistent.

The record is in clusterd's log, so it survives a power failure of all nodes. The
cluster promotes only an instance that the record allows.
"""

from dataclasses import dataclass, replace
from enum import Enum, auto

from clusterd.ocf.cluster_tool import run_tool
from clusterd.ocf.faults import Failed

Nodes = frozenset[str]


@dataclass(frozen=True, slots=True, kw_only=True)
class Record:
    """Where the acknowledged commits are. Revision 0 means that nothing is recorded.

    Each is on `primary`, and on at least `copies` of `synchronous` unless that is
    empty.
    """

    revision: int = 0
    primary: str = ""
    synchronous: Nodes = frozenset()
    copies: int = 1
    connected: Nodes = frozenset()
    """The replicas that can acknowledge a commit now."""
    required: int = 1
    """Commits wait while fewer replicas than this are connected."""
    data: str = ""
    """One line for the agent's own use."""
    available: Nodes = frozenset()
    """Not stored: the online nodes that are neither banned nor in standby."""
    forced: Nodes = frozenset()
    """Not stored: the node that an operator has chosen, even if it lacks commits."""
    outdated: Nodes = frozenset()
    """The servers of which the record is no longer true; see `mark_outdated`."""
    is_moving: bool = False
    """Not stored: an operator's `move` of the promoted role is in progress."""

    def is_covered_by(self, servers: Nodes) -> bool:
        """Tell whether the most advanced of these servers has every commit."""
        servers -= self.outdated
        absent = len(self.synchronous - servers)
        return self.primary in servers or (
            bool(self.synchronous) and absent < self.copies
        )


class Step(Enum):
    """One step in a change of the synchronous replicas. None follows a failed one."""

    RECORD = auto()
    """Store the nodes as `synchronous`, with one copy."""
    CONFIGURE = auto()
    """Make commits wait for any one of the nodes; without nodes, for none."""
    VERIFY = auto()
    """Check that this is in force, and then that one of them has all commits so far."""


def steps_to(
    wanted: Nodes, *, recorded: Nodes, is_configured: bool
) -> list[tuple[Step, Nodes]]:
    """Return the steps after each of which the record is still true.

    `is_configured`: the database already has the `wanted` replicas. Otherwise the first
    step stores even an unchanged record. Its new revision makes the cluster refuse an
    earlier request that has timed out but may still arrive.
    """
    interim = recorded | wanted if recorded and wanted else frozenset()
    steps = []
    if interim != recorded or not is_configured:
        steps += [(Step.RECORD, interim), (Step.CONFIGURE, wanted)]
    if interim != wanted:
        steps += [(Step.VERIFY, wanted), (Step.RECORD, wanted)]
    return steps


def read_record() -> Record:
    """Return this node's copy of the record, which may be outdated. Raises Failed."""
    lines = (each.partition("=") for each in _run("read").splitlines())
    values = {key: value for key, _, value in lines}
    return Record(
        revision=int(values["revision"]),
        primary=values["primary"],
        synchronous=frozenset(values["synchronous"].split()),
        copies=int(values["copies"]),
        connected=frozenset(values["connected"].split()),
        required=int(values["required"]),
        data=values["data"],
        available=frozenset(values["available"].split()),
        forced=frozenset(values["forced"].split()),
        outdated=frozenset(values.get("outdated", "").split()),
        # COMPAT(0.6.0): its daemon does not say.
        is_moving=values.get("moves") != "0",
    )


def store_record(record: Record) -> Record:
    """Commit a changed copy of the current revision, and return the new revision.

    Only the primary may do this, or an instance during its promotion. Raises Failed, in
    which case the record may still be stored later.
    """
    _run(
        "change",
        f"revision={record.revision}",
        f"primary={record.primary}",
        f"synchronous={' '.join(record.synchronous)}",
        f"copies={record.copies}",
        f"connected={' '.join(record.connected)}",
        f"required={record.required}",
        f"data={record.data}",
        *([f"outdated={' '.join(record.outdated)}"] if record.outdated else []),
    )
    return replace(record, revision=record.revision + 1)


def mark_outdated(record: Record, nodes: Nodes) -> Record:
    """Record that only an operator may promote these servers. Raises Failed.

    Any instance may do this, as when its data was restored from a backup. The primary
    empties `outdated` again, and then no longer lists them as `synchronous`.
    """
    if nodes <= record.outdated:
        return record
    return store_record(replace(record, outdated=record.outdated | nodes))


def _run(verb: str, *words: str) -> str:
    code, output = run_tool("clusterd_replication", *words)
    if code:
        cause = output.partition(": ")[2].strip()
        raise Failed(f"cannot {verb} the replication record: {cause}")
    return output
