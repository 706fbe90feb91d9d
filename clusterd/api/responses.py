"""Result types of API methods, shared by their handlers and the clients.

The class names determine the JSON `kind` and must not change.
"""

from typing import NotRequired, TypedDict

from clusterd.api.protocol import Json
from clusterd.state.documents import Health, ProblemDocument, ProtectionDocument


class ChangeAnswer(TypedDict):
    """The result of a change; `plan` is null if no preview was computed."""

    index: int
    changed: bool
    dry_run: bool
    would_change: bool
    summary: list[str]
    plan: list[str] | None


class Reached(TypedDict):
    """The result of `wait`."""

    reached: bool
    index: int
    health: Health
    problems: list[ProblemDocument]


class DifferenceDocument(TypedDict):
    """One difference between two configurations."""

    kind: str
    name: str
    rendered: str


class DiagnosticDocument(TypedDict):
    """A diagnostic with its location; `rendered` includes the source line."""

    code: str
    severity: str
    message: str
    file: str
    line: int
    column: int
    width: int
    excerpt: str
    hint: str
    rendered: str


class ValidationAnswer(TypedDict):
    """The result of `config-validate`."""

    ok: bool
    diagnostics: list[DiagnosticDocument]


class ComparisonDocument(TypedDict):
    """The result of `config-diff` and `config-apply`.

    `summary` lists the actions the cluster would take, or is null if the planner did
    not respond. `not_compared` lists the secret parameters ignored for role `read`.
    `api_load_balancers` lists those of the Octavia API, which stay as they are.
    `removes_most`: the text lacks most of the resources, so it may be a fragment.
    """

    ok: bool
    base: int
    changes: list[DifferenceDocument]
    diagnostics: list[DiagnosticDocument]
    summary: list[str] | None
    not_compared: NotRequired[list[str]]
    protection: NotRequired[list[ProtectionDocument]]
    protection_changed: NotRequired[list[str]]
    api_load_balancers: NotRequired[list[str]]
    configuration: NotRequired[Json]
    removes_most: NotRequired[bool]


class ApplyAnswer(ComparisonDocument):
    """The result of `config-apply`. If `ok` is false, nothing was changed.

    `undo` is the opposite command, if the request has set or ended a hold.
    """

    version: int
    index: int
    changed: bool
    undo: NotRequired[str]


class ConfigVersionDocument(TypedDict):
    """One stored version of the configuration."""

    version: int
    author: str
    message: str
    wall: float


class ConfigurationAnswer(ConfigVersionDocument):
    """A configuration version with its text; version 0 if none was applied."""

    text: str


class FileDocument(TypedDict):
    """A managed file; `kind` is `agent` or `file`, and the digests are SHA-256."""

    name: str
    kind: str
    digest: str
    size: int
    mode: str
    owner: str
    group: str
    resources: list[str]
    used_by: list[str]
    author: str
    since_wall: float
    previous_digest: str | None


class FileNodeDocument(TypedDict):
    """A managed file on one node.

    `state`: current, edited, missing, failed, pending, removed, offline or unknown.
    """

    node: str
    state: str
    detail: str


class FileChangeDocument(TypedDict):
    """The result of changing a managed file; `digest` is null after its removal.

    `access` is its mode and owner, as in `640 root:daemon`; empty for an agent.
    """

    name: str
    digest: str | None
    access: NotRequired[str]
    index: int
    changed: bool
    dry_run: bool
    would_change: bool
    nodes: list[FileNodeDocument]
    warnings: list[str]


class TextDocument(TypedDict):
    """The response to `config-show`."""

    version: int
    text: str
    author: str
    message: str
    wall: float | None


class FileStatusDocument(TypedDict):
    """A managed file, and the condition of its copy on each node."""

    file: FileDocument
    nodes: list[FileNodeDocument]


class FileContentDocument(TypedDict):
    """The content of a managed file, in Base64, and that version's octal mode."""

    content: str
    mode: NotRequired[str]


class ProgramDocument(TypedDict):
    """A program's version and API protocol version. 0.1.0 reports no `build`."""

    version: str
    protocol: int
    build: NotRequired[str]


class DaemonDocument(ProgramDocument):
    """A daemon's version. `node` and `cluster` are empty before it joins a cluster."""

    node: str
    cluster: str


class MetricsDocument(TypedDict):
    """Metrics in the Prometheus text format."""

    text: str


class MembershipDocument(TypedDict):
    """The cluster that a node created or joined."""

    cluster: str
    node: str
    fingerprint: str
    members: list[str]
    remote: NotRequired[bool]
    warning: NotRequired[str]


