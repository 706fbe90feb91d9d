"""Give a version of a managed file a mode and an owner that expose nothing."""

from collections.abc import Collection, Mapping
from dataclasses import replace

from clusterd.api.context import RequestContext
from clusterd.api.errors import not_safe
from clusterd.api.file_checks import stamps_by_node
from clusterd.api.peers import inspect_files
from clusterd.model.file_access import (
    Access,
    is_public,
    least_readable,
    mode_in_place_of,
)
from clusterd.model.format_changes import FILE_ACCESS_FORMAT
from clusterd.model.managed_file import FileVersion, ManagedFile
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.state.local.file_reports import FileQuery, LocalFile
from clusterd.state.name_lists import abbreviate
from clusterd.state.replicated import Replicated

LocalFiles = Mapping[NodeName, LocalFile]


async def local_files(
    context: RequestContext, names: Collection[str], after: Replicated
) -> dict[str, LocalFiles]:
    """Ask the online nodes that have these files in `after` what is there now."""
    stamps = await stamps_by_node(after)
    queries = {}
    for each in after.hosts:
        described = tuple(name for name in names if name in stamps[each.name])
        if described and each.state is MemberState.ONLINE:
            queries[each.name] = FileQuery(described=described)
    found = await inspect_files(context.backend, queries)
    return {
        name: {each.node: each.local[name] for each in found if name in each.local}
        for name in names
    }


def require_answers(name: str, files: LocalFiles, state: Replicated, hint: str) -> None:
    """Raise RequestRefusedError unless each online full member is in `files`."""
    silent = [
        each.name
        for each in state.hosts
        if each.state is MemberState.ONLINE and not each.is_remote
        if each.name not in files
    ]
    # COMPAT(0.6.0): An old daemon refuses the query.
    if silent and state.format >= FILE_ACCESS_FORMAT:
        raise not_safe(f"{abbreviate(silent)} did not say who may read {name}", hint)


def first_access(
    name: str,
    source: Access,
    files: LocalFiles,
    state: Replicated,
    *,
    has_owner: bool,
) -> Access:
    """Return the default access of a file that is not managed yet.

    It is that of the least readable local file, or without one that of `source`.
    `has_owner`: the request names the owner. Raises RequestRefusedError.
    """
    hint = "repeat the command, or give --mode and --owner"
    require_answers(name, files, state, hint)
    existing = [each.access for each in files.values() if each.access]
    if not existing:
        return source
    first, *others = least_readable(existing)
    if others and not has_owner:
        text = f"{name} has different owners on the nodes: {first} and {others[0]}"
        raise not_safe(text, "choose one with --owner USER:GROUP")
    return replace(first, mode=mode_in_place_of(first.mode, source.mode))


def later_access(version: FileVersion, files: LocalFiles, *, is_new: bool) -> Access:
    """Return the default access of a managed file that is written again.

    It is that of the stored `version`, unless the file was made less readable by hand:
    on any node if the content `is_new`, and otherwise on all.
    """
    existing = [each.access for each in files.values() if each.access]
    narrower = [each for each in existing if _is_narrower(each, version.access)]
    if narrower and (is_new or len(narrower) == len(existing)):
        return least_readable(narrower)[0]
    return version.access


def _is_narrower(access: Access, other: Access) -> bool:
    is_part = other.has_readers_beyond(access) and not access.has_readers_beyond(other)
    return is_part or access.reach < other.reach


def refuse_exposure(name: str, mode: int, source_mode: int, files: LocalFiles) -> None:
    """Refuse a default mode by which every account could read a protected content."""
    if not is_public(mode):
        return
    hint = f"give --mode {mode:03o} if it has no password, or else a mode such as 640"
    if not is_public(source_mode):
        text = f"every account can read {name}, but not the file that would replace it"
        raise not_safe(text, hint)
    protected = [k for k, e in files.items() if e.access and e.has_closed_directory]
    exposed = [k for k, e in files.items() if not (e.access or e.has_closed_directory)]
    if protected and exposed:
        text = (
            f"a directory protects {name} on {abbreviate(protected)}, but every account"
            f" could read it on {abbreviate(exposed)}"
        )
        raise not_safe(text, hint)


def without_new_readers(
    earlier: FileVersion, managed: ManagedFile | None, files: LocalFiles
) -> FileVersion:
    """Return a version to go back to, with an access that gives its path no new reader.

    `managed` is what the cluster has at that path now, and `files` what the nodes have.
    """
    access = earlier.access
    if managed is not None:
        access = access.limited_to(managed.current.access)
    for each in files.values():
        if each.access is not None:
            access = access.limited_to(each.access)
    # An account without a name cannot be looked up on the nodes.
    owner, group = ("root" if e.isdigit() else e for e in (access.owner, access.group))
    return earlier.with_access(replace(access, owner=owner, group=group))


def kept_access_warning(name: str, earlier: FileVersion, written: FileVersion) -> str:
    """Say that `without_new_readers` has changed the access of a version."""
    return (
        f"{name} stays {written.access}, although that version was {earlier.access};"
        " `file install` with --mode and --owner changes that"
    )
