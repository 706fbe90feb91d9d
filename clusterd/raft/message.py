"""Raft message types, both between nodes and node-local."""

from dataclasses import dataclass
from enum import Enum

from clusterd.model.lineage import Takeovers
from clusterd.raft.entry import NOBODY, Entry, Snapshot

TRANSFER_CONTEXT = b"CampaignTransfer"
"""Marks the vote requests of a leadership transfer, which override the leader lease."""

APPEND_THREAD = 2**64 - 1
"""The pseudo node ID of the thread that writes the log; see `storage`."""
APPLY_THREAD = 2**64 - 2
"""The pseudo node ID of the thread that applies entries."""


class MessageKind(Enum):
    """The message types, named as in etcd-io/raft."""

    HUP = "Hup"
    BEAT = "Beat"
    PROP = "Prop"
    APP = "App"
    APP_RESP = "AppResp"
    VOTE = "Vote"
    VOTE_RESP = "VoteResp"
    SNAP = "Snap"
    HEARTBEAT = "Heartbeat"
    HEARTBEAT_RESP = "HeartbeatResp"
    UNREACHABLE = "Unreachable"
    SNAP_STATUS = "SnapStatus"
    CHECK_QUORUM = "CheckQuorum"
    TRANSFER_LEADER = "TransferLeader"
    TIMEOUT_NOW = "TimeoutNow"
    PRE_VOTE = "PreVote"
    PRE_VOTE_RESP = "PreVoteResp"
    FORGET_LEADER = "ForgetLeader"
    STORAGE_APPEND = "StorageAppend"
    STORAGE_APPEND_RESP = "StorageAppendResp"
    STORAGE_APPLY = "StorageApply"
    STORAGE_APPLY_RESP = "StorageApplyResp"

    @property
    def is_heartbeat(self) -> bool:
        """Whether it is a leader's heartbeat or the response to one."""
        return self is MessageKind.HEARTBEAT or self is MessageKind.HEARTBEAT_RESP

    @property
    def is_for_election(self) -> bool:
        """Whether the message makes its receiver vote or campaign."""
        return self in (MessageKind.PRE_VOTE, MessageKind.VOTE, MessageKind.TIMEOUT_NOW)


LOCAL_KINDS = frozenset(
    {
        MessageKind.HUP,
        MessageKind.BEAT,
        MessageKind.UNREACHABLE,
        MessageKind.SNAP_STATUS,
        MessageKind.CHECK_QUORUM,
        MessageKind.FORGET_LEADER,
        MessageKind.STORAGE_APPEND,
        MessageKind.STORAGE_APPEND_RESP,
        MessageKind.STORAGE_APPLY,
        MessageKind.STORAGE_APPLY_RESP,
    }
)
"""Node-local message kinds; they are rejected if they come from the network."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Message:
    """A Raft message; its kind determines the fields used. Term 0 means local.

    APP carries the entries after (`log_term`, `index`). A rejecting APP_RESP has the
    mismatched index in `index`, and the last position where the logs may match in
    (`log_term`, `reject_hint`). `context` marks a transfer in vote requests.
    `responses` are delivered once a storage thread has finished the work.
    """

    kind: MessageKind
    to: int = NOBODY
    sender: int = NOBODY
    term: int = 0
    log_term: int = 0
    index: int = 0
    entries: tuple[Entry, ...] = ()
    commit: int = 0
    vote: int = NOBODY
    snapshot: Snapshot | None = None
    reject: bool = False
    reject_hint: int = 0
    context: bytes = b""
    responses: tuple["Message", ...] = ()
    takeovers: Takeovers = ()
    """Those of the sender's log. The caller sets and checks them; Raft does not."""
