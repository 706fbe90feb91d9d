from clusterd.wire.v1 import raft_pb2 as _raft_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Frame(_message.Message):
    __slots__ = ("hello", "welcome", "ping", "pong", "renew", "renew_ack", "raft", "following")
    HELLO_FIELD_NUMBER: _ClassVar[int]
    WELCOME_FIELD_NUMBER: _ClassVar[int]
    PING_FIELD_NUMBER: _ClassVar[int]
    PONG_FIELD_NUMBER: _ClassVar[int]
    RENEW_FIELD_NUMBER: _ClassVar[int]
    RENEW_ACK_FIELD_NUMBER: _ClassVar[int]
    RAFT_FIELD_NUMBER: _ClassVar[int]
    FOLLOWING_FIELD_NUMBER: _ClassVar[int]
    hello: Hello
    welcome: Welcome
    ping: Ping
    pong: Pong
    renew: Renew
    renew_ack: RenewAck
    raft: RaftBatch
    following: _containers.RepeatedCompositeFieldContainer[Frame]
    def __init__(self, hello: _Optional[_Union[Hello, _Mapping]] = ..., welcome: _Optional[_Union[Welcome, _Mapping]] = ..., ping: _Optional[_Union[Ping, _Mapping]] = ..., pong: _Optional[_Union[Pong, _Mapping]] = ..., renew: _Optional[_Union[Renew, _Mapping]] = ..., renew_ack: _Optional[_Union[RenewAck, _Mapping]] = ..., raft: _Optional[_Union[RaftBatch, _Mapping]] = ..., following: _Optional[_Iterable[_Union[Frame, _Mapping]]] = ...) -> None: ...

class Hello(_message.Message):
    __slots__ = ("node", "instance", "protocol_min", "protocol_max", "lineage")
    NODE_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_MIN_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_MAX_FIELD_NUMBER: _ClassVar[int]
    LINEAGE_FIELD_NUMBER: _ClassVar[int]
    node: str
    instance: str
    protocol_min: int
    protocol_max: int
    lineage: Lineage
    def __init__(self, node: _Optional[str] = ..., instance: _Optional[str] = ..., protocol_min: _Optional[int] = ..., protocol_max: _Optional[int] = ..., lineage: _Optional[_Union[Lineage, _Mapping]] = ...) -> None: ...

class Welcome(_message.Message):
    __slots__ = ("node", "instance", "protocol", "ticket")
    NODE_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    TICKET_FIELD_NUMBER: _ClassVar[int]
    node: str
    instance: str
    protocol: int
    ticket: bytes
    def __init__(self, node: _Optional[str] = ..., instance: _Optional[str] = ..., protocol: _Optional[int] = ..., ticket: _Optional[bytes] = ...) -> None: ...

class Ping(_message.Message):
    __slots__ = ("stamp",)
    STAMP_FIELD_NUMBER: _ClassVar[int]
    stamp: float
    def __init__(self, stamp: _Optional[float] = ...) -> None: ...

class Pong(_message.Message):
    __slots__ = ("stamp",)
    STAMP_FIELD_NUMBER: _ClassVar[int]
    stamp: float
    def __init__(self, stamp: _Optional[float] = ...) -> None: ...

