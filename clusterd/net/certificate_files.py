"""Certificates and keys in files: `ca.crt`, `ca.key`, `node.crt`, `node.key`.

Keys are readable by their owner only, from the first byte on, and are not read
if anybody else could have read them.
"""

import os
import ssl
from pathlib import Path

from clusterd.net.errors import CertificateError
from clusterd.net.tls import CertificateAuthority, Credentials, find_ca_for_key

_PRIVATE = 0o600
_PUBLIC = 0o644


def save_credentials(directory: Path, credentials: Credentials) -> None:
    """Write what a node shows and believes; durable on return."""
    _create_directory(directory)
    _write(directory / "ca.crt", credentials.trusted_cas, _PUBLIC)
    _write(directory / "node.key", credentials.key, _PRIVATE)
    _write(directory / "node.crt", credentials.certificate, _PUBLIC)


def save_ca(directory: Path, ca: CertificateAuthority) -> None:
    """Write the authority with its key; durable on return."""
    _create_directory(directory)
    _write(directory / "ca.key", ca.key, _PRIVATE)
    _write(directory / "ca.crt", ca.certificate, _PUBLIC)


def save_ca_key(directory: Path, ca: CertificateAuthority) -> None:
    """Let another authority sign; who is believed, `save_credentials` writes."""
    _write(directory / "ca.key", ca.key, _PRIVATE)


def load_credentials(directory: Path) -> Credentials:
    """Read what `save_credentials` wrote. Raises CertificateFault."""
    return Credentials(
        certificate=_read(directory / "node.crt"),
        key=_read_private(directory / "node.key"),
        trusted_cas=_read(directory / "ca.crt"),
    )


def load_ca(directory: Path) -> CertificateAuthority:
    """Read what `save_authority` wrote. Raises CertificateFault."""
    return find_ca_for_key(
        _read(directory / "ca.crt"), _read_private(directory / "ca.key")
    )


def remote_api_context(directory: Path) -> ssl.SSLContext:
    """Return how to answer users: as this node, and only with a certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.verify_mode = ssl.CERT_REQUIRED
    reload_context(context, directory)
    return context


def reload_context(context: ssl.SSLContext, directory: Path) -> None:
    """Show and believe what is in the files by now.

    Authorities that are gone from there stay believed: the log knows each user's
    certificate, and only those may ask.
    """
    context.load_cert_chain(directory / "node.crt", directory / "node.key")
    context.load_verify_locations(directory / "ca.crt")


def _create_directory(directory: Path) -> None:
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)


def _write(path: Path, content: bytes, mode: int) -> None:
    # A crash leaves the old file or the new one, never half of one.
    fresh = path.with_name(f".{path.name}.new")
    fresh.unlink(missing_ok=True)
    descriptor = os.open(fresh, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode)
    with os.fdopen(descriptor, "wb") as file:
        os.fchmod(file.fileno(), mode)
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    fresh.replace(path)
    _sync_directory(path.parent)


def _sync_directory(directory: Path) -> None:
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def _read(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError as error:
        raise CertificateError(
            f"{path}: {error.strerror}", "found or join a cluster first"
        ) from None


def _read_private(path: Path) -> bytes:
    content = _read(path)
    mode = path.stat().st_mode & 0o777
    if mode & 0o077:
        raise CertificateError(
            f"{path}: a private key that others may read (mode {mode:03o})",
            f"chmod 600 {path}; if others have accounts here, join again",
        )
    return content
