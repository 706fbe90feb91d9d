"""An access: the one file with which a user asks a cluster from elsewhere.

Its head says where and who, the PEM blocks below are the certificate, its key and
the cluster's authority. OpenSSL reads over the head, so the file is also what
`curl --cert` takes.
"""

from dataclasses import dataclass
from typing import TypeAlias

_BEGIN = "-----BEGIN "
_CERTIFICATE = "-----BEGIN CERTIFICATE-----"
NodeAddress: TypeAlias = tuple[str, str]


class AccessFileError(ValueError):
    """The text is no access; the message says what is missing."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Access:
    """`doors` are (node, `host:port`); `pem` is certificate, key and authority."""

    cluster: str
    user: str
    endpoints: tuple[NodeAddress, ...]
    pem: str

    @property
    def ca_certificate(self) -> str:
        """The certificate of the cluster's authority, the last in the file."""
        return self.pem[self.pem.rindex(_CERTIFICATE) :]


def format_access_file(access: Access) -> str:
    """Return the file's content."""
    endpoints = " ".join(f"{node}={address}" for node, address in access.endpoints)
    return (
        f"# Cluster credentials of user {access.user}. Keep this file secret.\n"
        f"cluster: {access.cluster}\nuser: {access.user}\n"
        f"doors: {endpoints}\n{access.pem}"
    )


def parse_access_file(text: str) -> Access:
    """Return what the file says. Raises AccessFault."""
    head, begin, rest = text.partition(_BEGIN)
    lines = [each.partition(":") for each in head.splitlines() if each[:1] != "#"]
    header = {key.strip(): value.strip() for key, _, value in lines}
    missing = [key for key in ("cluster", "user", "doors") if not header.get(key)]
    if missing:
        raise AccessFileError(f"the `{missing[0]}:` line is missing")
    pem = begin + rest
    if "PRIVATE KEY" not in pem or pem.count(_CERTIFICATE) < 2:
        raise AccessFileError("the certificate, key or CA certificate is missing")
    endpoints = tuple(_parse_endpoint(each) for each in header["doors"].split())
    return Access(
        cluster=header["cluster"], user=header["user"], endpoints=endpoints, pem=pem
    )


def _parse_endpoint(text: str) -> NodeAddress:
    node, equals, address = text.partition("=")
    host, colon, port = address.rpartition(":")
    if not (node and equals and host and colon and port.isdecimal()):
        raise AccessFileError(f"`{text}` is not NODE=HOST:PORT")
    return node, address
