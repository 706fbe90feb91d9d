"""Switch between no membership, a full one and a remote one: join, start, leave."""

import asyncio
import contextlib
import shutil
import socket
import traceback
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path

from clusterd.api.backend import BootstrapOptions, ClusterMembership, JoinOptions
from clusterd.api.dry_run import stop_if_dry_run
from clusterd.api.errors import (
    from_refusal,
    no_cluster,
    not_safe,
    request_error,
    waiting_error,
)
from clusterd.api.protocol import Exit
from clusterd.api.tls_server import TlsServer
from clusterd.daemon.engine.base import AnyEngine
from clusterd.daemon.engine.raft_storage import FIRST_RAFT_ID
from clusterd.daemon.identity import NodeIdentity, load_identity
from clusterd.daemon.membership import enrolment
from clusterd.daemon.membership.address_changes import check_addresses
from clusterd.daemon.membership.advertised_address import (
    AddressError,
    advertised_address,
    reject_loopback_names,
)
from clusterd.daemon.membership.base import Membership
from clusterd.daemon.membership.full import FullMembership
from clusterd.daemon.membership.leave import release_alone, release_lease
from clusterd.daemon.membership.remote import RemoteMembership
from clusterd.daemon.membership.startup import (
    Startup,
    UnusableDataError,
    explaining_unusable_data,
)
from clusterd.daemon.paths import Paths
from clusterd.daemon.systemd import notify
from clusterd.host.helpers.shutdown import shut_down_helpers
from clusterd.host.helpers.supervisor import end_unused_forks
from clusterd.host.storage.errors import StorageError, is_disk_full
from clusterd.host.storage.secret_files import LAST_LOADED
from clusterd.host.storage.secret_store import STAGED
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.net import tls
from clusterd.net.addresses import links_of
from clusterd.net.certificate_checks import issuing_ca
from clusterd.net.certificate_files import (
    load_credentials,
    save_credentials,
    stored_certificate_ends,
)
from clusterd.net.errors import NetworkError
from clusterd.net.token import parse_token
from clusterd.node.effects import Stop
from clusterd.safety.timing import DEFAULT, parse_timing
from clusterd.state.join_claims import shared_link
from clusterd.state.local.local_view import CertificateEnds
from clusterd.state.name_lists import abbreviate
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Refused, Reply
from clusterd.wire import peer_calls


