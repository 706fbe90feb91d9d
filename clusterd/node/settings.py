"""Startup settings of a node: identity, timing and log compaction."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from clusterd.model.names import NodeName
from clusterd.safety.timing import Timing


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeSettings:
    """This node's identity and the cluster's timing.

    `instance` is unique to each daemon start. `seeds` maps Raft IDs to the names and
    addresses of the members to contact after joining, until the log lists them. A
    witness (`is_witness`) only votes. The log is compacted every `snapshot_every`
    applied entries, or sooner when idle. The last `tail_kept` stay, so that slightly
    lagging followers need no snapshot. `append_bytes` limits the entries in a message.
    """

    name: NodeName
    raft_id: int
    instance: str
    timing: Timing
    version: str = ""
    is_witness: bool = False
    seeds: Mapping[int, tuple[NodeName, str]] = field(default_factory=dict)
    snapshot_every: int = 1000
    tail_kept: int = 500
    append_bytes: int = 1 << 20
    cores: int = 16
    """The CPUs available to agents, for the default of `node-action-limit`."""
