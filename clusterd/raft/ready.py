"""`Ready`: the writes, messages and entries that Raft passes to the application."""

from dataclasses import dataclass

from clusterd.raft.entry import NOBODY, Entry, HardState, Snapshot
from clusterd.raft.message import Message
from clusterd.raft.replica import Role


@dataclass(frozen=True, slots=True, kw_only=True)
class SoftState:
    """The known leader and this node's role; never persisted."""

    leader: int = NOBODY
    role: Role = Role.FOLLOWER


@dataclass(frozen=True, slots=True, kw_only=True)
class Ready:
    """The work that the application must do before it calls `advance`.

    In this order: save `snapshot`, `entries` and `hard_state` in one transaction; send
    `messages`; restore the application from `snapshot`; apply `committed_entries`,
    passing each configuration change to `apply_change`.

    With `async_storage_writes` there is no `advance`, and `messages` also contains the
    work for the two storage threads.
    """

    soft_state: SoftState | None = None
    """None if unchanged."""
    hard_state: HardState | None = None
    """To be saved; None if unchanged."""
    entries: tuple[Entry, ...] = ()
    """To be saved, overwriting the log from the first one's index on."""
    snapshot: Snapshot | None = None
    """To be saved in place of the whole log, then given to the application."""
    committed_entries: tuple[Entry, ...] = ()
    """To be applied. They may overlap `entries`, so save first."""
    messages: tuple[Message, ...] = ()
    """To be sent once `entries`, `hard_state` and `snapshot` are durable.

    A leader may send APP, HEARTBEAT and SNAP at once, so that followers write in
    parallel.
    """
    must_sync: bool = False
    """Whether `entries` and `hard_state` need an fsync before sending.

    A commit index alone does not; a snapshot always does.
    """

    wants_snapshot: bool = False
    """A new member needs a newer snapshot: call `compact` after `advance`.

    The leader retries sending on each response from that member.
    """

    def __bool__(self) -> bool:
        """Whether there is anything to do."""
        return self != Ready()
