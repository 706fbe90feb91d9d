"""Derive the TLS certificate that HAProxy peers use to synchronize stick tables.

HAProxy's `peers` exchange stick tables over mutual TLS. Its workers face the network,
so they must not hold a node key. Each node instead derives the same key from the CA key
with HKDF, which is one-way; the cluster does not trust the derived key for anything.
"""

import datetime

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ed25519
from cryptography.hazmat.primitives.kdf.hkdf import HKDF
from cryptography.x509.oid import NameOID

from clusterd.net.tls import load_key

_NOT_BEFORE = datetime.datetime(2000, 1, 1, tzinfo=datetime.UTC)
_NO_EXPIRY = datetime.datetime(9999, 12, 31, 23, 59, 59, tzinfo=datetime.UTC)
"""RFC 5280, section 4.1.2.5. A CA rotation replaces the certificate."""


def derive_proxy_certificate(ca_key: bytes, balancer: str) -> bytes:
    """Return a self-signed certificate and its key, as one PEM file.

    It is HAProxy's `crt` and its `ca-file`. OpenSSL trusts a self-signed certificate
    only if it has an identical copy, so the result must be the same on all nodes and in
    all versions. Ed25519 is used because its signatures are deterministic.

    Raises CertificateError.
    """
    secret = load_key(ca_key).private_numbers().private_value.to_bytes(66, "big")
    purpose = b"clusterd HAProxy peers\0" + balancer.encode()
    seed = HKDF(hashes.SHA256(), length=32, salt=None, info=purpose).derive(secret)
    key = ed25519.Ed25519PrivateKey.from_private_bytes(seed)
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "clusterd proxy peer")])
    certificate = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(key.public_key())
        .serial_number(1)
        .not_valid_before(_NOT_BEFORE)
        .not_valid_after(_NO_EXPIRY)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .sign(key, None)
    )
    return certificate.public_bytes(serialization.Encoding.PEM) + key.private_bytes(
        serialization.Encoding.PEM,
        serialization.PrivateFormat.PKCS8,
        serialization.NoEncryption(),
    )
