"""Read and write access files, the credentials of TLS API users.

A header names the cluster, the user and the API endpoints (under the key `doors`). PEM
blocks follow: client certificate, private key and CA certificate. OpenSSL skips the
header, so the file also works with `curl --cert`.
"""

from dataclasses import dataclass
from typing import TypeAlias

_BEGIN = "-----BEGIN "
_CERTIFICATE = "-----BEGIN CERTIFICATE-----"
NodeAddress: TypeAlias = tuple[str, str]


class AccessFileError(ValueError):
    """The text is not a valid access file."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Access:
    """A parsed access file; `endpoints` are (node, `host:port`) pairs."""

    cluster: str
    user: str
    endpoints: tuple[NodeAddress, ...]
    pem: str

    @property
    def ca_certificate(self) -> str:
        """The cluster's CA certificate, which is the last PEM block."""
        return self.pem[self.pem.rindex(_CERTIFICATE) :]


def format_access_file(access: Access) -> str:
    """Return the text of the access file."""
    endpoints = " ".join(f"{node}={address}" for node, address in access.endpoints)
    return (
        f"# Cluster credentials of user {access.user}. Keep this file secret.\n"
        f"cluster: {access.cluster}\nuser: {access.user}\n"
        f"doors: {endpoints}\n{access.pem}"
    )


def parse_access_file(text: str) -> Access:
    """Parse an access file. Raises AccessFileError."""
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
