"""Apply the commands that install, roll back and remove managed files (format 2)."""

from collections.abc import Iterable
from dataclasses import replace

from clusterd.model.activity import may_be_active
from clusterd.model.configuration import Configuration
from clusterd.model.inheritance import ancestry, possible_params
from clusterd.model.managed_file import FileNeeds, FileVersion, ManagedFile
from clusterd.model.names import history_name
from clusterd.model.resource import Clone
from clusterd.model.status import Operation
from clusterd.state.command import RemoveFile, RollBackFile, SetFile
from clusterd.state.fail_counts import end_pauses
from clusterd.state.history import accept, entry
from clusterd.state.name_lists import abbreviate
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refusal, Refused, Reply, not_safe

FILES_MAX = 128
TOTAL_BYTES_MAX = 2 * 1024 * 1024
"""For the current versions. Every snapshot holds them, and the previous versions."""


def set_file(state: Replicated, command: SetFile) -> tuple[Replicated, Reply]:
    """Install a version. Repeating the current one makes the nodes write it again."""
    version, old = command.version, find_file(state, command.name)
    previous = None
    if old is not None:
        is_same = old.current.description() == version.description()
        previous = old.previous if is_same else old.current
    return _store(state, command.name, version, previous, "installed")


def roll_back_file(
    state: Replicated, command: RollBackFile
) -> tuple[Replicated, Reply]:
    """Exchange the current and the previous version."""
    old = find_file(state, command.name)
    if old is None:
        return state, unknown_file(command.name)
    if old.previous is None:
        text = f"cannot roll back {old.name}: it has no previous version"
        return state, Refused(why=Refusal.UNKNOWN_FILE, text=text)
    version = replace(old.previous, author=command.author, wall=command.wall)
    return _store(state, old.name, version, old.current, "rolled back")


def remove_file(state: Replicated, command: RemoveFile) -> tuple[Replicated, Reply]:
    """Remove a file with both versions, unless it is an agent in use."""
    old = find_file(state, command.name)
    if old is None:
        return state, unknown_file(command.name)
    if old.is_agent and (users := users_of(old, file_needs(state))):
        return state, not_safe(
            f"cannot remove agent {old.name}: it is used by {abbreviate(users)}",
            "delete these resources and wait until they have stopped",
        )
    files = tuple(each for each in state.files if each is not old)
    text = f"{describe(old.name)} removed"
    event = entry("file-removed", text, command.wall, author=command.author)
    return accept(replace(state, files=files), event)


def keep_used_agents(before: Replicated, after: Replicated) -> Replicated:
    """Add the agents that a restore has dropped, but that must yet stop a resource."""
    needs = file_needs(after)
    kept = [
        each
        for each in before.files
        if each.is_agent and not find_file(after, each.name) and users_of(each, needs)
    ]
    files = sorted((*after.files, *kept), key=lambda each: each.name)
    return replace(after, files=tuple(files)) if kept else after


def find_file(state: Replicated, name: str) -> ManagedFile | None:
    """Return the managed file of that name, or None."""
    return next((each for each in state.files if each.name == name), None)


def unknown_file(name: str) -> Refused:
    """Refuse a request for a file that the cluster does not manage."""
    return Refused(
        why=Refusal.UNKNOWN_FILE,
        text=f"{describe(name)} is not managed by the cluster",
        hint="clusterctl file list",
    )


def describe(name: str) -> str:
    """Return `file PATH` or `agent NAME`."""
    return f"{'file' if name.startswith('/') else 'agent'} {name}"


def users_of(file: ManagedFile, needs: Iterable[FileNeeds]) -> list[str]:
    """Return the resources that need a file."""
    return sorted({each.resources[0] for each in needs if each.includes(file)})


def file_needs(state: Replicated) -> set[FileNeeds]:
    """Return the needs of all resources, also of deleted ones that may still run."""
    configuration = state.configuration
    found = {
        FileNeeds.of(
            (each.name for each in ancestry(configuration, primitive)),
            str(primitive.agent),
            params,
        )
        for primitive in configuration.primitives()
        for params in possible_params(configuration, primitive)
    }
    for history in state.status.history.values():
        operations = [*history.pending]
        if history.started is not None and may_be_active(history):
            operations.append(history.started)
        found.update(operation_needs(configuration, each) for each in operations)
    return found


def operation_needs(configuration: Configuration, operation: Operation) -> FileNeeds:
    """Return the needs of one operation, whose parameters are those of its node."""
    name = history_name(operation.instance)
    top = configuration.top_of(name)
    parents = [] if top is None else [top.name]
    parents += [top.child.name] if isinstance(top, Clone) else []
    return FileNeeds.of((name, *parents), operation.agent, operation.params)


def _store(
    state: Replicated,
    name: str,
    version: FileVersion,
    previous: FileVersion | None,
    action: str,
) -> tuple[Replicated, Reply]:
    others = [each for each in state.files if each.name != name]
    total = version.size + sum(each.current.size for each in others)
    if len(others) >= FILES_MAX or total > TOTAL_BYTES_MAX:
        return state, Refused(
            why=Refusal.TOO_LARGE,
            text=f"cannot store {name}: the cluster manages at most {FILES_MAX} files"
            f" with {TOTAL_BYTES_MAX // 1024} KiB in total",
            hint="clusterctl file list",
        )
    new = ManagedFile(
        name=name, revision=state.index, current=version, previous=previous
    )
    files = tuple(sorted((*others, new), key=lambda each: each.name))
    text = f"{describe(name)} {action} (sha256 {version.digest[:12]})"
    event = entry("file-set", text, version.wall, author=version.author)
    return accept(end_pauses(replace(state, files=files)), event)
