"""Extend the validity of a cluster CA that has expired or is not valid yet.

The extended certificate has the same name and key, so all certificates that the CA has
issued verify against it. Only a holder of the CA key can sign one. A member can
therefore fetch it over an unauthenticated connection and check it against the CA that
it already trusts. No node or user certificate is extended.
"""

import asyncio
import datetime
from collections.abc import Iterable
from pathlib import Path

from clusterd.net.addresses import join_service_address, links_of
from clusterd.net.certificate_checks import expiry_wall, start_wall, with_extended_ca
from clusterd.net.certificate_files import (
    has_ca_key,
    load_ca,
    load_credentials,
    save_trusted_cas,
)
from clusterd.net.channels import CONNECT_DEADLINE
from clusterd.net.errors import CertificateError, NetworkError
from clusterd.net.join import fetch_chain
from clusterd.net.tls import backdate_ca, extend_ca

EXTENSION = datetime.timedelta(days=90)
"""Long enough to bring all members back and rotate the CA."""


def extend_stored_ca(directory: Path, now_wall: float, *, saves: bool = True) -> float:
    """Make the CA in `directory` valid now, for `EXTENSION` or more; return its end.

    Without `saves`, only check that it can be done. Raises CertificateError or OSError.
    """
    trusted = load_credentials(directory).trusted_cas
    if not has_ca_key(directory):
        raise CertificateError(
            "this node has no CA key",
            "run the command on a full member; this node then fetches the result",
        )
    authority = load_ca(directory)
    left = datetime.timedelta(seconds=expiry_wall(authority.certificate) - now_wall)
    if now_wall < start_wall(authority.certificate):  # Its clock was ahead.
        extended = backdate_ca(authority, now_wall)
    elif left > EXTENSION:
        raise CertificateError(
            f"the cluster CA is valid for another {left.days} days and needs no"
            " extension",
            "to replace it: clusterctl cluster key rotate",
        )
    else:
        extended = extend_ca(authority, now_wall, EXTENSION)
    if saves:
        save_trusted_cas(directory, with_extended_ca(trusted, extended))
    return expiry_wall(extended)


async def fetch_extended_ca(directory: Path, members: Iterable[str]) -> bool:
    """Store an extension of a trusted CA if a member at these addresses presents one.

    Return whether one did. Raises CertificateError or OSError for the local files.
    """
    links = [link for address in members for link in links_of(address)]
    offers = await asyncio.gather(*map(_presented_ca, links))
    before = trusted = load_credentials(directory).trusted_cas
    for offer in filter(None, offers):
        trusted = with_extended_ca(trusted, offer)
    if trusted != before:
        save_trusted_cas(directory, trusted)
    return trusted != before


async def _presented_ca(link: str) -> bytes | None:
    try:
        return (await fetch_chain(join_service_address(link), CONNECT_DEADLINE))[-1]
    except (OSError, ValueError, NetworkError):
        return None