class Renew(_message.Message):
    __slots__ = ("sender", "session", "sequence", "sent_at", "boot", "instance", "heard", "refusals", "released", "version", "has_filter", "forfeited", "watchdog", "saved", "raft_id", "covers_remotes", "stalled", "has_stale_view", "overdue", "watchdog_caveat", "lineage", "write_time", "idle_voters", "idle_peers", "tiebreaker", "evicted", "has_stopped_unleased", "is_exiting")
    class HeardEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: float
        def __init__(self, key: _Optional[str] = ..., value: _Optional[float] = ...) -> None: ...
    SENDER_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    SENT_AT_FIELD_NUMBER: _ClassVar[int]
    BOOT_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_FIELD_NUMBER: _ClassVar[int]
    HEARD_FIELD_NUMBER: _ClassVar[int]
    REFUSALS_FIELD_NUMBER: _ClassVar[int]
    RELEASED_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    HAS_FILTER_FIELD_NUMBER: _ClassVar[int]
    FORFEITED_FIELD_NUMBER: _ClassVar[int]
    WATCHDOG_FIELD_NUMBER: _ClassVar[int]
    SAVED_FIELD_NUMBER: _ClassVar[int]
    RAFT_ID_FIELD_NUMBER: _ClassVar[int]
    COVERS_REMOTES_FIELD_NUMBER: _ClassVar[int]
    STALLED_FIELD_NUMBER: _ClassVar[int]
    HAS_STALE_VIEW_FIELD_NUMBER: _ClassVar[int]
    OVERDUE_FIELD_NUMBER: _ClassVar[int]
    WATCHDOG_CAVEAT_FIELD_NUMBER: _ClassVar[int]
    LINEAGE_FIELD_NUMBER: _ClassVar[int]
    WRITE_TIME_FIELD_NUMBER: _ClassVar[int]
    IDLE_VOTERS_FIELD_NUMBER: _ClassVar[int]
    IDLE_PEERS_FIELD_NUMBER: _ClassVar[int]
    TIEBREAKER_FIELD_NUMBER: _ClassVar[int]
    EVICTED_FIELD_NUMBER: _ClassVar[int]
    HAS_STOPPED_UNLEASED_FIELD_NUMBER: _ClassVar[int]
    IS_EXITING_FIELD_NUMBER: _ClassVar[int]
    sender: str
    session: int
    sequence: int
    sent_at: float
    boot: str
    instance: str
    heard: _containers.ScalarMap[str, float]
    refusals: _containers.RepeatedCompositeFieldContainer[Refusal]
    released: int
    version: str
    has_filter: bool
    forfeited: int
    watchdog: float
    saved: Saved
    raft_id: int
    covers_remotes: bool
    stalled: _containers.RepeatedScalarFieldContainer[str]
    has_stale_view: bool
    overdue: _containers.RepeatedScalarFieldContainer[str]
    watchdog_caveat: str
    lineage: Lineage
    write_time: float
    idle_voters: _containers.RepeatedScalarFieldContainer[int]
    idle_peers: _containers.RepeatedScalarFieldContainer[str]
    tiebreaker: TiebreakerReport
    evicted: _containers.RepeatedScalarFieldContainer[str]
    has_stopped_unleased: bool
    is_exiting: bool
    def __init__(self, sender: _Optional[str] = ..., session: _Optional[int] = ..., sequence: _Optional[int] = ..., sent_at: _Optional[float] = ..., boot: _Optional[str] = ..., instance: _Optional[str] = ..., heard: _Optional[_Mapping[str, float]] = ..., refusals: _Optional[_Iterable[_Union[Refusal, _Mapping]]] = ..., released: _Optional[int] = ..., version: _Optional[str] = ..., has_filter: _Optional[bool] = ..., forfeited: _Optional[int] = ..., watchdog: _Optional[float] = ..., saved: _Optional[_Union[Saved, _Mapping]] = ..., raft_id: _Optional[int] = ..., covers_remotes: _Optional[bool] = ..., stalled: _Optional[_Iterable[str]] = ..., has_stale_view: _Optional[bool] = ..., overdue: _Optional[_Iterable[str]] = ..., watchdog_caveat: _Optional[str] = ..., lineage: _Optional[_Union[Lineage, _Mapping]] = ..., write_time: _Optional[float] = ..., idle_voters: _Optional[_Iterable[int]] = ..., idle_peers: _Optional[_Iterable[str]] = ..., tiebreaker: _Optional[_Union[TiebreakerReport, _Mapping]] = ..., evicted: _Optional[_Iterable[str]] = ..., has_stopped_unleased: _Optional[bool] = ..., is_exiting: _Optional[bool] = ...) -> None: ...

class TiebreakerReport(_message.Message):
    __slots__ = ("token", "has_won_test", "is_used_up", "fault")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    HAS_WON_TEST_FIELD_NUMBER: _ClassVar[int]
    IS_USED_UP_FIELD_NUMBER: _ClassVar[int]
    FAULT_FIELD_NUMBER: _ClassVar[int]
    token: str
    has_won_test: bool
    is_used_up: bool
    fault: str
    def __init__(self, token: _Optional[str] = ..., has_won_test: _Optional[bool] = ..., is_used_up: _Optional[bool] = ..., fault: _Optional[str] = ...) -> None: ...

