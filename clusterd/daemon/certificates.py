"""Renew this node's certificate and rotate the cluster CA.

A rotation has four stages, and every member completes one before the next begins:

1. BELIEVE: trust the new CA in addition to the old one.
2. SHOW: present a certificate issued by the new CA.
3. MEET: reconnect to all peers with that certificate.
4. FORGET: trust only the new CA, and close connections authenticated by the old one.

Members trust each other throughout, and an interrupted rotation can be repeated.
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from datetime import timedelta
from enum import Enum
from pathlib import Path

from clusterd.api.errors import RequestRefusedError, request_error
from clusterd.daemon.engine import Engine
from clusterd.host.clock import boot_time, wall_time
from clusterd.model.membership import Member
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.net import tls
from clusterd.net.certificate_checks import add_trusted_ca, needs_renewal, trust_only_ca
from clusterd.net.certificate_files import (
    has_ca_key,
    load_ca,
    load_credentials,
    save_ca_key,
    save_credentials,
)
from clusterd.net.errors import CertificateError, PeerUnreachableError
from clusterd.wire.codec import decode, encode

PREFIX = b"keys:"
DONE = b"done"
STAGE_TIMEOUT = 5.0
"""Seconds allowed for each member to complete a stage."""
ROTATION_LOCKOUT = 30.0
"""Seconds during which a second rotation is refused; longer than a rotation takes."""
RENEWAL_CHECK_INTERVAL = 86_400.0
RENEW_BEFORE = tls.NODE_CERTIFICATE_LIFETIME / 2


class Stage(Enum):
    """A stage of the CA rotation; see the module docstring."""

    BELIEVE = "believe"
    SHOW = "show"
    MEET = "meet"
    FORGET = "forget"


_STAGE_ACTIONS = {
    Stage.BELIEVE: "trusted the new CA",
    Stage.SHOW: "installed a certificate from the new CA",
    Stage.MEET: "reconnected to all peers",
    Stage.FORGET: "stopped trusting the old CA",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Exchange:
    """The peer request for one rotation stage, with the new CA as PEM."""

    stage: Stage
    certificate: str
    key: str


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
        self._reconnect: Callable[[], Awaitable[None]] | None = None
        self._rotation = ("", 0.0)

    def subscribe(
        self,
        *listeners: Callable[[tls.Credentials], None],
        reconnect: Callable[[], Awaitable[None]],
    ) -> None:
        """Register callbacks for new credentials, and one to reconnect to peers."""
        self._listeners, self._reconnect = listeners, reconnect

    async def renew_periodically(self) -> None:
        """Renew the certificate whenever it is due, until cancelled."""
        while True:
            await asyncio.sleep(RENEWAL_CHECK_INTERVAL)
            try:
                self.renew()
            except (OSError, CertificateError) as error:
                text = f"cannot renew the node certificate: {error}"
                self._log(Note(name="not-renewed", level=Level.ERROR, text=text))

    def renew(self, before: timedelta = RENEW_BEFORE) -> None:
        """Renew the certificate if it expires soon or is not yet valid."""
        if not has_ca_key(self._directory):
            return
        credentials, authority = load_credentials(self._directory), self.authority
        now = wall_time()
        if needs_renewal(credentials, authority.certificate, now, before):
            self._install(
                tls.renew_credentials(credentials, authority, self._addresses, now)
            )

    @property
    def authority(self) -> tls.CertificateAuthority:
        """The current signing CA."""
        return load_ca(self._directory)

    async def serve(self, sender: NodeName, request: bytes) -> bytes:
        """Run a stage for a peer; return DONE or an error message."""
        exchange = decode(Exchange, request.removeprefix(PREFIX))
        refusal = await self._run_stage(exchange)
        if not refusal:
            done = _STAGE_ACTIONS[exchange.stage]
            text = f"CA rotation: {done} at the request of {sender}"
            self._log(Note(name="audit", level=Level.NOTICE, text=text))
        return refusal.encode() or DONE

    async def _run_stage(self, exchange: Exchange) -> str:
        """Run one stage locally; return an error message, or "" on success."""
        new = exchange.certificate.encode()
        credentials = load_credentials(self._directory)
        match exchange.stage:
            case Stage.BELIEVE:
                other, at = self._rotation
                is_same = other in ("", exchange.certificate)
                if not is_same and boot_time() - at < ROTATION_LOCKOUT:
                    return (
                        "another CA rotation began less than"
                        f" {ROTATION_LOCKOUT:.0f} s ago"
                    )
                self._rotation = (exchange.certificate, boot_time())
                self._install(add_trusted_ca(credentials, new))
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
                assert self._reconnect is not None, "set by `subscribe`"
                await self._reconnect()
            case Stage.FORGET:
                self._install(trust_only_ca(credentials, new))
                self._rotation = ("", 0.0)
        return ""

    def _install(self, credentials: tls.Credentials) -> None:
        save_credentials(self._directory, credentials)
        for listener in self._listeners:
            listener(credentials)

    async def rotate_ca(self, engine: Engine) -> str:
        """Rotate the cluster CA and return its fingerprint."""
        authority = tls.create_ca(engine.identity.cluster, wall_time())
        for stage in Stage:
            wanted = Exchange(
                stage=stage,
                certificate=authority.certificate.decode(),
                key=authority.key.decode() if stage is Stage.SHOW else "",
            )
            await self._run_stage_everywhere(engine, wanted)
        return tls.fingerprint(authority.certificate)

    async def _run_stage_everywhere(self, engine: Engine, exchange: Exchange) -> None:
        """Run one stage on every member. Raises RequestRefusedError."""
        request = PREFIX + encode(exchange, Exchange)
        peers = [each.name for each in engine.peers()]
        results = await asyncio.gather(
            *(_request_stage(engine, e, request) for e in peers)
        )
        own = (engine.identity.name, await self._run_stage(exchange))
        done = [own, *zip(peers, results, strict=True)]
        errors = [f"{node}: {why}" for node, why in done if why]
        if errors:
            raise _rotation_error(exchange.stage, errors)


async def _request_stage(engine: Engine, node: NodeName, request: bytes) -> str:
    """Run one stage on a peer; return an error message, or "" on success."""
    try:
        response = await engine.network.request(node, request, STAGE_TIMEOUT)
    except PeerUnreachableError as error:
        return error.cause
    if response == b"{}":
        return "that node's clusterd version does not support CA rotation"
    return "" if response == DONE else response.decode()


def _rotation_error(stage: Stage, errors: list[str]) -> RequestRefusedError:
    is_harmless = stage is Stage.BELIEVE
    state = "the old CA remains in use" if is_harmless else "both CAs remain trusted"
    hint = (
        "retry when all members respond; to remove a dead member: clusterctl node"
        " remove NAME"
    )
    text = f"CA rotation incomplete, {state}: {'; '.join(errors)}"
    return request_error("E-KEYS", text, hint)
