"""Each possible change of the replicated state as one frozen type.

All times named `wall` are the proposer's wall clock in seconds since 1970, for
people and for expiry; nothing about safety depends on them.
"""

from dataclasses import dataclass
from typing import TypeAlias

from clusterd.model.attribute import AttributeChange
from clusterd.model.configuration import Configuration
from clusterd.model.fencing import FenceAction, FencingState
from clusterd.model.membership import Proof
from clusterd.model.names import InstanceName, NodeName, ResourceName
from clusterd.model.resource import Release as ReleaseClass
from clusterd.model.result import OperationResult
from clusterd.model.status import Hold, HoldKind, Move, Operation
from clusterd.model.user import User


@dataclass(frozen=True, slots=True, kw_only=True)
class Found:
    """The first command of a cluster: its name and its first member."""

    cluster: str
    node: NodeName
    address: str
    raft_id: int
    wall: float
    format: int = 0
    """See `Replicated`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Finalize:
    """All members run `version`, and nobody goes back: the log may use `format`."""

    format: int
    version: str
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Configure:
    """Replace the configuration if it still has the version it was based on.

    `text` is the YAML as the author wrote it. `base` None: whatever is there.
    """

    text: str
    configuration: Configuration
    base: int | None = None
    author: str = ""
    message: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class SetHold:
    """Put a hold in force; the same kind, node and resource replaces."""

    hold: Hold


@dataclass(frozen=True, slots=True, kw_only=True)
class ClearHold:
    """End holds: those whose kind (None: all kinds), node and resource match."""

    kind: HoldKind | None = None
    node: NodeName | None = None
    resource: ResourceName | None = None
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class StartMove:
    """Begin a move; it ends when the resource has arrived or failed to."""

    move: Move


@dataclass(frozen=True, slots=True, kw_only=True)
class EndMove:
    """Give up a move that can no longer arrive."""

    resource: ResourceName
    cause: str
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Restart:
    """Stop and start a resource again where it runs; None: on every node.

    `is_reload`: instead let its agent take everything over while it runs.
    """

    resource: ResourceName
    node: NodeName | None = None
    is_reload: bool = False
    author: str = ""
    message: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class CleanUp:
    """Forget failures (and what is known of stopped resources): probe again.

    None means "all".
    """

    resource: ResourceName | None = None
    node: NodeName | None = None
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Intend:
    """Tell nodes what to do. Committed before anybody does it.

    `planned_at`: the index of the state the plan was made from. Operations that
    would break at-most-one by what has been committed since are dropped when
    this is applied (`state.intent`). `summary`: the plan in words, once per
    transition.
    """

    operations: tuple[Operation, ...] = ()
    cancels: tuple[Operation, ...] = ()
    planned_at: int = 0
    transition: str = ""
    summary: tuple[str, ...] = ()
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Record:
    """What nodes answered."""

    results: tuple[OperationResult, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Forget:
    """A fail count has expired."""

    node: NodeName
    instance: InstanceName
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class SetAttributes:
    """Attributes of nodes or of the cluster change, all at once.

    `dampen` (seconds) is for the node that is asked, before this is in the log: it
    waits until the values have been at rest for so long, and answers at once.
    None: as long as it was told last. `agent`: the resource whose agent asks;
    empty: a person does.
    """

    changes: tuple[AttributeChange, ...]
    dampen: float | None = None
    agent: str = ""
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class IssueToken:
    """Allow one machine to join: SHA-256 of the secret, and until when."""

    digest: str
    expires_wall: float
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class SetUser:
    """A user may come in from elsewhere, or may do other things than before."""

    user: User


@dataclass(frozen=True, slots=True, kw_only=True)
class RemoveUser:
    """A user may come in no more."""

    name: str
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class AddMember:
    """A machine joins with a token; its number in the log is chosen here."""

    token_digest: str
    node: NodeName
    address: str
    version: str = ""
    is_witness: bool = False
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class SetVote:
    """A member has a vote from now on, or none."""

    node: NodeName
    has_vote: bool
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class SetAddress:
    """A member is reached elsewhere from now on; `address` as in `Member`."""

    node: NodeName
    address: str
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class RemoveMember:
    """A machine leaves for good."""

    node: NodeName
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Admit:
    """Open a new lease session: the node may run resources.

    `resumes`: it was lost, and may still run what no lease takes away. That stays
    where it is, and is looked for.
    """

    node: NodeName
    boot: str
    wall: float = 0.0
    resumes: bool = False
    version: str = ""
    has_filter: bool = False
    watchdog: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Evict:
    """Close a session: voters refuse it from the moment they append this."""

    node: NodeName
    session: int
    reason: str
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Clear:
    """An evicted session certainly holds nothing of this release class any more.

    An address is free as soon as the kernel has let it go, whatever else the
    lost node may still hold.
    """

    node: NodeName
    session: int
    release: ReleaseClass
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Release:
    """An evicted session certainly holds nothing exclusive any more."""

    node: NodeName
    session: int
    proof: Proof
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class StartFencing:
    """Have a node made harmless (or, with `ON`, given back what a fencing took).

    One that is online is evicted first. The same action on a node is wanted once:
    who asks again joins in; `by_operator` then holds for both.
    """

    target: NodeName
    action: FenceAction
    reason: str
    author: str = ""
    by_operator: bool = False
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class EndFencing:
    """A fencing has come to its end.

    The fields as in model.fencing. `session` is what a success proves to be over;
    None: nothing, it gave back what another took.
    """

    number: int
    target: NodeName
    session: int | None
    state: FencingState
    delegate: str = ""
    detail: str = ""
    wall: float = 0.0

    @property
    def proves(self) -> bool:
        """Tell whether the target has certainly lost what it ran."""
        return self.state is FencingState.SUCCEEDED and self.session is not None


@dataclass(frozen=True, slots=True, kw_only=True)
class TakeOver:
    """A new coordinator has begun its term."""

    node: NodeName
    term: int
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Destroy:
    """Destroy the cluster, at the request of `author` on `node` (format 2)."""

    node: NodeName
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Audit:
    """Record that `author` on `node` requested an operation (format 2).

    For operations whose data must stay out of the log, such as secrets and keys.
    `action` describes it, for example "secret set ipmi".
    """

    action: str
    node: NodeName
    author: str = ""
    wall: float = 0.0


Command: TypeAlias = (
    Found
    | Finalize
    | Configure
    | SetHold
    | ClearHold
    | StartMove
    | EndMove
    | Restart
    | CleanUp
    | Intend
    | Record
    | Forget
    | SetAttributes
    | IssueToken
    | SetUser
    | RemoveUser
    | AddMember
    | SetAddress
    | SetVote
    | RemoveMember
    | Admit
    | Evict
    | Clear
    | Release
    | StartFencing
    | EndFencing
    | TakeOver
    | Destroy
    | Audit
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Proposal:
    """What an entry of the log carries: a command and who waits for its reply.

    `request` is unique for ever and makes proposing twice harmless.
    """

    request: str
    command: Command
    since: int = 0
    """What its sender had applied when it sent this copy, and the request was not among
    it. 0: not told (format 0)."""
