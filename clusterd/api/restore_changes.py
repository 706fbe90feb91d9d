"""Describe what a restore changes, and keep it from making a file more readable."""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from clusterd.api.context import RequestContext
from clusterd.api.file_access import (
    kept_access_warning,
    local_files,
    require_answers,
    without_new_readers,
)
from clusterd.api.preview import simulate_commands
from clusterd.api.responses import DifferenceDocument
from clusterd.config.diff import Change, ChangeKind, diff
from clusterd.state.command import Restore
from clusterd.state.files import find_file
from clusterd.state.replicated import Replicated


async def with_current_access(
    context: RequestContext, command: Restore, state: Replicated
) -> tuple[Restore, list[str]]:
    """Return a restore that gives no file a new reader, and warnings that name them.

    Raises RequestRefusedError.
    """
    paths = [each.name for each in command.saved.files if not each.is_agent]
    if not paths:
        return command, []
    found = await local_files(context, paths, simulate_commands(state, [command]))
    files, warnings = [], []
    for each in command.saved.files:
        name, version = each.name, each.current
        if name in found:
            require_answers(name, found[name], state, "repeat the command")
            version = without_new_readers(version, find_file(state, name), found[name])
        if version != each.current:
            warnings.append(kept_access_warning(name, each.current, version))
        files.append(replace(each, current=version))
    return replace(command, saved=replace(command.saved, files=tuple(files))), warnings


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
            yield Change(
                kind=ChangeKind.ADDED, subject=subject, name=name, after=new[name]
            )
        elif name not in new:
            yield Change(kind=ChangeKind.REMOVED, subject=subject, name=name)
        elif old[name] != new[name]:
            text = f"{old[name]} → {new[name]}"
            yield Change(
                kind=ChangeKind.CHANGED, subject=subject, name=name, after=text
            )
