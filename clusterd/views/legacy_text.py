"""Recover kinds and subjects from the sentences of clusterd 0.1.0 and 0.2.0.

Their problems have no `kind`, and history entries of log formats 1 and 2 have no
`operation` or `subjects`. Only this module reads those sentences. Its wordings are the
released ones and never change, so `failed` and `decided` entries must keep their
beginning for as long as a cluster can write log format 2.
"""

from clusterd.model.history import HistoryEntry
from clusterd.state.documents import HistoryDocument, ProblemDocument, ProblemKind

_OPERATIONS = {
    "started": "start",
    "stopped": "stop",
    "promoted": "promote",
    "demoted": "demote",
    "migrated": "migrate_from",
    "reloaded": "reload",
}


def old_operation(kind: str, text: str) -> str:
    """Return the operation of an entry that does not store it."""
    if kind in ("failed", "decided"):  # `start of db failed`, `move vip n1 → n2: why`
        return text.partition(" ")[0]
    return _OPERATIONS.get(kind, "")


def entry_operation(entry: HistoryDocument) -> str:
    """Return the `operation` of an entry of any version."""
    return entry.get("operation") or old_operation(entry["kind"], entry["text"])


def entry_subjects(entry: HistoryDocument) -> list[str]:
    """Return the `subjects` of an entry of any version."""
    if entry.get("operation") or entry["kind"] != "decided":
        return entry.get("subjects", [])
    return [e for e in entry["text"].partition(": ")[0].split()[1:] if e != "→"]


def is_backup_request(entry: HistoryEntry) -> bool:
    """Tell whether an entry records a backup; no log format has a field for that."""
    return entry.kind == "audit" and entry.text.startswith("backup requested ")


def problem_kind(problem: ProblemDocument) -> ProblemKind | None:
    """Return the `kind` of a problem of any version.

    For an old daemon, this is a kind on which clients act in the same way, or None.
    """
    if "kind" in problem:
        return problem["kind"]
    what, text, hint = problem["what"], problem["text"], problem["next"]
    if text.startswith(f"rollout of {what} halted"):
        return "rollout-halted"
    if text.startswith(f"rollout of {what} "):
        return "rollout-unfinished"
    if hint.startswith("clusterctl lb show "):
        return "pool-degraded"
    return "resource-failed" if f"clusterctl cleanup {what}" in hint else None