class Lifecycle:
    """Starts and ends this node's `membership`, which is None outside a cluster."""

    def __init__(
        self,
        paths: Paths,
        log: Callable[[Note], None],
        on_stop: Callable[[Stop], None],
        *,
        is_realtime: bool,
    ) -> None:
        """Without `is_realtime` priority, the shortest timing profile is refused."""
        self._paths = paths
        self._log = log
        self._on_stop = on_stop
        self._is_realtime = is_realtime
        self.busy = asyncio.Lock()
        """Held while the membership changes, and by whatever must not overlap that."""
        self._tls_server: TlsServer | None = None
        self._joins: set[asyncio.Task[ClusterMembership]] = set()
        self._destroyed: asyncio.Task[tuple[NodeName, ...]] | None = None
        self._delayed_start: asyncio.Task[None] | None = None
        self.startup: Startup | None = None
        """Set while this member waits for space, its address or a valid certificate."""
        self.membership: Membership[AnyEngine] | None = None

    @property
    def any_engine(self) -> AnyEngine | None:
        """The engine of a full or remote member; None outside a cluster."""
        return None if self.membership is None else self.membership.engine

    @property
    def identity(self) -> NodeIdentity | None:
        """This member's identity, also while it waits; None outside a cluster."""
        holder = self.any_engine or self.startup
        return None if holder is None else holder.identity

    @property
    def full(self) -> FullMembership:
        """The membership, for operations that are only called on a full member."""
        assert isinstance(self.membership, FullMembership), "the API has checked that"
        return self.membership

    async def start(
        self, tls_server: TlsServer, *, was_disk_full: bool = False
    ) -> None:
        """Resume this node's membership, if it has one. Raises UnusableDataError.

        `tls_server` listens whenever the node is a member, also after a later join.
        """
        self._tls_server = tls_server
        identity = load_identity(self._paths.identity)
        if identity is None:
            return
        startup = Startup(self._paths, identity, self._log, was_disk_full=was_disk_full)
        with explaining_unusable_data(identity, self._paths.data):
            if await startup.check():
                await self._start_membership(identity, startup.links)
            else:
                self.startup = startup
                self._delayed_start = asyncio.create_task(self._start_later(startup))

    async def _start_later(self, startup: Startup) -> None:
        identity = startup.identity
        try:
            with explaining_unusable_data(identity, self._paths.data):
                await startup.wait()
                async with self.busy:
                    await self._start_membership(identity, startup.links)
        except (UnusableDataError, StorageError, NetworkError, OSError) as error:
            self._on_stop(Stop(reason=str(error), restart=is_disk_full(error)))
        except Exception:  # noqa: BLE001  # A bug must not leave the node waiting.
            self._on_stop(Stop(reason=traceback.format_exc()))
        else:
            address = (*startup.links, identity.address)[0]
            text = f"{identity.name} of cluster {identity.cluster} at {address}"
            self._log(Note(name="started", level=Level.NOTICE, text=text))

    async def override_addresses(
        self, wanted: Mapping[NodeName, str], author: str
    ) -> None:
        """Use these addresses until the log has them. Raises RequestRefusedError."""
        async with self.busy:
            engine, startup = self.any_engine, self.startup
            holder: AnyEngine | Startup
            if engine is not None:
                holder, logged = engine, engine.logged_addresses
            elif startup is not None:
                holder, logged = startup, startup.logged_addresses()
            else:
                raise no_cluster()
            own, current = holder.identity.name, holder.overrides.resolve(logged)
            await check_addresses(wanted, current, own, engine)
            stop_if_dry_run()
            holder.overrides.update(wanted, logged, author)
            if engine is not None:
                engine.apply_addresses()

    def certificate_ends(self) -> CertificateEnds | None:
        """Return until when this member's certificates are usable, if it has any."""
        try:
            return stored_certificate_ends(self._paths.keys)
        except (NetworkError, OSError):
            return None

    async def stop(self) -> None:
        """Stop the engine and the listeners; resources keep running."""
        if self._delayed_start is not None:
            async with self.busy if self.startup else contextlib.nullcontext():
                self._delayed_start.cancel()
        if self._tls_server is not None:
            await self._tls_server.close()
        await self._stop_membership()

    async def _stop_membership(self) -> None:
        """Stop the engine and the listeners; open API requests are still answered."""
        watcher = self._destroyed
        if watcher is not None and watcher is not asyncio.current_task():
            watcher.cancel()
        if self.membership is not None:
            await self.membership.stop()

    async def bootstrap(self, options: BootstrapOptions) -> ClusterMembership:
        """Create the CA, the initial log and the identity, and start the engine."""
        async with self.busy:
            self._require_no_cluster()
            identity = NodeIdentity(
                cluster=options.cluster,
                name=options.node or _host_name(),
                raft_id=FIRST_RAFT_ID,
                timing=self._timing_profile(options.timing),
                address=await _address(options.address, None),
            )
            stop_if_dry_run()
            enrolment.create_cluster(self._paths, identity)
            await self._start_membership(identity)
            # Only an online member can admit others.
            await self.full.engine.wait_until(lambda state: _is_online(state, identity))
            return self._summary(identity, (identity.name,))

    async def join(self, options: JoinOptions) -> ClusterMembership:
        """Join an existing cluster with a token and start the engine."""
        identity = self.identity
        if identity is not None and (identity.is_witness or self.any_engine):
            try:
                parse_token(options.token)
            except NetworkError as error:
                raise _already_member(identity, error) from error
            stop_if_dry_run()
            if identity.is_witness:
                return await self._recertify_witness(identity, options.token)
            return await asyncio.shield(self._start_joining_again(options.token))
        async with self.busy:
            self._require_no_cluster()
            try:
                return await self._join(options)
            except NetworkError as error:
                raise request_error("E-JOIN", str(error)) from error

    async def _join(self, options: JoinOptions) -> ClusterMembership:
        token = parse_token(options.token)
        name = options.node or _host_name()
        address = await _address(options.address, token.addresses[0])
        stop_if_dry_run()
        identity = await enrolment.enrol(
            self._paths, token, name, address, is_witness=options.is_witness
        )
        await self._start_membership(identity)
        joined = self._summary(identity, tuple(node for _, node, _ in identity.seeds))
        return replace(joined, warning=_reused_address_warning(identity))

    async def _recertify_witness(
        self, identity: NodeIdentity, token: str
    ) -> ClusterMembership:
        """Get a new certificate for a witness's key; it keeps its log and its vote."""
        try:
            joined = await enrolment.enrol_again(
                self._paths, parse_token(token), identity
            )
        except NetworkError as error:
            raise _already_member(identity, error) from error
        save_credentials(self._paths.keys, joined.credentials)
        if self.membership is not None:
            self.membership.certificates.reload()
        return self._summary(identity, tuple(e.node for e in joined.reply.members))

    def _start_joining_again(self, token: str) -> asyncio.Task[ClusterMembership]:
        """Run `_join_again` in a task: it must not be cancelled between two engines."""
        task = asyncio.create_task(self._join_again(token))
        self._joins.add(task)
        task.add_done_callback(self._on_joined_again)
        return task

    def _on_joined_again(self, task: asyncio.Task[ClusterMembership]) -> None:
        self._joins.discard(task)
        if not task.cancelled() and (error := task.exception()) is not None:
            text = f"cannot join as a remote member: {error}"
            self._log(Note(name="not-joined", level=Level.ERROR, text=text))

    async def _join_again(self, token: str) -> ClusterMembership:
        """Get a remote member's certificate, and restart the engine with it."""
        async with self.busy:
            engine = self.any_engine
            if engine is None:
                raise no_cluster()
            old, paths = engine.identity, self._paths
            engine.is_leaving = True  # The voters report a converted node as removed.
            try:
                joined = await enrolment.enrol_again(paths, parse_token(token), old)
            except NetworkError as error:
                engine.is_leaving = False
                raise _already_member(old, error) from error
            await self._stop_membership()
            try:
                identity = enrolment.save_remote_membership(paths, joined, old.address)
                await self._start_membership(identity)
            except OSError as error:
                self._on_stop(
                    Stop(reason=f"cannot restart as a remote member: {error}")
                )
                raise
            return self._summary(identity, tuple(n for _, n, _ in identity.seeds))

    async def _serve_conversion(self, sender: NodeName, token: str) -> None:
        text = f"converting this node to a remote member at the request of {sender}"
        self._log(Note(name="audit", level=Level.NOTICE, text=text))
        _ = self._start_joining_again(token)

    async def leave(self, author: str, *, is_alone: bool) -> Reply:
        """Drain this node, remove it from the cluster and delete its local data.

        With `is_alone` the removal is not committed: there is no quorum, or this
        node's log has diverged from a peer's. The secrets then stay, unless the node
        was removed before, because no other copy may be left.
        """
        async with self.busy:
            if self.startup is not None:
                await self._abandon(self.startup)
                return Accepted(index=0)
            assert self.membership is not None, "only called inside a cluster"
            engine = self.membership.engine
            reply: Reply = Accepted(index=engine.state().index)
            has_successors = not is_alone or bool(engine.removal())
            if is_alone:
                await release_alone(engine, author)
            else:
                engine.is_leaving = True
                try:
                    reply = await self.membership.leave(author)
                finally:
                    engine.is_leaving = engine.local_member() is None
            if not isinstance(reply, Refused):
                if has_successors:
                    engine.secrets.stop()
                    await engine.secrets.close()
                    self._delete(engine.secrets.store.replicated_files())
                await self._end_membership(engine)
            return reply

    async def destroy(self, author: str) -> tuple[NodeName, ...]:
        """Destroy the cluster; return the members that did not confirm.

        Raises RequestRefusedError.
        """
        if self.startup is not None:
            async with self.busy:
                if (startup := self.startup) is not None:
                    _require_only_member(startup)
                    stop_if_dry_run()
                    await self._abandon(startup)
                    self._delete(_all_files(self._paths.secrets))
                    return ()
        stop_if_dry_run()
        destroyed = self._destroyed
        assert destroyed is not None, "created with the membership"
        refusal = await self.full.destruction.request(author)
        if refusal is not None:
            raise from_refusal(refusal)
        return await asyncio.shield(destroyed)

    async def _delete_when_destroyed(
        self, membership: Membership[AnyEngine]
    ) -> tuple[NodeName, ...]:
        engine = membership.engine
        origin, missed = await membership.wait_until_destroyed()
        text = (
            f"cluster {engine.identity.cluster} destroyed by {origin}; deleting this"
            " node's identity, keys, Raft log, secrets and saved scheduler inputs"
        )
        self._log(Note(name="audit", level=Level.NOTICE, text=text))
        async with self.busy:
            await release_lease(engine)
            # Delete secrets before the log: after a crash, replay resumes the deletion.
            engine.secrets.stop()
            await engine.secrets.close()
            self._delete(_all_files(self._paths.secrets))
            await self._end_membership(engine)
        return missed

    async def _end_membership(self, engine: AnyEngine) -> None:
        """Stop the engine and helpers, and delete the identity, keys and log."""
        engine.stop_helpers()
        await self._stop_membership()
        self.membership = None
        self._delete_membership(engine.identity)

    async def _abandon(self, startup: Startup) -> None:
        """End the membership of a node that is waiting, and so has no engine."""
        assert self._delayed_start is not None, "it is set together with `startup`"
        self._delayed_start.cancel()
        await asyncio.wait([self._delayed_start])
        paths = self._paths
        self._delete([paths.file_index])
        self._delete_membership(startup.identity)
        self.startup = None
        notify("STATUS=")
        await asyncio.to_thread(shut_down_helpers, paths.guard, paths.runner)

    def _delete_membership(self, identity: NodeIdentity) -> None:
        paths = self._paths
        text = f"deleting this node's membership of {identity.cluster}, keys and log"
        self._log(Note(name="membership-deleted", level=Level.NOTICE, text=text))
        if identity.is_remote:
            self._delete(_all_files(paths.secrets))
        self._delete(_all_files(paths.transitions))
        self._delete([paths.address_overrides, paths.removal, paths.secret_index])
        self._delete([*_all_files(paths.secrets / STAGED), paths.alerts])
        self._delete(_all_files(paths.secrets / LAST_LOADED))
        paths.identity.unlink(missing_ok=True)  # Before the log, and it must succeed.
        log_files = paths.log.parent.glob(paths.log.name + "*")
        self._delete([*_all_files(paths.keys), *log_files, paths.view])
        paths.reserve().delete()
        shutil.rmtree(paths.boot_blocks, ignore_errors=True)
        shutil.rmtree(paths.balancers, ignore_errors=True)

    def _delete(self, files: list[Path]) -> None:
        for file in files:
            try:
                file.unlink(missing_ok=True)
            except OSError as error:
                text = f"cannot delete {file}: {error.strerror}; delete it by hand"
                self._log(Note(name="not-deleted", level=Level.ERROR, text=text))

    async def _start_membership(
        self, identity: NodeIdentity, links: tuple[str, ...] = ()
    ) -> None:
        """Start as a full or remote member; a full one listens on `links` at first."""
        self.membership = None
        paths, log, on_stop = self._paths, self._log, self._on_stop
        new: Membership[AnyEngine]
        if identity.is_remote:
            enrolment.delete_full_member_data(paths)
            new = RemoteMembership(paths, identity, log, on_stop)
        else:
            assert self._tls_server is not None, "`start` comes first"
            links = links or links_of(identity.address)
            new = FullMembership(paths, identity, log, on_stop, self._tls_server, links)
            new.engine.calls.handlers.add(peer_calls.CONVERT, self._serve_conversion)
        await new.start_engine()
        # After the tasks that the engine has created, which start its helpers.
        asyncio.get_running_loop().call_soon(end_unused_forks)
        self.membership, self.startup = new, None
        await new.start_services()
        self._destroyed = asyncio.create_task(self._delete_when_destroyed(new))

    def _require_no_cluster(self) -> None:
        if self.startup is not None and self.startup.obstacle is not None:
            raise waiting_error(self.startup.obstacle, may_abandon=True)
        if self.any_engine is not None:
            cluster = self.any_engine.identity.cluster
            raise request_error(
                "E-IN-CLUSTER", f"this node is already a member of {cluster}"
            )

    def _timing_profile(self, requested: str) -> str:
        if not requested:
            return DEFAULT.name
        try:
            timing = parse_timing(requested)
        except ValueError as error:
            raise request_error("E-USAGE", str(error)) from None
        if timing.is_strict and not self._is_realtime:
            raise not_safe(
                f"timing profile {timing.name} needs real-time priority, which this"
                " daemon does not have",
                "start the daemon with the packaged clusterd.service",
            )
        return timing.name

    def _summary(
        self, identity: NodeIdentity, members: tuple[NodeName, ...]
    ) -> ClusterMembership:
        authority = issuing_ca(load_credentials(self._paths.keys))
        return ClusterMembership(
            cluster=identity.cluster,
            node=identity.name,
            fingerprint=tls.fingerprint(authority),
            members=members,
            is_remote=identity.is_remote,
        )


