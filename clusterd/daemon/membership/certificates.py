"""Renew this node's certificate, watch its expiry, and run its part of a CA rotation.

A full member signs its own certificate. A witness or remote member has no CA key and
sends a signing request to a member that does.

A rotation has four stages, and every member completes one before the next begins:

1. BELIEVE: trust the new CA in addition to the old one.
2. SHOW: present a certificate issued by the new CA.
3. MEET: reconnect to all peers with that certificate.
4. FORGET: trust only the new CA, and close connections authenticated by the old one.

Members trust each other throughout, and an interrupted rotation can be repeated.
"""

import asyncio
import random
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

from clusterd.daemon.engine.base import AnyEngine
from clusterd.daemon.paths import Paths
from clusterd.daemon.peers.dispatch import PeerDispatcher
from clusterd.host.clock import steady_time, wall_time
from clusterd.model.membership import Member
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.net import tls
from clusterd.net.ca_extension import EXTENSION, fetch_extended_ca
from clusterd.net.certificate_checks import (
    add_trusted_ca,
    certificate_ends,
    check_credentials,
    expiry_wall,
    issuing_ca,
    needs_renewal,
    split_certificates,
    start_wall,
    trust_only_ca,
)
from clusterd.net.certificate_files import (
    delete_ca_key,
    has_ca_key,
    load_ca,
    load_credentials,
    save_ca_key,
    save_credentials,
)
from clusterd.net.errors import CertificateError, NetworkError
from clusterd.state.enrolment import may_hold_ca_key
from clusterd.state.replicated import Replicated
from clusterd.views.certificates import certificate_problems
from clusterd.wire.peer_calls import SIGN, Exchange, Failure, Stage

ROTATION_LOCKOUT = 30.0
"""Seconds after the last stage during which another node's rotation is refused."""
RENEWAL_CHECK_INTERVAL = 86_400.0
RENEWAL_RETRY_INTERVAL = 1.0
"""Seconds; it doubles with each failure, up to an hour."""
_RETRY_INTERVAL_MAX = 3600.0
RENEW_BEFORE = tls.NODE_CERTIFICATE_LIFETIME / 2
EXPIRY_CHECK_INTERVAL = 60.0
"""Seconds between checks while the CA is too new to be extended."""
_URGENT_INTERVAL = 2.0
_REMOTE_INTERVAL = 15.0
"""The most seconds between checks otherwise; there may be many remote members."""
_FETCH_BEFORE = 600.0
"""Seconds before the CA's end from which the other members are asked for theirs."""
_ALWAYS = 2 * tls.NODE_CERTIFICATE_LIFETIME

_STAGE_ACTIONS = {
    Stage.BELIEVE: "trusted the new CA",
    Stage.SHOW: "installed a certificate from the new CA",
    Stage.MEET: "reconnected to all peers",
    Stage.FORGET: "stopped trusting the old CA",
}


def sign_for(
    member: Member, request: bytes, authority: tls.CertificateAuthority
) -> bytes:
    """Sign the key of a witness or remote member. Raises CertificateError."""
    if member.key_digest not in ("", tls.requested_key_digest(request)):
        raise CertificateError(f"this is not the key that {member.name} joined with")
    subject = tls.CertifiedMember(
        name=member.name, kind=member.kind, raft_id=member.raft_id
    )
    return tls.issue_restricted_certificate(authority, request, subject, wall_time())


