"""Check the PEM text of a certificate with its key, a CA bundle or revocation lists."""

import math
import re
from typing import NamedTuple

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from clusterd.net.errors import CertificateError

RSA_BITS_MIN = 2048
"""OpenSSL refuses shorter keys at the security level that distributions set."""
_JOINED = re.compile(r"-----END [A-Z0-9 ]+-----[ \t]*\S")
_CRL = re.compile(r"-----BEGIN X509 CRL-----[^-]*-----END X509 CRL-----")


class Validity(NamedTuple):
    """The Unix times between which a certificate is valid."""

    begins_wall: float
    expires_wall: float


def check_pem(kind: str, text: str) -> Validity:
    """Check a `ca`, a `crl` or else a server's file. Raises CertificateError."""
    return {"ca": check_ca_pem, "crl": check_crl_pem}.get(kind, check_server_pem)(text)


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
    return _validity(chain[0])


def check_ca_pem(text: str) -> Validity:
    """Check CA certificates; return the span that they cover together.

    Raises CertificateError.
    """
    begins, ends = zip(*map(_validity, _certificates(text)), strict=True)
    return Validity(min(begins), max(ends))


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
    ends = (each.next_update_utc for each in lists)
    return Validity(
        max(each.last_update_utc.timestamp() for each in lists),
        min((each.timestamp() for each in ends if each), default=math.inf),
    )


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


def _validity(certificate: x509.Certificate) -> Validity:
    return Validity(
        certificate.not_valid_before_utc.timestamp(),
        certificate.not_valid_after_utc.timestamp(),
    )
