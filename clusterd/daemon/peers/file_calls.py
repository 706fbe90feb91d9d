"""Peer requests about managed files: a node's report, and a file's content."""

import asyncio
from collections.abc import Mapping

from clusterd.daemon.engine.base import AnyEngine
from clusterd.daemon.engine.file_download import CONTENT
from clusterd.daemon.engine.full import Engine
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.net.errors import PeerUnreachableError
from clusterd.state.file_reports import FileQuery, NodeFiles
from clusterd.state.files import find_file
from clusterd.state.remotes.projection import project
from clusterd.wire.codec import Codec
from clusterd.wire.errors import DecodingError
from clusterd.wire.untrusted import decode_for_display

REPORT = b"file-report:"
PEER_TIMEOUT = 1.0
"""Seconds allowed for a report, in addition to the wait that the query asks for."""

_QUERY = Codec[FileQuery](FileQuery)
_REPORT = Codec[NodeFiles](NodeFiles)


async def collect_reports(
    engine: AnyEngine, queries: Mapping[NodeName, FileQuery]
) -> tuple[NodeFiles, ...]:
    """Send each member its query; return the responses in the same order."""
    async with asyncio.TaskGroup() as group:
        tasks = []
        for node, query in queries.items():
            tasks.append(group.create_task(_query(engine, node, query)))
            await asyncio.sleep(0)  # There may be a thousand.
    return tuple(each.result() for each in tasks)


async def serve_report(engine: AnyEngine, request: bytes) -> bytes:
    """Serve a member's `FileQuery`."""
    query = _QUERY.decode(request.removeprefix(REPORT))
    return _REPORT.encode(await engine.files.inspect(query))


async def serve_content(engine: Engine, sender: NodeName, request: bytes) -> bytes:
    """Return the content of a file in a remote member's view, or else nothing."""
    state, name = engine.state(), request.removeprefix(CONTENT).decode(errors="replace")
    member, file = state.member(sender), find_file(state, name)
    if member is None or file is None:
        return b""
    is_needed = find_file(project(state, sender, member.raft_id), file.name)
    return file.current.content if is_needed else b""


async def _query(engine: AnyEngine, node: NodeName, query: FileQuery) -> NodeFiles:
    member, seconds = engine.state().member(node), query.seconds + PEER_TIMEOUT
    try:
        if node == engine.identity.name:
            return await asyncio.wait_for(engine.files.inspect(query), seconds)
        if member is None or member.state is not MemberState.ONLINE:
            return NodeFiles(node=node, error="it is not online")
        if not isinstance(engine, Engine):
            return NodeFiles(node=node, error="a remote member cannot ask it")
        response = await engine.request(node, REPORT + _QUERY.encode(query), seconds)
        found = decode_for_display(_REPORT, response)
    except TimeoutError:
        return NodeFiles(node=node, error="reading its files timed out")
    except PeerUnreachableError as error:
        return NodeFiles(node=node, error=error.cause)
    except DecodingError:
        return NodeFiles(node=node, error="it does not report its files")
    return NodeFiles(node=node, managed=found.managed, digests=found.digests)
