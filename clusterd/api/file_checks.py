"""Ask the nodes about their files, for `cluster health` and the file methods."""

import asyncio
import contextlib
from collections.abc import Collection

from clusterd.api.backend import Backend
from clusterd.api.peers import inspect_files
from clusterd.model.agent import AgentMetadata, AgentName
from clusterd.model.format_changes import FILE_ACCESS_FORMAT
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.state.documents import HealthCheckDocument
from clusterd.state.local.file_reports import FileQuery
from clusterd.state.replicated import Replicated
from clusterd.views.files import (
    compared_by_node,
    compared_files,
    file_findings,
    managed_stamps,
)
from clusterd.views.health import check_documents

METADATA_TIMEOUT = 1.0
"""Seconds; without an agent's metadata, the defaults of its parameters are skipped."""


async def stamps_by_node(state: Replicated) -> dict[NodeName, dict[str, str]]:
    """Return the stamps of the managed files that each node should have."""
    found = {}
    for member in state.hosts:
        found[member.name] = managed_stamps(state, member)
        if member.is_remote and state.files:
            await asyncio.sleep(0)  # There may be a thousand.
    return found


async def check_files(
    backend: Backend, responding: Collection[NodeName]
) -> list[HealthCheckDocument]:
    """Return the `files` check of those nodes; none if this node cannot make it."""
    state, live = backend.state(), backend.live()
    own = state.member(live.node)
    if own is None or own.is_witness:
        return []
    metadata: dict[AgentName, AgentMetadata] = {}
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(METADATA_TIMEOUT):
            used = {each.agent for each in state.configuration.primitives()}
            metadata = {each.name: each for each in await backend.agents(used)}
    compared = compared_files(state, metadata)
    names, stamps = compared_by_node(state, compared), await stamps_by_node(state)
    public = tuple(
        each.name
        for each in state.files
        if not each.is_agent and each.current.access.is_public
        if state.format >= FILE_ACCESS_FORMAT
    )
    queries = {
        each.name: FileQuery(
            stamps=stamps[each.name],
            compared=tuple(names.get(each.name, ())),
            described=() if each.is_remote else public,  # It may run an old version.
        )
        for each in state.hosts
        if each.name in responding
        and each.state is MemberState.ONLINE
        and (stamps[each.name] or each.name in names)
    }
    findings = file_findings(state, compared, await inspect_files(backend, queries))
    ok_text = "agents and the files in their parameters are the same on every node"
    if live.is_remote:
        ok_text = "this node's managed files are current"
    return check_documents(
        "files", ok_text, [*findings], is_limited=bool(state.remotes)
    )
