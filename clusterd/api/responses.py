"""The shapes of answers that are no read model. Types only: clients import them."""

from typing import NotRequired, TypedDict

from clusterd.state.documents import Health, ProblemDocument, ProtectionDocument


class ChangeAnswer(TypedDict):
    """What a changing verb answers; `plan` None: the planner did not say."""

    index: int
    changed: bool
    dry_run: bool
    would_change: bool
    summary: list[str]
    plan: list[str] | None


class Reached(TypedDict):
    """What the `wait` verb answers."""

    reached: bool
    index: int
    health: Health
    problems: list[ProblemDocument]


class DifferenceDocument(TypedDict):
    """One difference between two configurations."""

    kind: str
    rendered: str


class DiagnosticDocument(TypedDict):
    """One diagnostic and its place; `rendered` has the source line and a caret."""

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
    """What `config-validate` answers."""

    ok: bool
    diagnostics: list[DiagnosticDocument]


class ComparisonDocument(TypedDict):
    """What `config-diff` and `config-apply` answer.

    `summary` is what the cluster would do; None: the planner did not say.
    `not_compared` lists the secret parameters that were ignored for role `read`.
    """

    ok: bool
    base: int
    changes: list[DifferenceDocument]
    diagnostics: list[DiagnosticDocument]
    summary: list[str] | None
    not_compared: NotRequired[list[str]]
    protection: NotRequired[list[ProtectionDocument]]
    protection_changed: NotRequired[list[str]]


class ApplyAnswer(ComparisonDocument):
    """What `config-apply` answers. `ok` False: nothing was changed."""

    version: int
    index: int
    changed: bool


class ConfigVersionDocument(TypedDict):
    """One version that was in force."""

    version: int
    author: str
    message: str
    wall: float


class ConfigurationAnswer(ConfigVersionDocument):
    """A version with its text; version 0 before the first one."""

    text: str
