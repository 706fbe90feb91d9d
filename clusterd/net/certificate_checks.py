"""Verify certificates (issuer, validity period, key) and manage the trusted CAs."""

import datetime
import functools
from dataclasses import replace
from datetime import timedelta

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import serialization

from clusterd.model.names import NodeName
from clusterd.net.errors import CertificateError
from clusterd.net.tls import (
    Credentials,
    common_name,
    load_certificate,
    load_certificates,
)


def check_credentials(
    credentials: Credentials, node: NodeName, now_wall: float
) -> None:
    """Raise CertificateError unless the credentials are valid for `node` now."""
    certificate = load_certificate(credentials.certificate)
    ca = _issuer(certificate, load_certificates(credentials.trusted_cas))
    found = common_name(credentials.certificate)
    if found != node:
        raise CertificateError(
            f"the node certificate was issued to `{found}`, but this node is `{node}`",
            "give each node its own data directory and certificate",
        )
    check_issuer(certificate, ca, f"the certificate of `{node}`")
    check_dates(ca, "the cluster CA certificate", now_wall)
    check_dates(certificate, f"the certificate of `{node}`", now_wall)
    _check_key(credentials)


def needs_renewal(
    credentials: Credentials,
    ca: bytes,
    now_wall: float,
    before: timedelta,
) -> bool:
    """Return whether the node certificate should and can be renewed now.

    It should if it expires within `before`, or is not valid yet because it was issued
    with a wrong clock. It can if the certificate `ca` is valid now. A certificate from
    another cluster is a mistake and is never renewed.
    """
    now = datetime.datetime.fromtimestamp(now_wall, datetime.UTC)
    leaf, signer = map(load_certificate, (credentials.certificate, ca))
    is_good = leaf.not_valid_before_utc <= now < leaf.not_valid_after_utc - before
    can_sign = signer.not_valid_before_utc <= now < signer.not_valid_after_utc
    trusted = load_certificates(credentials.trusted_cas)
    is_ours = any(_has_issued(each, leaf) for each in trusted)
    return can_sign and is_ours and not is_good


@functools.lru_cache(maxsize=1024)
def is_trusted(certificate: bytes, trusted: bytes) -> bool:
    """Return whether a trusted CA issued the certificate (both are PEM)."""
    leaf = load_certificate(certificate)
    return any(_has_issued(each, leaf) for each in load_certificates(trusted))


def add_trusted_ca(credentials: Credentials, ca: bytes) -> Credentials:
    """Return credentials that also trust this CA certificate."""
    if ca in credentials.trusted_cas:
        return credentials
    return replace(credentials, trusted_cas=credentials.trusted_cas + ca)


def trust_only_ca(credentials: Credentials, ca: bytes) -> Credentials:
    """Return credentials that trust only this CA certificate."""
    return replace(credentials, trusted_cas=ca)


def issuing_ca(credentials: Credentials) -> bytes:
    """Return the PEM certificate of the CA that issued the node certificate."""
    certificate = load_certificate(credentials.certificate)
    issuer = _issuer(certificate, load_certificates(credentials.trusted_cas))
    return issuer.public_bytes(serialization.Encoding.PEM)


def with_issuer(credentials: Credentials) -> Credentials:
    """Return credentials whose chain includes the CA, for joining nodes."""
    chain = credentials.certificate + issuing_ca(credentials)
    return replace(credentials, certificate=chain)


def _issuer(
    certificate: x509.Certificate, trusted: list[x509.Certificate]
) -> x509.Certificate:
    """Return the CA that issued the certificate; the first one if none did."""
    return next((e for e in trusted if _has_issued(e, certificate)), trusted[0])


def _has_issued(ca: x509.Certificate, certificate: x509.Certificate) -> bool:
    try:
        certificate.verify_directly_issued_by(ca)
    except (InvalidSignature, ValueError, TypeError):
        return False
    return True


def check_issuer(
    certificate: x509.Certificate, ca: x509.Certificate, subject: str
) -> None:
    """Raise CertificateError unless `ca` signed `certificate`."""
    if not _has_issued(ca, certificate):
        raise CertificateError(
            f"{subject} was not issued by this cluster's CA",
            "join this node to the cluster again with a new token",
        )


def check_dates(certificate: x509.Certificate, subject: str, now_wall: float) -> None:
    """Raise CertificateError if the certificate is expired or not yet valid."""
    now = datetime.datetime.fromtimestamp(now_wall, datetime.UTC)
    if now > certificate.not_valid_after_utc:
        raise CertificateError(
            f"{subject} expired on {certificate.not_valid_after_utc:%Y-%m-%d %H:%M} "
            f"UTC; this machine's clock says {now:%Y-%m-%d %H:%M} UTC",
            "correct this machine's clock if it is wrong; otherwise join the cluster"
            " again with a new token",
        )
    if now < certificate.not_valid_before_utc:
        raise CertificateError(
            f"{subject} is not valid before "
            f"{certificate.not_valid_before_utc:%Y-%m-%d %H:%M} "
            f"UTC; this machine's clock says {now:%Y-%m-%d %H:%M} UTC",
            "correct this machine's clock",
        )


def _check_key(credentials: Credentials) -> None:
    try:
        key = serialization.load_pem_private_key(credentials.key, password=None)
    except (ValueError, TypeError) as error:
        raise CertificateError(f"unreadable private key: {error}") from None
    if key.public_key() != load_certificate(credentials.certificate).public_key():
        raise CertificateError("the private key does not match the certificate")
