"""Rebase a configuration change onto concurrent changes, or report the conflict."""

from collections.abc import Iterator
from typing import cast

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Fault, Json
from clusterd.api.responses import (
    ConfigVersionDocument,
    DifferenceDocument,
    TextDocument,
)
from clusterd.cli.preview_documents import ComparisonDocument
from clusterd.cli.session import Session

CONFLICT = "E-CONFLICT"
SHOWN_MAX = 20


def fetch_config(session: Session, version: int | None = None) -> TextDocument:
    """Fetch a configuration version, by default the newest. Raises ApiError."""
    return cast("TextDocument", session.query("config-show", {"version": version}))


def fetch_versions(session: Session) -> list[ConfigVersionDocument]:
    """Fetch the stored configuration versions, newest first. Raises ApiError."""
    return session.query_list("config-log", "versions")


def rebase_request(
    session: Session, args: dict[str, Json], conflict: ApiError
) -> dict[str, Json]:
    """Return the request arguments with the concurrent changes merged in.

    Raises ApiError if both sides changed the same setting or if the base version is
    no longer stored.
    """
    # Deferred: these load yaml, which is needed only after a conflict.
    from clusterd.config.editing.document import EditError  # noqa: PLC0415
    from clusterd.config.editing.merging import merge  # noqa: PLC0415

    base = cast("int", args["if_version"])
    newest = fetch_config(session)
    try:
        old = fetch_config(session, base)["text"] if base else ""
        merged = merge(old, str(args["text"]), newest["text"])
    except (ApiError, EditError):
        raise conflict from None
    if merged.conflicts:
        raise ApiError(_conflict_error(session, conflict.fault, base, merged.conflicts))
    kept = ", ".join(merged.kept) or "no settings"
    session.inform(
        f"merged with concurrent configuration v{newest['version']} by"
        f" {newest['author']}, keeping its changes to {kept}"
    )
    return {**args, "text": merged.text, "if_version": newest["version"]}


def _versions_since(session: Session, base: int) -> Iterator[str]:
    """Yield the author and message of each version after `base`."""
    for each in reversed(fetch_versions(session)):
        if each["version"] > base:
            message = f": {each['message']}" if each["message"] else ""
            yield f"  v{each['version']} by {each['author']}{message}"


def _conflict_error(
    session: Session, error: Fault, base: int, conflicts: tuple[str, ...]
) -> Fault:
    response = session.query("config-diff", {"version": base})
    changes: list[DifferenceDocument] = cast("ComparisonDocument", response)["changes"]
    lines = [f"  {each['rendered']}" for each in changes[:SHOWN_MAX]]
    if len(changes) > SHOWN_MAX:
        lines.append(f"  and {len(changes) - SHOWN_MAX} more")
    text = f"{error.text}; both changed {', '.join(conflicts)}. Since v{base}:"
    return Fault(
        code=CONFLICT,
        text="\n".join([text, *_versions_since(session, base), *lines]),
        hint=error.hint,
        exit=Exit.CONFLICT,
    )
