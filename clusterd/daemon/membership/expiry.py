"""Log warnings before certificates expire, and take up an extension of the CA."""

import asyncio
import random
from collections.abc import Callable

from clusterd.daemon.engine.base import AnyEngine
from clusterd.daemon.membership.certificates import CertificateManager
from clusterd.daemon.paths import Paths
from clusterd.host.clock import wall_time
from clusterd.model.note import Level, Note
from clusterd.net.ca_extension import EXTENSION, fetch_extended_ca
from clusterd.net.certificate_checks import (
    certificate_ends,
    expiry_wall,
    split_certificates,
    start_wall,
)
from clusterd.net.certificate_files import load_credentials
from clusterd.net.errors import NetworkError
from clusterd.views.certificates import certificate_problems

CHECK_INTERVAL = 60.0
"""Seconds between checks while the CA is too new to be extended."""
_URGENT_INTERVAL = 2.0
_REMOTE_INTERVAL = 15.0
"""The most seconds between checks otherwise; there may be many remote members."""
_FETCH_BEFORE = 600.0
"""Seconds before the CA's end from which the other members are asked for theirs."""


async def watch_expiry(
    engine: AnyEngine,
    paths: Paths,
    manager: CertificateManager,
    log: Callable[[Note], None],
) -> None:
    """Run until cancelled. A warning counts days, so it is logged once a day."""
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
        await asyncio.sleep(pause if is_near else CHECK_INTERVAL)