class Lineage(_message.Message):
    __slots__ = ("takeovers", "leader_term", "is_waiting", "served_wall")
    TAKEOVERS_FIELD_NUMBER: _ClassVar[int]
    LEADER_TERM_FIELD_NUMBER: _ClassVar[int]
    IS_WAITING_FIELD_NUMBER: _ClassVar[int]
    SERVED_WALL_FIELD_NUMBER: _ClassVar[int]
    takeovers: _containers.RepeatedCompositeFieldContainer[_raft_pb2.Takeover]
    leader_term: int
    is_waiting: bool
    served_wall: float
    def __init__(self, takeovers: _Optional[_Iterable[_Union[_raft_pb2.Takeover, _Mapping]]] = ..., leader_term: _Optional[int] = ..., is_waiting: _Optional[bool] = ..., served_wall: _Optional[float] = ...) -> None: ...

class Saved(_message.Message):
    __slots__ = ("raft_id", "term", "vote", "last_term", "last_index")
    RAFT_ID_FIELD_NUMBER: _ClassVar[int]
    TERM_FIELD_NUMBER: _ClassVar[int]
    VOTE_FIELD_NUMBER: _ClassVar[int]
    LAST_TERM_FIELD_NUMBER: _ClassVar[int]
    LAST_INDEX_FIELD_NUMBER: _ClassVar[int]
    raft_id: int
    term: int
    vote: int
    last_term: int
    last_index: int
    def __init__(self, raft_id: _Optional[int] = ..., term: _Optional[int] = ..., vote: _Optional[int] = ..., last_term: _Optional[int] = ..., last_index: _Optional[int] = ...) -> None: ...

class Refusal(_message.Message):
    __slots__ = ("node", "session", "ack_age", "index")
    NODE_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    ACK_AGE_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    node: str
    session: int
    ack_age: float
    index: int
    def __init__(self, node: _Optional[str] = ..., session: _Optional[int] = ..., ack_age: _Optional[float] = ..., index: _Optional[int] = ...) -> None: ...

class RenewAck(_message.Message):
    __slots__ = ("sender", "session", "sequence", "sent_at", "granted", "remembered", "raft_id", "has_diverged", "voters", "leader", "applied", "view")
    SENDER_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    SENT_AT_FIELD_NUMBER: _ClassVar[int]
    GRANTED_FIELD_NUMBER: _ClassVar[int]
    REMEMBERED_FIELD_NUMBER: _ClassVar[int]
    RAFT_ID_FIELD_NUMBER: _ClassVar[int]
    HAS_DIVERGED_FIELD_NUMBER: _ClassVar[int]
    VOTERS_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    VIEW_FIELD_NUMBER: _ClassVar[int]
    sender: str
    session: int
    sequence: int
    sent_at: float
    granted: bool
    remembered: Saved
    raft_id: int
    has_diverged: bool
    voters: _containers.RepeatedCompositeFieldContainer[VoterSet]
    leader: str
    applied: int
    view: int
    def __init__(self, sender: _Optional[str] = ..., session: _Optional[int] = ..., sequence: _Optional[int] = ..., sent_at: _Optional[float] = ..., granted: _Optional[bool] = ..., remembered: _Optional[_Union[Saved, _Mapping]] = ..., raft_id: _Optional[int] = ..., has_diverged: _Optional[bool] = ..., voters: _Optional[_Iterable[_Union[VoterSet, _Mapping]]] = ..., leader: _Optional[str] = ..., applied: _Optional[int] = ..., view: _Optional[int] = ...) -> None: ...

class VoterSet(_message.Message):
    __slots__ = ("raft_ids",)
    RAFT_IDS_FIELD_NUMBER: _ClassVar[int]
    raft_ids: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, raft_ids: _Optional[_Iterable[int]] = ...) -> None: ...

class RaftBatch(_message.Message):
    __slots__ = ("messages",)
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    messages: _containers.RepeatedCompositeFieldContainer[_raft_pb2.RaftMessage]
    def __init__(self, messages: _Optional[_Iterable[_Union[_raft_pb2.RaftMessage, _Mapping]]] = ...) -> None: ...

class Chunk(_message.Message):
    __slots__ = ("data", "total")
    DATA_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    total: int
    def __init__(self, data: _Optional[bytes] = ..., total: _Optional[int] = ...) -> None: ...

class Receipt(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Question(_message.Message):
    __slots__ = ("body",)
    BODY_FIELD_NUMBER: _ClassVar[int]
    body: bytes
    def __init__(self, body: _Optional[bytes] = ...) -> None: ...

class Answer(_message.Message):
    __slots__ = ("body",)
    BODY_FIELD_NUMBER: _ClassVar[int]
    body: bytes
    def __init__(self, body: _Optional[bytes] = ...) -> None: ...
