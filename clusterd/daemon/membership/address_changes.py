"""Change the addresses of members, also while they cannot reach each other.

`clusterctl node address` stores overrides on the node where it runs. A node with an
override for itself announces it to its peers, which lets their Raft messages reach it,
and commits it as soon as there is quorum. A node therefore commits only its own
address, and only one on which it listens.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace

from clusterd.api.errors import not_safe, request_error, unknown_node
from clusterd.api.preconditions import require_distinct_addresses
from clusterd.daemon.engine.base import AnyEngine
from clusterd.daemon.engine.full import Engine
from clusterd.daemon.identity import save_identity
from clusterd.daemon.membership.advertised_address import (
    AddressError,
    local_links,
    reject_loopback_names,
)
from clusterd.daemon.paths import Paths
from clusterd.host.clock import steady_time, wall_time
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.net.addresses import complete_address, links_of
from clusterd.net.errors import NetworkError
from clusterd.state.command import SetAddress
from clusterd.wire.peer_calls import ANNOUNCE_ADDRESS, Cause, Failure

INTERVAL = 1.0
"""Seconds between checks for a new address, on this machine and in the log."""
_COMMIT_TIMEOUT = 3.0


async def check_addresses(
    wanted: Mapping[NodeName, str],
    current: Mapping[NodeName, str],
    own: NodeName,
    engine: AnyEngine | None,
) -> None:
    """Raise RequestRefusedError for a change that is unusable or would cut a link."""
    for name in wanted.keys() - current.keys():
        raise unknown_node(name, current)
    require_distinct_addresses(current, wanted)
    for each in engine.links() if engine is not None else ():
        is_changed = each.peer in wanted and wanted[each.peer] != current[each.peer]
        if is_changed and each.is_connected:
            raise not_safe(
                f"{each.peer} still responds at {each.address}",
                f"give {each.peer} its new address, then run the command there",
            )
    if own not in wanted:
        return
    if not await local_links(wanted[own]):
        raise request_error(
            "E-ADDRESS",
            f"this machine does not have the address {wanted[own]}",
            "configure the address first, or announce it ahead of a reboot: clusterctl"
            f" node link add {own} ADDRESS",
        )
    peer = next((v for k, v in {**current, **wanted}.items() if k != own), None)
    try:
        await asyncio.to_thread(reject_loopback_names, wanted[own], peer)
    except AddressError as error:
        raise request_error("E-ADDRESS", str(error)) from error


class AddressFollower:
    """Keeps a member's identity file and overrides in step with the log."""

    def __init__(
        self, engine: AnyEngine, paths: Paths, log: Callable[[Note], None]
    ) -> None:
        self._engine = engine
        self._paths = paths
        self._log = log
        self._seen: Mapping[NodeName, str] | None = None
        self._is_current = False
        self._failure = ""

    async def run(self) -> None:
        """Follow the addresses until cancelled."""
        while True:
            try:
                await self._step()
                self._failure = ""
            except (OSError, NetworkError) as error:
                if self._failure != str(error):
                    text = f"cannot follow an address change: {error}"
                    self._log(Note(name="no-link", level=Level.ERROR, text=text))
                self._failure = str(error)
            await asyncio.sleep(INTERVAL)

    async def _step(self) -> None:
        engine, name = self._engine, self._engine.identity.name
        logged = engine.logged_addresses if engine.has_leader() else None
        # A log that is still catching up passes through earlier addresses.
        self._is_current = logged is not None and logged == self._seen
        self._seen = logged
        before = (engine.overrides.active, engine.identity)
        address = engine.identity.address
        if logged is not None and self._is_current:
            engine.overrides.drop_outdated(logged, name)
            if (own := engine.local_member()) is not None:
                address = own.address
        address = engine.overrides.resolve({name: address})[name]
        if address != engine.identity.address:
            identity = replace(engine.identity, address=address)
            save_identity(self._paths.identity, identity)
            engine.identity = identity
            text = f"this node's address is now {address}"
            self._log(Note(name="address", level=Level.NOTICE, text=text))
        if before != (engine.overrides.active, engine.identity):
            engine.apply_addresses()


class ListeningAddressFollower(AddressFollower):
    """Also moves a full member's or witness's listeners, and publishes its address.

    `on_listening` is called in every round with the links that have a listener.
    """

    def __init__(
        self,
        engine: Engine,
        paths: Paths,
        log: Callable[[Note], None],
        on_listening: Callable[[tuple[str, ...]], Awaitable[None]],
    ) -> None:
        super().__init__(engine, paths, log)
        self._member = engine
        self._on_listening = on_listening
        self._tried: tuple[str, ...] = ()
        self._announced: dict[NodeName, tuple[str, int]] = {}

    async def serve_announcement(self, sender: NodeName, stated: str) -> Failure | None:
        """Use the address that a peer states for itself."""
        engine = self._member
        try:
            address = complete_address(stated)
            if engine.addresses().get(sender, address) != address:
                engine.overrides.update({sender: address}, engine.logged_addresses, "")
                engine.apply_addresses()
                text = f"{sender} reports that its address is {address}"
                self._log(Note(name="address", level=Level.NOTICE, text=text))
        except (OSError, NetworkError) as error:
            return Failure(str(error))
        return None

    async def _step(self) -> None:
        await super()._step()
        engine = self._member
        if self._is_current and engine.initial_links:
            engine.initial_links = ()
            engine.apply_addresses()
        name, links = engine.identity.name, links_of(engine.identity.address)
        appeared = await local_links(",".join(engine.network.unbound))
        if appeared != self._tried:
            self._tried = appeared
            await engine.network.update_listeners()
        if not (bound := tuple(e for e in links if e not in engine.network.unbound)):
            return
        override = engine.overrides.active.get(name)
        # A follower that missed its leader's change of address cannot respond to it.
        if override or engine.machine.facts(steady_time()).is_coordinator:
            connected = {each.peer for each in engine.links() if each.is_connected}
            await asyncio.gather(*map(self._announce, connected))
        logged = engine.logged_addresses.get(name)
        if override and override.address != logged and engine.has_leader():
            change = SetAddress(
                node=name,
                address=override.address,
                author=override.author,
                wall=wall_time(),
            )
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(engine.propose(change), _COMMIT_TIMEOUT)
        await self._on_listening(bound)

    async def _announce(self, peer: NodeName) -> None:
        engine = self._member
        address = engine.addresses().get(engine.identity.name)
        if address is None or self._announced.get(peer) == (
            news := (address, engine.state().term)
        ):
            return
        failure = await engine.calls.call(ANNOUNCE_ADDRESS, peer, address)
        if failure is None or failure.cause is not Cause.UNREACHABLE:
            self._announced[peer] = news
