"""Collect health data from this node and its peers for `cluster health`."""

import asyncio
import contextlib
import os
import shutil
import socket
from collections.abc import Iterator
from dataclasses import replace

from clusterd import __version__
from clusterd.daemon.engine.base import AnyEngine
from clusterd.daemon.engine.full import Engine
from clusterd.daemon.paths import Paths
from clusterd.host.agent_files import find_agent
from clusterd.host.clock import boot_time, is_synchronised, wall_time
from clusterd.host.path_mtu import PingUnavailableError, find_dropped_packet_size
from clusterd.host.secret_files import PREFIX as SECRET_PREFIX
from clusterd.host.secret_files import missing_secrets
from clusterd.host.task_limit import task_limit
from clusterd.host.unit_boot import enabled_units
from clusterd.model.configuration import Configuration
from clusterd.model.inheritance import plain_params
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName
from clusterd.net.addresses import links_of, split_address
from clusterd.net.certificate_checks import certificate_ends
from clusterd.net.certificate_files import load_credentials
from clusterd.net.errors import PeerUnreachableError
from clusterd.net.statistics import LinkStatistics
from clusterd.state.formats import FORMAT_2, FORMAT_3
from clusterd.state.vitals import Vitals, VitalsResponse
from clusterd.wire.codec import Codec, encode
from clusterd.wire.errors import DecodingError
from clusterd.wire.untrusted import decode_for_display

PREFIX = b"vitals"
PEER_TIMEOUT = 1.0
"""Seconds allowed for a peer's response, including its own pings."""
ECHO_TIMEOUT = 0.3

_VITALS = Codec[Vitals](Vitals)


async def collect_vitals(
    engine: AnyEngine | None, paths: Paths
) -> tuple[VitalsResponse, ...]:
    """Return the health data of all members, this node's first.

    On a remote member or outside a cluster (`engine` is None), return
    that of this machine only.
    """
    if engine is None:
        node = NodeName(socket.gethostname().partition(".")[0])
        return (VitalsResponse(node=node, vitals=_machine_vitals(node, paths)),)
    if not isinstance(engine, Engine):
        return (await _query_local(engine, paths),)
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(_query_local(engine, paths))]
        for member in (*engine.peers(), *engine.state().remotes):
            tasks.append(group.create_task(_query_member(engine, member)))
            await asyncio.sleep(0)  # There may be a thousand.
    return tuple(each.result() for each in tasks)


async def _query_local(engine: AnyEngine, paths: Paths) -> VitalsResponse:
    vitals = await _member_vitals(engine, paths)
    return VitalsResponse(node=engine.identity.name, vitals=vitals)


async def serve(engine: AnyEngine, paths: Paths, request: bytes) -> bytes:
    """Serve a peer's health request; `{}` for a variant of a newer version."""
    if request != PREFIX:
        return b"{}"
    vitals = await _member_vitals(engine, paths)
    if engine.state().format < FORMAT_2:  # An older member rejects unknown fields.
        vitals = replace(vitals, enabled_units={}, ca_ends_wall=None)
    if engine.state().format < FORMAT_3:
        vitals = replace(vitals, task_limit=None)
    return encode(vitals, Vitals)


def _machine_vitals(node: NodeName, paths: Paths) -> Vitals:
    """Return the health data that needs no cluster membership."""
    disk = shutil.disk_usage(paths.data)
    return Vitals(
        node=node,
        version=__version__,
        wall=wall_time(),
        is_synchronised=is_synchronised(),
        disk_free=disk.free,
        disk_size=disk.total,
        is_punctual=os.sched_getscheduler(0) == os.SCHED_RR,
        task_limit=task_limit(),
    )


async def _member_vitals(engine: AnyEngine, paths: Paths) -> Vitals:
    ends = certificate_ends(load_credentials(paths.keys))
    state = engine.state()
    peers = {
        m.name: m.address for m in state.full_members if m.name != engine.identity.name
    }
    links = engine.links()
    sizes = await asyncio.gather(*map(_lost_size, peers.values()))
    missing = {
        str(each.agent)
        for each in state.configuration.primitives()
        if find_agent(each.agent, paths.agents) is None
    }
    return replace(
        _machine_vitals(engine.identity.name, paths),
        certificate_ends_wall=ends.node_wall,
        ca_ends_wall=ends.ca_wall,
        has_filter=engine.machine.facts(boot_time()).has_filter,
        links={
            name: _link_error([e for e in links if e.peer == name]) for name in peers
        },
        lost_sizes={
            name: size for name, size in zip(peers, sizes, strict=True) if size
        },
        enabled_units=await asyncio.to_thread(enabled_units, state.configuration),
        missing_agents=tuple(sorted(missing)),
        missing_secrets=missing_secrets(
            paths.secrets,
            ()
            if engine.identity.is_witness
            else possible_secret_references(state.configuration),
        ),
    )


def possible_secret_references(configuration: Configuration) -> Iterator[str]:
    """Yield the values that can refer to a secret."""
    for each in configuration.primitives():
        yield from plain_params(configuration, each).values()
    for balancer in configuration.load_balancers:
        yield from (SECRET_PREFIX + name for name in balancer.secrets)


def _link_error(links: list[LinkStatistics]) -> str:
    if not links:
        return "no connection was attempted"
    if any(each.is_connected for each in links):
        return ""
    return links[0].last_error or "not connected yet"


async def _lost_size(address: str) -> int | None:
    """Return a packet size that a link to `address` drops (an MTU fault), or None."""
    for each in links_of(address):
        host, _ = split_address(each)
        with contextlib.suppress(PingUnavailableError):
            lost = await find_dropped_packet_size(host, ECHO_TIMEOUT)
            if lost is not None:
                return lost
    return None


async def _query_member(engine: Engine, member: Member) -> VitalsResponse:
    node = member.name
    if member.state is not MemberState.ONLINE:
        return VitalsResponse(node=node, error=f"it is {member.state.value}")
    sent_at = wall_time()
    try:
        response = await engine.request(node, PREFIX, PEER_TIMEOUT)
        now = wall_time()
        vitals = replace(decode_for_display(_VITALS, response), node=node)
    except PeerUnreachableError as error:
        return VitalsResponse(node=node, error=error.cause)
    except DecodingError:
        return VitalsResponse(
            node=node, error="its clusterd version does not support health checks"
        )
    return VitalsResponse(
        node=node,
        vitals=vitals,
        clock_offset=vitals.wall - (sent_at + now) / 2,
        clock_uncertainty=(now - sent_at) / 2,
    )
