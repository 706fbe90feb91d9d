"""A member's certificates: renewed in time, the authority exchanged by command.

An exchange has four stages, each done by every member before the next begins: believe
the new authority too; show a certificate of the new one; dial everybody anew with it;
believe only that, and hang up on whoever came in by the old one.
Everybody believes everybody all the while, and what was interrupted can be done again.
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from datetime import timedelta
from enum import Enum
from pathlib import Path

from clusterd.api.faults import RequestRefused
from clusterd.api.protocol import Fault
from clusterd.daemon.engine import Engine
from clusterd.host.clock import boot_time, wall_time
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.net import tls
from clusterd.net.faults import CertificateFault, PeerUnreachable
from clusterd.net.keyring import (
    load_authority,
    load_credentials,
    save_authority_key,
    save_credentials,
)
from clusterd.net.trust import believing, believing_only, is_due
from clusterd.wire.codec import decode, encode

QUESTION = b"keys:"
DONE = b"done"
PATIENCE = 5.0
"""Seconds each member has for a stage."""
EXCLUSIVE = 30.0
"""Seconds in which no other exchange may begin: longer than one can take."""
LOOK_EVERY = 86_400.0
RENEW_BEFORE = tls.NODE_LIFE / 2


class Stage(Enum):
    """What a member is asked to do."""

    BELIEVE = "believe"
    SHOW = "show"
    MEET = "meet"
    FORGET = "forget"


@dataclass(frozen=True, slots=True, kw_only=True)
class Exchange:
    """One stage, with the new authority as PEM."""

    stage: Stage
    certificate: str
    key: str


class Keys:
    """What this member shows and believes, on disk and in use."""

    def __init__(
        self, folder: Path, addresses: Sequence[str], tell: Callable[[Note], None]
    ) -> None:
        """`addresses`: where this node is reached."""
        self._folder = folder
        self._tell = tell
        self._addresses = addresses
        self._users: tuple[Callable[[tls.Credentials], None], ...] = ()
        self._meet: Callable[[], Awaitable[None]] | None = None
        self._begun = ("", 0.0)

    def used_by(
        self,
        *users: Callable[[tls.Credentials], None],
        meet: Callable[[], Awaitable[None]],
    ) -> None:
        """Name who shall know each change; `meet` dials all others anew."""
        self._users, self._meet = users, meet

    async def look_after(self) -> None:
        """Renew the certificate whenever it is time, until cancelled."""
        while True:
            await asyncio.sleep(LOOK_EVERY)
            try:
                self.renew()
            except (OSError, CertificateFault) as fault:
                text = f"the certificate is not renewed: {fault}"
                self._tell(Note(name="not-renewed", level=Level.ERROR, text=text))

    def renew(self, before: timedelta = RENEW_BEFORE) -> None:
        """Take a new certificate if the old one ends soon, or has not begun."""
        credentials, authority = load_credentials(self._folder), self.authority
        now = wall_time()
        if is_due(credentials, authority, now, before):
            self._use(tls.renewed(credentials, authority, self._addresses, now))

    @property
    def authority(self) -> tls.Authority:
        """The authority that signs now."""
        return load_authority(self._folder)

    async def answer(self, sender: NodeName, question: bytes) -> bytes:
        """Do one stage that another member asks for; return DONE, or why not."""
        exchange = decode(Exchange, question.removeprefix(QUESTION))
        refusal = await self._take(exchange)
        if not refusal:
            stage = exchange.stage.value
            text = f"CA rotation: stage `{stage}` done at the request of {sender}"
            self._tell(Note(name="audit", level=Level.NOTICE, text=text))
        return refusal.encode() or DONE

    async def _take(self, exchange: Exchange) -> str:
        """Do one stage; return why not, or nothing."""
        new = exchange.certificate.encode()
        credentials = load_credentials(self._folder)
        match exchange.stage:
            case Stage.BELIEVE:
                other, at = self._begun
                is_same = other in ("", exchange.certificate)
                if not is_same and boot_time() - at < EXCLUSIVE:
                    return f"another exchange began less than {EXCLUSIVE:.0f} s ago"
                self._begun = (exchange.certificate, boot_time())
                self._use(believing(credentials, new))
            case Stage.SHOW:
                authority = tls.Authority(certificate=new, key=exchange.key.encode())
                save_authority_key(self._folder, authority)
                both, now = believing(credentials, new), wall_time()
                self._use(tls.renewed(both, authority, self._addresses, now))
            case Stage.MEET:
                assert self._meet is not None, "it came with the engine"
                await self._meet()
            case Stage.FORGET:
                self._use(believing_only(credentials, new))
                self._begun = ("", 0.0)
        return ""

    def _use(self, credentials: tls.Credentials) -> None:
        save_credentials(self._folder, credentials)
        for show in self._users:
            show(credentials)

    async def exchange(self, engine: Engine) -> str:
        """Give the cluster a new authority; return its fingerprint."""
        made = tls.create_authority(engine.identity.cluster, wall_time())
        for stage in Stage:
            wanted = Exchange(
                stage=stage,
                certificate=made.certificate.decode(),
                key=made.key.decode() if stage is Stage.SHOW else "",
            )
            await self._everywhere(engine, wanted)
        return tls.fingerprint(made.certificate)

    async def _everywhere(self, engine: Engine, exchange: Exchange) -> None:
        """Have a stage done by every member. Raises RequestRefused."""
        question = QUESTION + encode(exchange, Exchange)
        own = engine.identity.name
        others = [m.name for m in engine.state().members if m.name != own]
        whys = await asyncio.gather(*(_ask(engine, e, question) for e in others))
        done = [(own, await self._take(exchange)), *zip(others, whys, strict=True)]
        told = [f"{node}: {why}" for node, why in done if why]
        if told:
            raise _unfinished(exchange.stage, told)


async def _ask(engine: Engine, node: NodeName, question: bytes) -> str:
    """Have a member do a stage; return why it did not, or nothing."""
    try:
        answer = await engine.network.ask(node, question, PATIENCE)
    except PeerUnreachable as fault:
        return fault.cause
    if answer == b"{}":
        return "its version cannot do that"
    return "" if answer == DONE else answer.decode()


def _unfinished(stage: Stage, told: list[str]) -> RequestRefused:
    is_harmless = stage is Stage.BELIEVE
    state = "the keys are as they were" if is_harmless else "old and new keys are good"
    hint = "when every member answers, do it again; dead ones: clusterctl node remove"
    text = f"{state}: {'; '.join(told)}"
    return RequestRefused(Fault(code="E-KEYS", text=text, hint=hint))