def _already_member(identity: NodeIdentity, error: NetworkError) -> Exception:
    text = f"this node is already a member of {identity.cluster}: {error}"
    return request_error("E-IN-CLUSTER", text, "", Exit.CONFLICT)


def _require_only_member(startup: Startup) -> None:
    """Raise RequestRefusedError if other members would have to agree."""
    own = startup.identity.name
    known = {each.name for each in startup.stored_state().members}
    if others := (known or {name for _, name, _ in startup.identity.seeds}) - {own}:
        raise not_safe(
            f"{own} is waiting to take part, and cannot destroy the cluster on"
            f" {abbreviate(sorted(others))}",
            "run on each node: clusterctl cluster leave --override quorum",
        )


def _is_online(state: Replicated, identity: NodeIdentity) -> bool:
    member = state.member(identity.name)
    return member is not None and member.state is MemberState.ONLINE


async def _address(requested: str, peer_address: str | None) -> str:
    try:
        address = advertised_address(requested, peer_address)
        await asyncio.to_thread(reject_loopback_names, address, peer_address)
    except AddressError as error:
        raise request_error("E-ADDRESS", str(error)) from error
    return address


def _host_name() -> NodeName:
    return NodeName(socket.gethostname().partition(".")[0])


def _all_files(directory: Path) -> list[Path]:
    return [each for each in directory.rglob("*") if each.is_file()]


def _reused_address_warning(identity: NodeIdentity) -> str:
    """Name a member that had the address of a node before it joined; usually empty.

    That is no reason to refuse: a rebuilt host joins before its old name is removed.
    """
    for _, name, address in identity.seeds:
        if name != identity.name and (link := shared_link(identity.address, address)):
            return (
                f"member {name} has the same address, {link}, and must not run there"
                f" again; if this node replaces it: clusterctl node remove {name}"
            )
    return ""
