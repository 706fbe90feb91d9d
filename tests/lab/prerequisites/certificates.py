"""A private CA, and certificates for the addresses of services."""

import functools
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

_PEM = serialization.Encoding.PEM
_CA_NAME = x509.Name.from_rfc4514_string("CN=Lab CA")


@functools.cache
def _ca_key():
    return ec.generate_private_key(ec.SECP256R1())


def _issue(subject, key, extension, days_left):
    end = datetime.now(UTC) + timedelta(days=days_left)  # noqa: TID251  # Clients use the real clock.
    return (
        x509.CertificateBuilder(_CA_NAME, subject, key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(end - timedelta(days=400))
        .not_valid_after(end)
        .add_extension(extension, critical=True)
        .sign(_ca_key(), hashes.SHA256())
        .public_bytes(_PEM)
        .decode()
    )


@functools.cache
def ca_certificate():
    constraints = x509.BasicConstraints(ca=True, path_length=None)
    return _issue(_CA_NAME, _ca_key(), constraints, 300)


def certificate_and_key(address, days_left=300):
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name.from_rfc4514_string(f"CN={address}")
    names = x509.SubjectAlternativeName([x509.IPAddress(ip_address(address))])
    private = key.private_bytes(
        _PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    return _issue(subject, key, names, days_left) + private.decode()


def write_certificates(directory, name, address):
    """Write NAME.pem, NAME-expired.pem and ca.pem."""
    (directory / "ca.pem").write_text(ca_certificate())
    (directory / f"{name}.pem").write_text(certificate_and_key(address))
    (directory / f"{name}-expired.pem").write_text(certificate_and_key(address, -1))
