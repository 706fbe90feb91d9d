"""The API method that changes the addresses of members."""

import asyncio
import contextlib

from clusterd.api.arguments import Texts
from clusterd.api.context import RequestContext
from clusterd.api.errors import (
    from_refusal,
    needs_full_member,
    request_error,
    usage_error,
)
from clusterd.api.registry import MethodGroup, Remote
from clusterd.api.responses import AddressesDocument
from clusterd.model.names import NodeName
from clusterd.model.user import Role
from clusterd.net.addresses import complete_address
from clusterd.net.errors import NetworkError
from clusterd.state.command import SetAddress
from clusterd.state.join_claims import check_remote_address, virtual_ip_at

methods = MethodGroup("Addresses")

_POLL_INTERVAL = 0.05


@methods.add("node-address", Role.ADMIN, remote=Remote.SERVED, has_dry_run=True)
async def change_addresses(
    context: RequestContext, *, addresses: Texts
) -> AddressesDocument:
    """Tell this node the new addresses of members; `addresses` lists `NAME=ADDRESS`.

    Needs no quorum, and also works while the daemon waits for its address. A full
    member or witness commits its own address once it has quorum. A remote member's is
    committed by the full member that gets the request. `nodes` lists `name`, `address`
    and whether it was `committed` within half of the request's timeout.
    """
    backend, wanted = context.backend, _parse(addresses)
    state, own = backend.state(), backend.live().node
    if backend.live().waiting is None:
        context.state()
    if backend.remote_name() in wanted:
        raise needs_full_member(own, "change its own address")
    remotes = {
        each.name: wanted[each.name] for each in state.remotes if each.name in wanted
    }
    for name, address in wanted.items():
        if name in remotes and (refusal := check_remote_address(state, name, address)):
            raise from_refusal(refusal)
        if owner := virtual_ip_at(state, address):
            raise request_error("E-ADDRESS", f"{address} is the address of {owner}")
    if remotes:
        context.require_quorum()
    author = context.request.author
    if others := {k: v for k, v in wanted.items() if k not in remotes}:
        await context.await_change(
            backend.override_addresses(others, author), has_checks=True
        )
    for name, address in remotes.items():
        if not _is_committed(context, name, address):
            wall = backend.now_wall()
            await context.commit(
                SetAddress(node=name, address=address, author=author, wall=wall)
            )
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(context.request.timeout / 2):
            # The engine may not run yet, so there is no event to wait for.
            while not all(_is_committed(context, *e) for e in wanted.items()):  # noqa: ASYNC110
                await asyncio.sleep(_POLL_INTERVAL)
    return {
        "nodes": [
            {"name": k, "address": v, "committed": _is_committed(context, k, v)}
            for k, v in wanted.items()
        ]
    }


def _is_committed(context: RequestContext, name: NodeName, address: str) -> bool:
    member = context.backend.state().member(name)
    return member is not None and member.address == address


def _parse(assignments: tuple[str, ...]) -> dict[NodeName, str]:
    wanted: dict[NodeName, str] = {}
    for each in assignments:
        name, _, address = each.partition("=")
        if not name or not address:
            raise usage_error(f"`{each}` is not NAME=HOST[:PORT]")
        if name in wanted:
            hint = "separate the addresses of several links with commas"
            raise usage_error(f"node {name} is given twice", hint)
        try:
            wanted[NodeName(name)] = complete_address(address)
        except NetworkError as error:
            raise usage_error(error.text) from None
    return wanted
