"""The TLS identity that the proxies of a load balancer share."""

import hashlib
import ssl
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from clusterd.net.errors import CertificateError
from clusterd.net.proxy_certificate import derive_proxy_certificate
from clusterd.net.tls import create_key


def handshake(directory: Path, server: bytes, client: bytes) -> None:
    """Connect with mutual TLS; each side trusts only its own certificate."""
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = []
    for pem, is_server in ((client, False), (server, True)):
        file = directory / "peer.pem"
        file.write_bytes(pem)
        context = ssl.SSLContext(
            ssl.PROTOCOL_TLS_SERVER if is_server else ssl.PROTOCOL_TLS_CLIENT
        )
        context.check_hostname = False
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_cert_chain(file)
        context.load_verify_locations(file)
        pipes = (there, back) if is_server else (back, there)
        ends.append(context.wrap_bio(*pipes, server_side=is_server))
    for end in ends:
        with pytest.raises(ssl.SSLWantReadError):
            end.do_handshake()
    for end in ends:
        end.do_handshake()


def test_only_proxies_of_the_same_cluster_and_balancer_trust_each_other(
    tmp_path: Path,
) -> None:
    key = create_key()
    web = derive_proxy_certificate(key, "web")
    handshake(tmp_path, web, derive_proxy_certificate(key, "web"))
    for other in ((key, "api"), (create_key(), "web")):
        with pytest.raises(ssl.SSLCertVerificationError):
            handshake(tmp_path, web, derive_proxy_certificate(*other))


def test_derived_bytes_are_pinned_for_clusters_of_mixed_versions() -> None:
    key = ec.derive_private_key(1, ec.SECP256R1()).private_bytes(
        serialization.Encoding.PEM,
        serialization.PrivateFormat.PKCS8,
        serialization.NoEncryption(),
    )
    digest = hashlib.sha256(derive_proxy_certificate(key, "web")).hexdigest()
    assert digest[:32] == "1a784103a019ec754b81721e923cb898"


def test_unreadable_ca_key_is_a_certificate_error() -> None:
    with pytest.raises(CertificateError, match="unreadable private key"):
        derive_proxy_certificate(b"", "web")
