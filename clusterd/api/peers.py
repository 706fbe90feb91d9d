"""Ask nodes from an API handler, with the requests of `wire.peer_calls`.

`ask` and `ask_members` serve every request. The other functions are those that several
handlers share.
"""

import socket
from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import TypeVar

from clusterd.api.backend import Backend
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.state.local.builds import PROCESSES, BuildsDocument, unavailable_builds
from clusterd.state.local.file_reports import FileQuery, NodeFiles
from clusterd.state.local.haproxy_reports import ProxyStatistics
from clusterd.state.local.vitals import VitalsResponse
from clusterd.wire import peer_calls
from clusterd.wire.peer_calls import Cause, Failure, PeerCall, Responses, Secret

Q = TypeVar("Q")
R = TypeVar("R")

TOO_OLD_TO_RELOAD = "its daemon is too old to be reloaded by this command"


async def ask(
    backend: Backend, call: PeerCall[Q, R], node: NodeName, request: Q
) -> R | Failure:
    """Run a request on one node, which may be this one."""
    return (await backend.gather(call, {node: request})).by_node[node]


async def ask_members(
    backend: Backend,
    call: PeerCall[Q, R],
    request: Q,
    only: Collection[str] | None = None,
) -> Responses[R]:
    """Run a request on this node, then on the members that serve it, or `only` some.

    A member that is not online counts as unreachable. A remote member, or a node
    outside a cluster, asks only itself.
    """
    state = backend.state()
    own = backend.live().node or NodeName(socket.gethostname().partition(".")[0])
    members = (*state.full_members, *(state.remotes if call.on_remote else ()))
    states = {own: MemberState.ONLINE}
    if backend.remote_name() is None:
        states |= {each.name: each.state for each in members if each.name != own}
    nodes = [each for each in states if only is None or each in only]
    found = await backend.gather(
        call, {each: request for each in nodes if states[each] is MemberState.ONLINE}
    )
    absent = {e: Failure(f"it is {states[e].value}", Cause.UNREACHABLE) for e in nodes}
    return Responses({**absent, **found.by_node}, found.round_trips)


async def collect_vitals(backend: Backend) -> tuple[VitalsResponse, ...]:
    """Return the health data of every member; this node comes first."""
    found, responses = await ask_members(backend, peer_calls.VITALS, ""), []
    for node, vitals in found.by_node.items():
        if isinstance(vitals, Failure):
            responses.append(VitalsResponse(node=node, error=vitals.text))
            continue
        sent, received = found.round_trips.get(node, (vitals.wall, vitals.wall))
        response = VitalsResponse(
            node=node,
            vitals=replace(vitals, node=node),
            clock_offset=vitals.wall - (sent + received) / 2,
            clock_uncertainty=(received - sent) / 2,
        )
        responses.append(response)
    return tuple(responses)


async def collect_builds(
    backend: Backend, only: Collection[str] | None = None
) -> list[BuildsDocument]:
    """Return the builds on every member, or `only` on some."""
    found = await ask_members(backend, peer_calls.BUILDS, None, only)
    documents: list[BuildsDocument] = []
    for node, report in found.by_node.items():
        if not isinstance(report, Failure):
            document = BuildsDocument(
                name=node,
                installed=report.installed,
                running={k: v for k, v in report.running.items() if k in PROCESSES},
                reloading=report.is_reloading,
                error=report.error,
                unavailable="",
                manual=False,
            )
        elif report.cause is Cause.UNSUPPORTED:
            member = backend.state().member(node)
            old = member.version if member and member.version else "0.1.0"
            document = unavailable_builds(node, TOO_OLD_TO_RELOAD, old=old)
        else:
            document = unavailable_builds(node, report.text)
        documents.append(document)
    return documents


async def inspect_files(
    backend: Backend, queries: Mapping[NodeName, FileQuery]
) -> tuple[NodeFiles, ...]:
    """Ask each of these nodes about its files."""
    found = await backend.gather(peer_calls.FILE_REPORT, queries)
    return tuple(
        NodeFiles(node=node, error=files.text)
        if isinstance(files, Failure)
        else replace(files, node=node, error="")
        for node, files in found.by_node.items()
    )


async def proxy_statistics(
    backend: Backend, node: NodeName, balancer: ResourceName
) -> ProxyStatistics:
    """Return the statistics of a declared load balancer's proxy on `node`."""
    found = await ask(backend, peer_calls.PROXY_STATISTICS, node, balancer)
    return ProxyStatistics(trouble=found.text) if isinstance(found, Failure) else found


async def store_secret(
    backend: Backend, name: str, value: str | None
) -> tuple[NodeName, ...]:
    """Store a secret (None deletes it); return the full members that missed it.

    Raises OSError, before any other node is asked, if this node cannot store it.
    """
    own, secret = backend.live().node, Secret(name=name, value=value)
    if isinstance(await ask(backend, peer_calls.SECRET, own, secret), Failure):
        return (own,)
    # A witness may hold secrets from an older version, so it gets the deletions.
    others = {
        each.name: secret
        for each in backend.state().full_members
        if each.name != own and (value is None or not each.is_witness)
    }
    return tuple((await backend.gather(peer_calls.SECRET, others)).failures)
