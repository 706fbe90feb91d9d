"""Save, load and activate drafts: a user's uncommitted copies of the configuration.

Drafts are stored in the user's state directory.

While a draft is active, commands that edit the configuration edit the draft instead.
"""

import os
import re
from dataclasses import dataclass
from pathlib import Path

from clusterd.api.dry_run import stop_if_dry_run
from clusterd.api.protocol import Exit
from clusterd.cli.errors import CommandLineError, api_error

_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_-]{0,63}")


@dataclass(frozen=True, slots=True)
class Draft:
    """A configuration text and the version it is based on."""

    name: str
    base: int
    text: str


def state_directory() -> Path:
    """Return the private directory for drafts and unfinished edits."""
    home = os.environ.get("XDG_STATE_HOME") or Path.home() / ".local/state"
    return Path(home) / "clusterd"


def save_draft(draft: Draft) -> None:
    """Save a draft, atomically replacing its previous text."""
    write_private(_path(draft.name), f"# draft of v{draft.base}\n{draft.text}")


def write_private(path: Path, text: str) -> None:
    """Atomically write a file that only this user can read."""
    stop_if_dry_run()
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    new = path.with_name(f"{path.name}.new")
    new.unlink(missing_ok=True)
    with os.fdopen(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w") as f:
        f.write(text)
    new.replace(path)


def load_draft(name: str) -> Draft:
    """Load a draft. Raises ApiError if it does not exist."""
    try:
        head, _, text = _path(name).read_text(encoding="utf-8").partition("\n")
    except FileNotFoundError:
        message = f'no draft "{name}"'
        hint = f"available: {', '.join(list_names())}" if list_names() else ""
        hint = hint or f"clusterctl config draft new {name}"
        raise api_error("E-UNKNOWN", message, hint, Exit.NOT_FOUND) from None
    return Draft(name, int(head.rpartition("v")[2]), text)


def list_names() -> list[str]:
    """Return the names of this user's drafts."""
    return sorted(each.stem for each in state_directory().glob("*.draft"))


def activate(name: str | None) -> None:
    """Make this the active draft; with None, commands edit the cluster again."""
    marker = state_directory() / "in-use"
    if name is None:
        stop_if_dry_run()
        marker.unlink(missing_ok=True)
    else:
        write_private(marker, load_draft(name).name)


def active_draft() -> str | None:
    """Return the name of the active draft, or None."""
    try:
        return (state_directory() / "in-use").read_text(encoding="utf-8") or None
    except OSError:
        return None


def delete_draft(name: str) -> None:
    """Delete a draft, and deactivate it if it was active."""
    path = _path(load_draft(name).name)
    stop_if_dry_run()
    path.unlink()
    if active_draft() == name:
        activate(None)


def _path(name: str) -> Path:
    if _NAME.fullmatch(name) is None:
        raise CommandLineError(
            f"invalid draft name `{name}`: use letters, digits, `-` and `_`"
        )
    return state_directory() / f"{name}.draft"
