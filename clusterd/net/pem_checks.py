"""Check the PEM text of a certificate with its key, a CA bundle or revocation lists."""

import math
import re
from collections.abc import Sequence
from typing import NamedTuple

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from clusterd.model.validity import Validity
from clusterd.net.errors import CertificateError

RSA_BITS_MIN = 2048
"""OpenSSL refuses shorter keys at the security level that distributions set."""
_JOINED = re.compile(r"-----END [A-Z0-9 ]+-----[ \t]*\S")
_CRL = re.compile(r"-----BEGIN X509 CRL-----[^-]*-----END X509 CRL-----")


def check_pem(kind: str, text: str) -> Validity:
    """Check a `ca`, a `crl` or else a server's file. Raises CertificateError."""
    return {"ca": check_ca_pem, "crl": check_crl_pem}.get(kind, check_server_pem)(text)


def pem_validity(kind: str, text: str) -> Validity:
    """Return the result of `check_pem`, but need no key. Raises CertificateError."""
    if kind in ("ca", "crl"):
        return check_pem(kind, text)
    chain = _certificates(text)
    return _chain_validity(chain[0], chain)


def check_server_pem(text: str) -> Validity:
    """Check a certificate chain with its key. Raises CertificateError."""
    chain = _certificates(text)
    if "PRIVATE KEY-----" not in text:
        raise CertificateError("it contains no private key")
    try:
        # The key is only compared; validating it would block for up to a second.
        key = load_pem_private_key(
            text.encode(errors="replace"), None, unsafe_skip_rsa_key_validation=True
        )
        matches = [each.public_key() == key.public_key() for each in chain]
    except TypeError:
        raise CertificateError("its private key is encrypted") from None
    except (ValueError, UnsupportedAlgorithm):
        raise CertificateError("its key is damaged or of an unknown type") from None
    if not any(matches):
        raise CertificateError("its private key does not match the certificate")
    if not matches[0]:
        raise CertificateError(
            "the certificate that matches the private key must come first in the chain"
        )
    if isinstance(key, rsa.RSAPrivateKey) and key.key_size < RSA_BITS_MIN:
        raise CertificateError(
            f"its RSA key has {key.key_size} bits; at least {RSA_BITS_MIN} are required"
        )
    return _chain_validity(chain[0], chain)


def check_ca_pem(text: str) -> Validity:
    """Check CA certificates; return the span that they cover together.

    Which of several CAs is in use is unknown, so the span ends with the last one. A CA
    that has issued another one in the file counts only as a part of that chain.

    Raises CertificateError.
    """
    found = _certificates(text)
    issuers = {_names(each).issuer for each in found}
    upper = [each for each in found if _names(each).subject in issuers]
    lowest = [each for each in found if each not in upper] or found
    spans = [_chain_validity(each, upper) for each in lowest]
    last = max(spans, key=lambda each: each.expires_wall)
    return last._replace(begins_wall=min(each.begins_wall for each in spans))


def check_crl_pem(text: str) -> Validity:
    """Check revocation lists; return the span in which all of them are valid.

    Raises CertificateError.
    """
    try:
        lists = [x509.load_pem_x509_crl(each.encode()) for each in _CRL.findall(text)]
    except (ValueError, x509.InvalidVersion):
        raise CertificateError("a revocation list in it is damaged") from None
    if not lists:
        raise CertificateError("it contains no revocation list in PEM format")
    spans = [
        (end.timestamp() if end else math.inf, each.last_update_utc.timestamp())
        for each in lists
        for end in [each.next_update_utc]
    ]
    expires, issued = min(spans)
    return Validity(max(begins for _, begins in spans), expires, expires - issued)


def _certificates(text: str) -> list[x509.Certificate]:
    if "-----BEGIN CERTIFICATE-----" not in text:
        raise CertificateError("it contains no certificate in PEM format")
    if _JOINED.search(text):  # `cryptography` reads this, but OpenSSL does not.
        raise CertificateError(
            "a line break is missing after an `-----END` line; one of the"
            " joined files does not end with a newline"
        )
    try:
        return x509.load_pem_x509_certificates(text.encode(errors="replace"))
    except (ValueError, x509.InvalidVersion):
        raise CertificateError("a certificate or key in it is damaged") from None


class _Names(NamedTuple):
    """The encoded names of a certificate; `issuer` is None if it is self-issued."""

    subject: bytes
    issuer: bytes | None


def _names(certificate: x509.Certificate) -> _Names:
    try:
        subject, issuer = certificate.subject, certificate.issuer
    except (
        ValueError,
        TypeError,
    ):  # OpenSSL accepts names that `cryptography` refuses.
        return _Names(b"", None)
    is_root = issuer == subject
    return _Names(subject.public_bytes(), None if is_root else issuer.public_bytes())


def _chain_validity(
    first: x509.Certificate, others: Sequence[x509.Certificate]
) -> Validity:
    """Return the span in which `first` and its issuers among `others` are all valid."""
    by_end = sorted(others, key=lambda each: each.not_valid_after_utc)
    newest = {_names(each).subject: each for each in by_end}
    chain = [first]
    while (issuer := _names(chain[-1]).issuer) and issuer in newest:
        chain.append(newest.pop(issuer))
    limit = min(chain, key=lambda each: each.not_valid_after_utc)
    return Validity(
        max(each.not_valid_before_utc.timestamp() for each in chain),
        limit.not_valid_after_utc.timestamp(),
        (limit.not_valid_after_utc - limit.not_valid_before_utc).total_seconds(),
        ends_with_issuer=limit is not first,
    )
