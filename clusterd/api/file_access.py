"""Give a version of a managed file a mode and an owner that expose nothing."""

from collections.abc import Mapping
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
from clusterd.model.managed_file import FileVersion
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.state.local.file_reports import FileQuery, LocalFile
from clusterd.state.name_lists import abbreviate
from clusterd.state.replicated import Replicated

LocalFiles = Mapping[NodeName, LocalFile]


async def local_files(
    context: RequestContext, name: str, after: Replicated
) -> LocalFiles:
    """Ask the online nodes that have the file in `after` what is at its path now."""
    stamps = await stamps_by_node(after)
    queries = {
        each.name: FileQuery(described=(name,))
        for each in after.hosts
        if each.state is MemberState.ONLINE and name in stamps[each.name]
    }
    found = await inspect_files(context.backend, queries)
    return {each.node: each.local[name] for each in found if name in each.local}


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
    silent = [
        each.name
        for each in state.hosts
        if each.state is MemberState.ONLINE and not each.is_remote
        if each.name not in files
    ]
    # COMPAT(0.6.0): An old daemon refuses the query.
    if silent and state.format >= FILE_ACCESS_FORMAT:
        text = f"{abbreviate(silent)} did not say who may read {name}"
        raise not_safe(text, "repeat the command, or give --mode and --owner")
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
    narrower = [each for each in existing if each.reach < version.access.reach]
    if narrower and (is_new or len(narrower) == len(existing)):
        return least_readable(narrower)[0]
    return version.access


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


def without_new_readers(earlier: FileVersion, current: FileVersion) -> FileVersion:
    """Return a version to go back to, with the current access if that is narrower."""
    if earlier.access.reach > current.access.reach:
        return earlier.with_access(current.access)
    return earlier
