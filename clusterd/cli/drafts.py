"""Drafts: configurations being prepared, in files of the user who prepares them.

While a draft is in use, commands that change the configuration change the draft.
"""

import os
import re
from dataclasses import dataclass
from pathlib import Path

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Fault
from clusterd.cli.options import UsageFault

_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_-]{0,63}")


@dataclass(frozen=True, slots=True)
class Draft:
    """A text and the version it was begun from."""

    name: str
    base: int
    text: str


def folder() -> Path:
    """Return where drafts and texts being edited are kept; only their user reads it."""
    home = os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state"
    return Path(home) / "clusterd"


def keep(draft: Draft) -> None:
    """Save a draft; an earlier text of it is replaced as a whole or not at all."""
    save(_path(draft.name), f"# draft of v{draft.base}\n{draft.text}")


def save(path: Path, text: str) -> None:
    """Write a text that only its user may read."""
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    new = path.with_name(f"{path.name}.new")
    new.unlink(missing_ok=True)
    with os.fdopen(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w") as f:
        f.write(text)
    new.replace(path)


def draft_of(name: str) -> Draft:
    """Return a draft. Raises AnswerFault when there is none."""
    try:
        head, _, text = _path(name).read_text(encoding="utf-8").partition("\n")
    except FileNotFoundError:
        told = f'no draft "{name}"'
        hint = f"there are: {', '.join(names())}" if names() else ""
        hint = hint or f"clusterctl config draft new {name}"
        raise ApiError(
            Fault(code="E-UNKNOWN", text=told, hint=hint, exit=Exit.NOT_FOUND)
        ) from None
    return Draft(name, int(head.rpartition("v")[2]), text)


def names() -> list[str]:
    """Return the names of all drafts of this user."""
    return sorted(each.stem for each in folder().glob("*.draft"))


def use(name: str | None) -> None:
    """Let commands change this draft from now on; None: the cluster again."""
    mark = folder() / "in-use"
    if name is None:
        mark.unlink(missing_ok=True)
    else:
        save(mark, draft_of(name).name)


def in_use() -> str | None:
    """Return the name of the draft that commands change, or None."""
    try:
        return (folder() / "in-use").read_text(encoding="utf-8") or None
    except OSError:
        return None


def drop(name: str) -> None:
    """Delete a draft; who used it works on the cluster again."""
    _path(draft_of(name).name).unlink()
    if in_use() == name:
        use(None)


def _path(name: str) -> Path:
    if _NAME.fullmatch(name) is None:
        raise UsageFault(f"`{name}` is no name: letters, digits, `-` and `_`")
    return folder() / f"{name}.draft"
