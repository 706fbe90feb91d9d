"""Describe what a restore changes, and keep it from making a file more readable."""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from clusterd.api.file_access import without_new_readers
from clusterd.api.responses import DifferenceDocument
from clusterd.config.diff import Change, ChangeKind, diff
from clusterd.state.files import find_file
from clusterd.state.replicated import Replicated


def with_current_access(saved: Replicated, state: Replicated) -> Replicated:
    """Return the state of a backup; a file that is more private now stays so."""
    files = []
    for each in saved.files:
        now = find_file(state, each.name) or each
        version = without_new_readers(each.current, now.current)
        files.append(replace(each, current=version))
    return replace(saved, files=tuple(files))


def restore_changes(
    before: Replicated,
    after: Replicated,
    secrets: Mapping[str, str],
    restored_secrets: Mapping[str, str],
) -> list[DifferenceDocument]:
    """Return the changes of the configuration, the managed files and the secrets."""
    changes = [*diff(before.configuration, after.configuration)]
    changes += _file_changes(before, after)
    for name, value in sorted(restored_secrets.items()):
        if name not in secrets:
            changes.append(Change(kind=ChangeKind.ADDED, subject="secret", name=name))
        elif secrets[name] != value:
            text = "gets the value of the backup"
            kind = ChangeKind.CHANGED
            changes.append(Change(kind=kind, subject="secret", name=name, after=text))
    return [
        {"kind": each.kind.value, "name": each.name, "rendered": each.render()}
        for each in changes
    ]


def _file_changes(before: Replicated, after: Replicated) -> Iterator[Change]:
    old, new = (
        {
            each.name: f"sha256 {each.current.digest[:12]}, mode {each.current.access}"
            for each in state.files
        }
        for state in (before, after)
    )
    for name in sorted({*old, *new}):
        subject = "file" if name.startswith("/") else "agent"
        if name not in old:
            yield Change(kind=ChangeKind.ADDED, subject=subject, name=name)
        elif name not in new:
            yield Change(kind=ChangeKind.REMOVED, subject=subject, name=name)
        elif old[name] != new[name]:
            text = f"{old[name]} → {new[name]}"
            yield Change(
                kind=ChangeKind.CHANGED, subject=subject, name=name, after=text
            )
