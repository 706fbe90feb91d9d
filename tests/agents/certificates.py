"""Test certificates, each in one file with its key."""

import datetime
import ipaddress
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID


def certificate(
    path: Path, *, days: float, host: str = "", addresses=("127.0.0.1",)
) -> Path:
    """Write a self-signed certificate for `addresses` and `host`, valid for `days`."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, path.stem)])
    now = datetime.datetime.now(datetime.UTC)  # noqa: TID251  # Real ones.
    names = [x509.IPAddress(ipaddress.ip_address(each)) for each in addresses]
    names += [x509.DNSName(host)] if host else []
    made = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - datetime.timedelta(days=1))
        .not_valid_after(now + datetime.timedelta(days=days))
        .add_extension(x509.SubjectAlternativeName(names), critical=False)
        .add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
        .sign(key, hashes.SHA256())
    )
    path.write_bytes(_pem(made, key))
    return path


def key_and_chain(path: Path) -> tuple[str, str]:
    """Return the two parts of a file that `certificate` has written."""
    chain, mark, key = path.read_text().partition("-----BEGIN PRIVATE KEY")
    return mark + key, chain


class Authority:
    """A CA whose certificate is in `path`."""

    def __init__(self, path: Path) -> None:
        pem = certificate(path, days=1).read_bytes()
        self.path = path
        self._key = serialization.load_pem_private_key(pem, None)
        self._own = x509.load_pem_x509_certificate(pem)

    def issue(self, path: Path, subject: str, host: str = "nobody.example") -> Path:
        """Write a certificate and its key; `subject` is as in RFC 4514."""
        key = ec.generate_private_key(ec.SECP256R1())
        made = (
            x509.CertificateBuilder()
            .subject_name(x509.Name.from_rfc4514_string(subject))
            .issuer_name(self._own.subject)
            .public_key(key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(self._own.not_valid_before_utc)
            .not_valid_after(self._own.not_valid_after_utc)
            .add_extension(
                x509.SubjectAlternativeName([x509.DNSName(host)]), critical=False
            )
            .sign(self._key, hashes.SHA256())
        )
        path.write_bytes(_pem(made, key))
        return path

    def revoke(self, path: Path, *revoked: Path) -> Path:
        """Write a revocation list."""
        began = self._own.not_valid_before_utc
        builder = (
            x509.CertificateRevocationListBuilder()
            .issuer_name(self._own.subject)
            .last_update(began)
            .next_update(self._own.not_valid_after_utc)
        )
        for each in revoked:
            number = x509.load_pem_x509_certificate(each.read_bytes()).serial_number
            entry = x509.RevokedCertificateBuilder(number, began).build()
            builder = builder.add_revoked_certificate(entry)
        made = builder.sign(self._key, hashes.SHA256())
        path.write_bytes(made.public_bytes(serialization.Encoding.PEM))
        return path


def _pem(made: x509.Certificate, key: ec.EllipticCurvePrivateKey) -> bytes:
    return made.public_bytes(serialization.Encoding.PEM) + key.private_bytes(
        serialization.Encoding.PEM,
        serialization.PrivateFormat.PKCS8,
        serialization.NoEncryption(),
    )
