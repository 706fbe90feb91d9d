"""PeerNetwork: everything one node sends to and hears from the other members."""

import asyncio
import contextlib
import secrets
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from dataclasses import replace

import grpc

from clusterd.membership.heartbeat import LinkMessage, Renew, RenewAck
from clusterd.membership.standing import Standing
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.net.addresses import format_address, links_of, split_address
from clusterd.net.authorization import Authorizer
from clusterd.net.certificate_checks import check_credentials, is_trusted
from clusterd.net.channels import CONNECT_DEADLINE
from clusterd.net.errors import NetworkError, PeerUnreachableError
from clusterd.net.grpc_errors import describe_rpc_error
from clusterd.net.inbound import InboundStreams
from clusterd.net.local_node import LocalNode
from clusterd.net.peer import Peer
from clusterd.net.server import PeerHandlers, PeerServer
from clusterd.net.statistics import LinkStatistics, PeerStatistics, TrafficCounters
from clusterd.net.streams import StreamKind
from clusterd.net.tls import Credentials
from clusterd.raft.message import Message
from clusterd.wire.errors import WireError
from clusterd.wire.frame import Frame, RaftBatch
from clusterd.wire.raft import estimate_size

_GRACE = 0.2
"""Seconds a stopping server lets requests finish."""


class PeerNetwork:
    """Streams to all other members, and a server for theirs.

    Callbacks run in the event loop, must not block, and get the sender that the
    certificate proved. `on_raft` gets what came together, and must itself refuse a
    message whose `sender` number is not that node's. Sending never blocks and never
    fails: what cannot be sent soon is lost and counted.

    Only what `net.authorization` allows reaches a callback. `standing` classifies a
    peer by name and Raft ID; `on_removed` gets a peer that reports our own removal.
    """

    def __init__(
        self,
        name: NodeName,
        credentials: Credentials,
        bind: str,
        *,
        raft_id: int,
        standing: Callable[[NodeName, int], Standing],
        on_removed: Callable[[NodeName], None],
        on_raft: Callable[[NodeName, tuple[Message, ...]], None],
        on_link: Callable[[NodeName, LinkMessage], None],
        on_request: Callable[[NodeName, bytes], Awaitable[bytes]],
        log: Callable[[Note], None],
        wall: Callable[[], float],
        heartbeat: float = 0.25,
        instance: str | None = None,
    ) -> None:
        self._local = LocalNode(
            node=name,
            instance=instance or secrets.token_hex(8),
            credentials=credentials,
            heartbeat=heartbeat,
            wall=wall,
            log=log,
            raft_id=raft_id,
            on_removed=on_removed,
        )
        self._authorizer = Authorizer(standing)
        self._own_address = bind
        self._on_raft = on_raft
        self._on_link = on_link
        self._peers: dict[NodeName, Peer] = {}
        self._peer_counters: dict[NodeName, TrafficCounters] = {}
        self._background_tasks: set[asyncio.Task[None]] = set()
        self._inbound = InboundStreams(self._local.silence_timeout)
        self._handlers = PeerHandlers(
            on_frame=self._handle_frame,
            on_large=lambda sender, message: self._handle_frame(
                sender, RaftBatch((message,))
            ),
            on_request=on_request,
            on_connect=self._skip_backoff,
            counters=self._counters_of,
        )
        self._servers: dict[str, PeerServer] = {}
        self.port = 0
        """The port in use, once started; of interest when `bind` says 0."""

    async def start(self) -> None:
        """Listen.

        Raises CertificateFault if our own credentials are not good, NetFault if
        the address cannot be had.
        """
        local = self._local
        check_credentials(local.credentials, local.node, local.wall())
        self._own_address = ",".join(
            [await self._listen(each) for each in links_of(self._own_address)]
        )
        self.port = split_address(links_of(self._own_address)[0])[1]

    async def _listen(self, address: str) -> str:
        """Serve `address`; return it with the port that was taken."""
        server = PeerServer(
            self._local, self._inbound, self._authorizer, self._handlers
        )
        port = server.listen(address)
        taken = format_address(split_address(address)[0], port)
        self._servers[taken] = server
        await server.start()
        return taken

    async def _update_listeners(self) -> None:
        """Serve the addresses this node has now; one that fails is told."""
        wanted = links_of(self._own_address)
        for address in wanted:
            if address not in self._servers:
                try:
                    await self._listen(address)
                except NetworkError as error:
                    note = Note(name="no-link", level=Level.ERROR, text=str(error))
                    self._local.log(note)
        for address in self._servers.keys() - set(wanted):
            await self._servers.pop(address).stop(_GRACE)

    def set_credentials(self, credentials: Credentials) -> None:
        """Show and believe these from the next connection on.

        Whoever came in by an authority that is believed no more is put out.
        """
        self._local.credentials = credentials
        for stream in list(self._inbound.streams()):
            if not is_trusted(stream.certificate, credentials.trusted_cas):
                stream.close()

    async def reconnect_all(self) -> None:
        """Dial everybody again, with the certificates of now; then drop the old."""
        await asyncio.gather(*(self._reconnect(each) for each in list(self._peers)))

    async def _reconnect(self, name: NodeName) -> None:
        old = self._peers[name]
        fresh = Peer(
            self._local, name, old.address, self._counters_of(name), self._handle_frame
        )
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(CONNECT_DEADLINE):
                await fresh.wait_connected()
        if self._peers.get(name) is old:
            self._peers[name], fresh = fresh, old
        self._run_in_background(fresh.stop())

    async def stop(self) -> None:
        """Hang up everywhere. Afterwards this object is of no more use."""
        self.set_peers({})
        for stream in list(self._inbound.streams()):
            stream.close()  # By themselves streams outlast any grace.
        await asyncio.gather(*(each.stop(_GRACE) for each in self._servers.values()))
        await asyncio.gather(*self._background_tasks, return_exceptions=True)

    def set_peers(self, peers: Mapping[NodeName, str]) -> None:
        """From now on these are the others, with their `host:port`.

        Several with commas are several links to one peer. Our own name may be among
        them: that is where we listen. Who is not named any more is not dialled any
        more; an unchanged peer keeps its streams.
        """
        own = peers.get(self._local.node, self._own_address)
        if own != self._own_address:
            self._own_address = own
            self._run_in_background(self._update_listeners())
        wanted = {n: a for n, a in peers.items() if n != self._local.node}
        for name, peer in list(self._peers.items()):
            if wanted.get(name) != peer.address:
                del self._peers[name]
                self._run_in_background(peer.stop())
        for name, address in wanted.items():
            if name not in self._peers:
                counters = self._counters_of(name)
                self._peers[name] = Peer(
                    self._local, name, address, counters, self._handle_frame
                )

    def send_raft(self, to: NodeName, message: Message) -> None:
        """Send a consensus message, or lose it.

        Who leads may have joined while this node was away: until the log has told where
        it is, answers go back on the stream that it dialled.
        """
        peer = self._peers.get(to)
        if peer is not None:
            peer.send_raft(message)
            return
        queue = self._inbound.reply_queue(to, StreamKind.RAFT)
        lost = 1 if queue is None else queue.put(message, estimate_size(message))
        self._counters_of(to).dropped += lost

    def send_link(self, to: NodeName, message: LinkMessage) -> None:
        """Send a renewal or an answer, or lose it."""
        peer = self._peers.get(to)
        queue = None
        if isinstance(message, RenewAck):
            # An answer takes the way of the question: that stream works, or the
            # question would not be here.
            queue = self._inbound.pop_ack_queue(to, message.sequence)
        if queue is None and (peer is None or not peer.is_linked):
            # While our own attempts to reach a peer are in their back-off, the
            # stream it dialled carries everything.
            queue = self._inbound.reply_queue(to, StreamKind.LINK)
        if queue is not None:
            self._counters_of(to).dropped += queue.put(message)
            return
        if peer is None:
            self._counters_of(to).dropped += 1
        else:
            peer.send_link(message)

    async def request(self, to: NodeName, body: bytes, timeout: float) -> bytes:  # noqa: ASYNC109  # A deadline of gRPC's.
        """Return the other node's answer. Raises PeerUnreachable."""
        peer = self._peers.get(to)
        if peer is None:
            raise PeerUnreachableError(to, "it is not a member, or not known here yet")
        try:
            return await peer.request(body, timeout)
        except grpc.aio.AioRpcError as error:
            cause = describe_rpc_error(error, peer.address, self._local)
            raise PeerUnreachableError(to, cause) from None
        except WireError as error:
            raise PeerUnreachableError(to, f"it answers nonsense: {error}") from None

    def statistics(self) -> Mapping[NodeName, PeerStatistics]:
        """Return the counters of every peer there was since the start."""
        found = {}
        for name, counters in self._peer_counters.items():
            peer = self._peers.get(name)
            found[name] = counters.snapshot()
            if peer is not None:
                quality = peer.active_link.quality
                found[name] = replace(
                    found[name],
                    connected=peer.is_linked,
                    rtt=quality.rtt,
                    last_error=quality.last_error,
                )
        return found

    def links(self) -> list[LinkStatistics]:
        """Return each way to each peer, as it is now."""
        now = asyncio.get_running_loop().time()
        return [
            LinkStatistics(
                peer=name,
                address=link.address,
                is_connected=link.is_linked,
                is_flapping=link.quality.is_flapping(now),
                rtt=link.quality.rtt,
                loss=link.quality.loss(now),
                last_error=link.quality.last_error,
            )
            for name, peer in sorted(self._peers.items())
            for link in peer.links
        ]

    def _handle_frame(self, sender: NodeName, frame: Frame) -> None:
        match frame:
            case Renew() | RenewAck():
                if self._authorizer.allows_heartbeat(sender, frame):
                    self._on_link(sender, frame)
            case RaftBatch(messages):
                allows = self._authorizer.allows_raft
                if allowed := tuple(e for e in messages if allows(sender, e)):
                    self._on_raft(sender, allowed)
            case _:
                pass  # Courtesy out of turn means nothing and harms nobody.

    def _skip_backoff(self, node: NodeName) -> None:
        peer = self._peers.get(node)
        if peer is not None:
            peer.skip_backoff()

    def _counters_of(self, node: NodeName) -> TrafficCounters:
        return self._peer_counters.setdefault(node, TrafficCounters())

    def _run_in_background(self, ending: Coroutine[object, object, None]) -> None:
        task = asyncio.create_task(ending)
        self._background_tasks.add(task)
        task.add_done_callback(self._background_tasks.discard)
