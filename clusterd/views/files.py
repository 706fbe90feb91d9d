"""The `files` check of `cluster health`: files that differ between nodes.

Managed files are compared with the replicated state. Other agents and the
configuration files that resources name are compared between the nodes.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence

from clusterd.model.agent import AgentMetadata, AgentName
from clusterd.model.configuration import Configuration
from clusterd.model.inheritance import possible_params
from clusterd.model.managed_file import paths_in
from clusterd.model.membership import Member
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import Primitive, Resource, primitives_of
from clusterd.state.bans import is_banned
from clusterd.state.documents import Verdict
from clusterd.state.files import describe
from clusterd.state.hosts import hosts_of
from clusterd.state.local.file_reports import FileState, NodeFiles
from clusterd.state.name_lists import abbreviate
from clusterd.state.remotes.projection import project
from clusterd.state.replicated import Replicated

_CONFIG_PARAMETER = re.compile(r"conf|cfg", re.IGNORECASE)
_CONFIG_PATH = re.compile(r"^/etc/|\.(conf|cfg|cnf|ini|toml|ya?ml)$")
_GROUPS_LISTED = 4

_Finding = tuple[Verdict, str, str]


def managed_stamps(state: Replicated, member: Member) -> dict[str, str]:
    """Return the stamps of the managed files that a member should have."""
    if not state.files or member.is_witness:
        return {}
    view = project(state, member.name, member.raft_id) if member.is_remote else state
    return {each.name: each.stamp for each in view.files}


def compared_files(
    state: Replicated, metadata: Mapping[AgentName, AgentMetadata]
) -> dict[str, list[Resource]]:
    """Return the unmanaged agents and configuration files, and who uses them."""
    configuration = state.configuration
    managed = {each.name for each in state.files}
    # Only the active node sees the files on a mount that the cluster manages.
    mounts = tuple(
        each.params["directory"].rstrip("/") + "/"
        for each in configuration.primitives()
        if each.agent.type == "Filesystem" and "directory" in each.params
    )
    found: dict[str, list[Resource]] = {}
    for top in configuration.resources:
        names = {
            name
            for each in primitives_of(top)
            for name in _files_of(configuration, each, metadata.get(each.agent))
        }
        for name in sorted(names - managed):
            if not name.startswith(mounts):
                found.setdefault(name, []).append(top)
    return found


def compared_by_node(
    state: Replicated, compared: Mapping[str, Sequence[Resource]]
) -> dict[NodeName, list[str]]:
    """Return the compared files of the resources that each node may run."""
    found: dict[NodeName, list[str]] = {}
    for name, users in compared.items():
        for node in {e.name for top in users for e in hosts_of(state, top.name)}:
            found.setdefault(node, []).append(name)
    return found


def file_findings(
    state: Replicated,
    compared: Mapping[str, Sequence[Resource]],
    reports: Sequence[NodeFiles],
) -> Iterator[_Finding]:
    """Yield the severity, description and suggested fix of each difference."""
    for file in state.files:
        yield from _managed_findings(file.name, reports)
        yield from _exposure(file.name, reports)
        for name in file.current.resources:
            if state.configuration.top_of(ResourceName(name)) is None:
                text = f"file {file.name} is meant for {name}, which is not configured"
                fix = f"clusterctl file install FILE {file.name} --resource NAME"
                yield "warning", text, fix
    for name, users in compared.items():
        yield from _differences(state, name, users, reports)
    # The checks `links` and `remotes` report the nodes that do not respond at all.
    for each in reports:
        if each.error:
            text = f"the files of {each.node} could not be checked: {each.error}"
            yield "warning", text, f"on {each.node}: clusterctl cluster health"


def _files_of(
    configuration: Configuration, primitive: Primitive, metadata: AgentMetadata | None
) -> Iterator[str]:
    if primitive.agent.provider != "clusterd":  # The check `versions` covers those.
        yield str(primitive.agent)
    params, *conditional = possible_params(configuration, primitive)
    balancers = tuple(f"{each.name}-" for each in configuration.load_balancers)
    if metadata is not None and not primitive.name.startswith(balancers):
        defaults = {e.name: e.default for e in metadata.parameters if e.default}
    else:
        defaults = {}
    private = {*primitive.private}
    for name, value in {**defaults, **params}.items():
        if name in private or any(e.get(name) != params.get(name) for e in conditional):
            continue
        is_config = _CONFIG_PARAMETER.search(name)
        yield from (e for e in paths_in(value) if is_config or _CONFIG_PATH.search(e))


def _managed_findings(name: str, reports: Sequence[NodeFiles]) -> Iterator[_Finding]:
    nodes: dict[tuple[FileState, str], list[str]] = {}
    for each in reports:
        report = each.managed.get(name)
        if report is not None and report.state is not FileState.CURRENT:
            nodes.setdefault((report.state, report.detail), []).append(each.node)
    what, rewrite = describe(name), f"clusterctl file sync {name}"
    for (state, detail), names in nodes.items():
        where = abbreviate(names)
        match state:
            case FileState.EDITED:
                yield "warning", f"{what} was changed on {where}: {detail}", rewrite
            case FileState.MISSING:
                yield "error", f"{what} was deleted on {where}", rewrite
            case FileState.FAILED:
                text = f"{what} cannot be written on {where}: {detail}"
                yield "error", text, "remove the cause; the node retries by itself"
            case _:
                text = f"{what} is not yet written on {where}"
                yield "warning", text, f"clusterctl file show {name}"


def _exposure(name: str, reports: Sequence[NodeFiles]) -> Iterator[_Finding]:
    """Report a public file that has replaced a private one."""
    originals = {
        each.node: local.private_original
        for each in reports
        if (local := each.local.get(name)) and local.private_original
        if not local.has_closed_directory
    }
    if originals:
        node, saved = next(iter(originals.items()))
        yield (
            "warning",
            f"every account can read file {name}, unlike the one that it has replaced"
            f" on {abbreviate(originals)}",
            f"clusterctl file install {name} --mode 640 --owner USER:GROUP, and change"
            f" its passwords; if it has none, delete {saved} on {node}",
        )


def _differences(
    state: Replicated,
    name: str,
    users: Sequence[Resource],
    reports: Sequence[NodeFiles],
) -> Iterator[_Finding]:
    is_agent = not name.startswith("/")
    digests = {
        each.node: each.digests[name]
        for each in reports
        # The check `agents` reports a missing agent.
        if name in each.digests and (each.digests[name] or not is_agent)
    }
    if len({*digests.values()}) < 2:
        return
    groups: dict[str, list[str]] = {}
    for node, digest in digests.items():
        if not all(is_banned(each, node, state) for each in users):
            groups.setdefault(digest, []).append(node)
    if len(groups) < 2:
        return
    used_by = abbreviate(each.name for each in users)
    text = f"{describe(name)} (used by {used_by}) differs: {_describe_groups(groups)}"
    if not is_agent:
        fix = f"on the node with the right version: clusterctl file install {name}"
    elif name.startswith(("ocf:", "fence:")):
        fix = f"upgrade its package, or: clusterctl agent install FILE --name {name}"
    else:
        fix = "install the same version on these nodes"
    yield "warning", text, fix


def _describe_groups(groups: Mapping[str, Iterable[str]]) -> str:
    present = [abbreviate(nodes) for digest, nodes in groups.items() if digest]
    parts = [
        f"{'another' if number else 'one'} version on {nodes}"
        for number, nodes in enumerate(present[:_GROUPS_LISTED])
    ]
    if len(present) > _GROUPS_LISTED:
        parts.append(f"{len(present) - _GROUPS_LISTED} more versions")
    if "" in groups:
        parts.append(f"missing on {abbreviate(groups[''])}")
    return "; ".join(parts)
