"""Result types of the API methods that change the cluster or read its configuration.

The class names determine the JSON `kind` and must not change.
"""

from typing import NotRequired, TypedDict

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


class ApplyAnswer(ComparisonDocument):
    """The result of `config-apply`. If `ok` is false, nothing was changed."""

    version: int
    index: int
    changed: bool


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
    """The result of changing a managed file; `digest` is null after its removal."""

    name: str
    digest: str | None
    index: int
    changed: bool
    dry_run: bool
    would_change: bool
    nodes: list[FileNodeDocument]
    warnings: list[str]