class CertificateManager:
    """Manages this node's certificate and trusted CAs, on disk and in use."""

    def __init__(
        self, directory: Path, addresses: Sequence[str], log: Callable[[Note], None]
    ) -> None:
        """`addresses` are this node's links, which its certificate lists."""
        self._directory = directory
        self._log = log
        self._addresses = addresses
        self._listeners: tuple[Callable[[tls.Credentials], None], ...] = ()
        self._calls: PeerDispatcher | None = None
        self._reconnect: Callable[[], Awaitable[None]] | None = None
        self._rotation = ("", "", 0.0)
        self._changing = asyncio.Lock()

    def subscribe(
        self,
        *listeners: Callable[[tls.Credentials], None],
        calls: PeerDispatcher,
        reconnect: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        """Register callbacks for new credentials, and one to reconnect to peers."""
        self._listeners, self._calls, self._reconnect = listeners, calls, reconnect

    async def renew_periodically(self, state: Callable[[], Replicated]) -> None:
        """Renew the certificate whenever it is due, until cancelled."""
        pause = RENEWAL_RETRY_INTERVAL
        while True:
            await asyncio.sleep(pause)
            try:
                if has_ca_key(self._directory):
                    self.renew()
                else:
                    await self._renew_through_voter(state())
            except (OSError, NetworkError) as error:
                text = f"cannot renew the node certificate: {error}"
                self._log(Note(name="not-renewed", level=Level.ERROR, text=text))
                pause = min(2 * pause, _RETRY_INTERVAL_MAX)
            else:
                pause = RENEWAL_CHECK_INTERVAL

    def renew(self, before: timedelta = RENEW_BEFORE) -> None:
        """Sign a new certificate if one is due and this node has the CA key."""
        if not has_ca_key(self._directory):
            return
        credentials = load_credentials(self._directory)
        authority, now = load_ca(self._directory), wall_time()
        if needs_renewal(credentials, authority.certificate, now, before):
            self._install(
                tls.renew_credentials(credentials, authority, self._addresses, now)
            )

    def set_addresses(self, addresses: Sequence[str]) -> None:
        """List these links in the certificate from now on, if this node signs it."""
        if tuple(addresses) != tuple(self._addresses):
            self._addresses = addresses
            self.renew(before=_ALWAYS)

    def reload(self) -> None:
        """Use the stored credentials, which another writer has changed."""
        self._publish(load_credentials(self._directory))

    async def _renew_through_voter(self, state: Replicated) -> None:
        """Have a voter sign a new certificate if one is due. Raises NetworkError."""
        credentials = load_credentials(self._directory)
        ca = issuing_ca(credentials)
        if not needs_renewal(credentials, ca, wall_time(), RENEW_BEFORE):
            return
        failure = NetworkError("no voter is known yet")
        for voter in (e for e in state.full_members if e.has_vote and not e.is_witness):
            try:
                async with self._changing:
                    current = issuing_ca(load_credentials(self._directory))
                    await self._install_signed(voter.name, current)
            except NetworkError as error:
                failure = error
            else:
                return
        raise failure

    async def _install_signed(self, signer: NodeName, ca: bytes) -> None:
        """Install a certificate that `signer` issues with `ca`. Raises NetworkError."""
        assert self._calls is not None, "set by `subscribe`"
        old = load_credentials(self._directory)
        name = tls.common_name(old.certificate)
        signed = await self._calls.call(
            SIGN, signer, tls.signing_request(old.key, name)
        )
        if isinstance(signed, Failure):
            text = f"{signer} did not sign the certificate: {signed.text}"
            raise CertificateError(text)
        new = replace(add_trusted_ca(old, ca), certificate=signed)
        check_credentials(trust_only_ca(new, ca), name, wall_time())
        self._install(new)

    async def serve_signing(
        self, state: Replicated, sender: NodeName, request: bytes
    ) -> bytes | Failure:
        """Sign a certificate for the sender's own name, kind and ID."""
        member = state.member(sender)
        if member is None or may_hold_ca_key(member, state):
            text = "only witnesses and remote members have their certificates signed"
            return Failure(text)
        if not has_ca_key(self._directory):
            return Failure("it has no CA key")
        try:
            return sign_for(member, request, load_ca(self._directory))
        except CertificateError as error:
            return Failure(error.text)

    async def serve_stage(self, sender: NodeName, exchange: Exchange) -> Failure | None:
        """Run a stage for a peer."""
        if refusal := await self.run_stage(sender, exchange):
            return Failure(refusal)
        done = _STAGE_ACTIONS[exchange.stage]
        text = f"CA rotation: {done} at the request of {sender}"
        self._log(Note(name="audit", level=Level.NOTICE, text=text))
        return None

    async def run_stage(self, driver: NodeName, exchange: Exchange) -> str:
        """Run one stage of the rotation that `driver` runs; return an error, or ""."""
        other, by, at = self._rotation
        if other not in ("", exchange.certificate):
            if exchange.stage is not Stage.BELIEVE:
                return f"{by} has begun another CA rotation"
            # A node runs one rotation at a time, so its earlier one has ended.
            if by != driver and steady_time() - at < ROTATION_LOCKOUT:
                return f"{by} began a rotation less than {ROTATION_LOCKOUT:.0f} s ago"
        self._rotation = (exchange.certificate, driver, steady_time())
        try:
            async with self._changing:
                await self._change_credentials(driver, exchange)
        except NetworkError as error:
            return error.text
        return ""

    async def _change_credentials(self, driver: NodeName, exchange: Exchange) -> None:
        new = exchange.certificate.encode()
        credentials = load_credentials(self._directory)
        match exchange.stage:
            case Stage.BELIEVE:
                self._install(add_trusted_ca(credentials, new))
            case Stage.SHOW if not exchange.key:
                await self._install_signed(driver, new)
                delete_ca_key(self._directory)
            case Stage.SHOW:
                authority = tls.CertificateAuthority(
                    certificate=new, key=exchange.key.encode()
                )
                save_ca_key(self._directory, authority)
                both, now = add_trusted_ca(credentials, new), wall_time()
                self._install(
                    tls.renew_credentials(both, authority, self._addresses, now)
                )
            case Stage.MEET:
                if self._reconnect is not None:
                    await self._reconnect()
            case Stage.FORGET:
                self._install(trust_only_ca(credentials, new))
                self._rotation = ("", "", 0.0)

    def _install(self, credentials: tls.Credentials) -> None:
        save_credentials(self._directory, credentials)
        self._publish(credentials)

    def _publish(self, credentials: tls.Credentials) -> None:
        for listener in self._listeners:
            listener(credentials)


async def watch_expiry(
    engine: AnyEngine,
    paths: Paths,
    manager: CertificateManager,
    log: Callable[[Note], None],
) -> None:
    """Warn before certificates expire, and take up an extension of the CA.

    A warning counts days, so it is logged once a day.
    """
    name, logged = engine.identity.name, set[str]()
    trusted = load_credentials(paths.keys).trusted_cas
    longest = _REMOTE_INTERVAL if engine.identity.is_remote else _URGENT_INTERVAL
    while True:
        authorities = split_certificates(trusted)
        left = min(map(expiry_wall, authorities)) - wall_time()
        if wall_time() < max(map(start_wall, authorities)):
            left = 0.0  # Not valid yet, which an extension also corrects.
        try:
            if left < _FETCH_BEFORE:
                peers = (v for k, v in engine.addresses().items() if k != name)
                await fetch_extended_ca(paths.keys, peers)
            credentials = load_credentials(paths.keys)
            if credentials.trusted_cas != trusted:
                manager.reload()
                manager.renew()
                trusted = credentials.trusted_cas
            ends = certificate_ends(credentials)
            found = {
                f"{each['text']}; hint: {each['next']}": Level[each["severity"].upper()]
                for each in certificate_problems(
                    engine.state(), name, ends, wall_time()
                )
            }
        except (OSError, NetworkError) as error:
            found = {f"cannot check the certificates: {error}": Level.ERROR}
        for text in sorted(found.keys() - logged):
            log(Note(name="certificate-expiry", level=found[text], text=text))
        logged = set(found)
        is_near = left < EXTENSION.total_seconds()
        pause = random.uniform(1.0, longest)  # noqa: S311  # Jitter.
        await asyncio.sleep(pause if is_near else EXPIRY_CHECK_INTERVAL)