class LeaveDocument(TypedDict):
    """The cluster that a node left. `alone`: no other member was notified."""

    cluster: str
    node: str
    index: int
    alone: bool
    kept_secrets: NotRequired[list[str]]


class HandOverDocument(TypedDict):
    """The current coordinator and the previous one (`before`)."""

    index: int
    changed: bool
    coordinator: str
    before: str | None


class DestructionDocument(TypedDict):
    """The destroyed cluster, and the members that were unreachable (`missed`)."""

    cluster: str
    missed: list[str]


class RecoveryDocument(TypedDict):
    """The node that continues alone, and the members it removed."""

    index: int
    node: str
    removed: list[str]


class SecretDocument(TypedDict):
    """A secret's name, and the members that were unreachable (`missed`)."""

    name: str
    missed: list[str]
    warnings: NotRequired[list[str]]
    has_remotes: NotRequired[bool]
    will_catch_up: NotRequired[bool]
    replaced: NotRequired[bool]


class ListedSecretDocument(TypedDict):
    """A secret without its value.

    `revision` is the log index of its last change; null if it is not passed on to
    other nodes. `nodes` has one list for each different value, the longest first.
    `missing` are the full members without it, and `unknown` those that did not respond.
    """

    name: str
    revision: int | None
    used_by: list[str]
    nodes: list[list[str]]
    missing: list[str]
    unknown: list[str]


class VersionOfNodeDocument(TypedDict):
    """The version that a node last reported."""

    name: str
    version: str


class FinalizedDocument(TypedDict):
    """The oldest version now allowed. `changed`: false if it was already finalized."""

    changed: bool
    version: str


class TimingDocument(TypedDict):
    """The timing profile and its values in seconds.

    `address_wait`: from a node's last heartbeat until its addresses may move.
    `longest_gap`: the longest network gap that costs only its own length. During a
    change, `previous` lists the earlier profiles and `waiting_for` the nodes that have
    not confirmed the new one.
    """

    profile: str
    heartbeat: float
    loss: float
    lease: float
    drift: float
    address_wait: float
    longest_gap: NotRequired[float]
    previous: list[str]
    waiting_for: list[str]


class TokenDocument(TypedDict):
    """A new join token; `id` names it in `--list` and `--revoke`."""

    token: str
    expires_wall: float
    id: str


class ListedTokenDocument(TypedDict):
    """A join token that has not expired; its secret is not stored."""

    id: str
    kind: str
    uses: int
    uses_left: int
    labels: dict[str, str]
    author: str
    expires_wall: float


class AuthorityDocument(TypedDict):
    """The new CA's fingerprint, and the `users` who need new access files.

    `left_out` are the remote members that must join again.
    """

    fingerprint: str
    users: list[str]
    left_out: NotRequired[list[str]]


class ConversionDocument(AuthorityDocument):
    """The converted nodes, the CA rotation, and the `secrets` that the nodes knew.

    `skipped` are those of `nodes` that already were remote members.
    """

    nodes: list[str]
    skipped: list[str]
    secrets: list[str]
    warnings: list[str]


class AddressDocument(TypedDict):
    """A node's new address; until it is `committed`, only this node knows of it."""

    name: str
    address: str
    committed: bool


class AddressesDocument(TypedDict):
    """The nodes whose addresses were given."""

    nodes: list[AddressDocument]


class CancelDocument(TypedDict):
    """The operations that were cancelled."""

    cancelled: list[str]


class ServerStateDocument(TypedDict):
    """A server's new state, and the `nodes` on which it was set."""

    server: str
    state: str
    nodes: list[str]


class UserDocument(TypedDict):
    """A user with remote access."""

    name: str
    role: str
    expires_wall: float
    author: str
    since_wall: float


class AccessDocument(UserDocument):
    """A user and the content of their `access` file."""

    access: str


class RemovalDocument(TypedDict):
    """The log index at which the user was removed."""

    index: int


class CallerDocument(TypedDict):
    """The caller's name and role, and the `origin` of the request."""

    name: str
    role: str
    origin: str


class UserTokenDocument(TypedDict):
    """A user token, without its secret. `type` is `api`, `login` or `session`."""

    id: str
    user: str
    role: str
    type: str
    only: str | None
    author: str
    since_wall: float
    expires_wall: float


class NewUserTokenDocument(UserTokenDocument):
    """A new user token; `token` is shown only once."""

    token: str


class UpgradeAnswer(TypedDict):
    """The result of `upgrade`; `behind` lists the members with another version."""

    version: str
    finalized: bool
    behind: list[str]
    nodes: list[VersionOfNodeDocument]
