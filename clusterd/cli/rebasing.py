"""Others changed the configuration meanwhile: keep that, or say what clashes."""

from collections.abc import Iterator
from typing import TypedDict, cast

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Fault, Json
from clusterd.api.responses import ConfigVersionDocument, DifferenceDocument
from clusterd.cli.render.config import ComparisonDocument
from clusterd.cli.session import Session

CONFLICT = "E-CONFLICT"
SHOWN_MAX = 20


class TextDocument(TypedDict):
    """What `config-show` answers."""

    version: int
    text: str
    author: str
    message: str
    wall: float | None


def text_of(session: Session, version: int | None = None) -> TextDocument:
    """Return a version of the configuration, None: the newest. Raises AnswerFault."""
    return cast("TextDocument", session.ask("config-show", {"version": version}))


def rebased(
    session: Session, args: dict[str, Json], refused: ApiError
) -> dict[str, Json]:
    """Return the request with the changes of others in its text.

    Raises AnswerFault: both changed the same thing, or their base is not kept.
    """
    # Loads yaml, which only this case pays for.
    from clusterd.config.editing.document import EditError  # noqa: PLC0415
    from clusterd.config.editing.merging import merge  # noqa: PLC0415

    base = cast("int", args["if_version"])
    newest = text_of(session)
    try:
        old = text_of(session, base)["text"] if base else ""
        merged = merge(old, str(args["text"]), newest["text"])
    except (ApiError, EditError):
        raise refused from None
    if merged.conflicts:
        raise ApiError(_clash(session, refused.fault, base, merged.conflicts))
    kept = ", ".join(merged.kept) or "nothing that counts"
    session.say(
        f"v{newest['version']} ({newest['author']}) changed {kept} meanwhile: kept"
    )
    return {**args, "text": merged.text, "if_version": newest["version"]}


def _since(session: Session, base: int) -> Iterator[str]:
    """Yield who changed the configuration since then, and how they put it."""
    answer = session.ask("config-log")
    versions = answer.get("versions") if isinstance(answer, dict) else []
    for each in reversed(cast("list[ConfigVersionDocument]", versions)):
        if each["version"] > base:
            message = f": {each['message']}" if each["message"] else ""
            yield f"  v{each['version']} by {each['author']}{message}"


def _clash(
    session: Session, refused: Fault, base: int, clashes: tuple[str, ...]
) -> Fault:
    answer = session.ask("config-diff", {"version": base})
    changes: list[DifferenceDocument] = cast("ComparisonDocument", answer)["changes"]
    lines = [f"  {each['rendered']}" for each in changes[:SHOWN_MAX]]
    if len(changes) > SHOWN_MAX:
        lines.append(f"  and {len(changes) - SHOWN_MAX} more")
    text = f"{refused.text}; both changed {', '.join(clashes)}. Since v{base}:"
    return Fault(
        code=CONFLICT,
        text="\n".join([text, *_since(session, base), *lines]),
        hint=refused.hint,
        exit=Exit.CONFLICT,
    )
