"""Create the cluster CA and issue the TLS certificates of nodes and API users.

All keys are ECDSA P-256. A node certificate has the node name as its common name and as
a subject alternative name, and that name is the node's identity. The subject of a
member without the CA key also states its kind and Raft ID. `now_wall` is the time in
seconds since the Unix epoch.
"""

import datetime
import functools
import hashlib
import ipaddress
from collections.abc import Sequence
from dataclasses import dataclass, replace

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from clusterd.model.membership import MemberKind
from clusterd.model.names import NodeName
from clusterd.net.errors import CertificateError

CA_LIFETIME = datetime.timedelta(days=3653)
NODE_CERTIFICATE_LIFETIME = datetime.timedelta(days=730)
USER_PREFIX = "user:"
"""Prefix of the common name in user certificates; node names have no colon."""
BACKDATE = datetime.timedelta(hours=1)
"""Certificates are backdated to tolerate clock skew in a new cluster."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CertificateAuthority:
    """The cluster's certificate authority: PEM certificate and PEM key."""

    certificate: bytes
    key: bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class Credentials:
    """A certificate, its private key and the trusted CA certificates, as PEM.

    During a CA rotation, `trusted_cas` holds both the old and the new CA.
    """

    certificate: bytes
    key: bytes
    trusted_cas: bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class CertifiedMember:
    """The member that a certificate was issued to.

    `raft_id` is 0 for a full member, which holds the CA key and could state any.
    """

    name: NodeName
    kind: MemberKind
    raft_id: int


def create_ca(cluster: str, now_wall: float) -> CertificateAuthority:
    """Create a self-signed cluster CA that is valid for ten years."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = _x509_name(f"{cluster} cluster authority")
    certificate = _self_sign(name, key, now_wall, CA_LIFETIME)
    return CertificateAuthority(certificate=certificate, key=_key_pem(key))


def extend_ca(
    ca: CertificateAuthority, now_wall: float, lifetime: datetime.timedelta
) -> bytes:
    """Return a certificate for the same CA that is valid until `lifetime` from now.

    It keeps its start, so it stays valid if `now_wall` came from a wrong clock.
    """
    old = load_certificate(ca.certificate)
    created = (old.not_valid_before_utc + BACKDATE).timestamp()
    age = datetime.timedelta(seconds=int(now_wall) - created)
    return _self_sign(old.subject, load_key(ca.key), created, age + lifetime)


def backdate_ca(ca: CertificateAuthority, now_wall: float) -> bytes:
    """Return a certificate for the same CA that is valid from now to the same end."""
    old = load_certificate(ca.certificate)
    left = old.not_valid_after_utc.timestamp() - int(now_wall)
    lifetime = datetime.timedelta(seconds=left)
    return _self_sign(old.subject, load_key(ca.key), now_wall, lifetime)


def _self_sign(
    name: x509.Name,
    key: ec.EllipticCurvePrivateKey,
    now_wall: float,
    lifetime: datetime.timedelta,
) -> bytes:
    return _pem(
        _builder(name, name, key.public_key(), now_wall, lifetime)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_usage(is_ca=True), critical=True)
        .sign(key, hashes.SHA256())
    )


def create_key() -> bytes:
    """Generate a private key, as PEM."""
    return _key_pem(ec.generate_private_key(ec.SECP256R1()))


def signing_request(key: bytes, node: NodeName) -> bytes:
    """Return a PEM certificate signing request for `key` and the name `node`."""
    builder = x509.CertificateSigningRequestBuilder().subject_name(_x509_name(node))
    return builder.sign(load_key(key), hashes.SHA256()).public_bytes(
        serialization.Encoding.PEM
    )


def issue_certificate(
    ca: CertificateAuthority,
    request: bytes,
    node: NodeName,
    addresses: Sequence[str],
    now_wall: float,
) -> bytes:
    """Sign the key in `request`; return a PEM certificate valid for two years.

    The subject is always `node`, whatever the request says. `addresses` are the node's
    IP addresses or host names. Raises CertificateError.
    """
    names = x509.SubjectAlternativeName(_alternative_names(node, addresses))
    usages = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
    public = _requested_key(request)
    builder = _leaf(ca, _x509_name(node), public, now_wall, NODE_CERTIFICATE_LIFETIME)
    return _sign(ca, builder.add_extension(names, critical=False), usages)


def issue_restricted_certificate(
    ca: CertificateAuthority, request: bytes, member: CertifiedMember, now_wall: float
) -> bytes:
    """Sign the key of a witness or remote member. Raises CertificateError.

    The certificate is valid for no other name, and a remote member's not for a server.
    """
    subject = x509.Name(
        [
            x509.NameAttribute(NameOID.ORGANIZATIONAL_UNIT_NAME, member.kind.value),
            x509.NameAttribute(NameOID.SERIAL_NUMBER, str(member.raft_id)),
            *_x509_name(member.name),
        ]
    )
    public = _requested_key(request)
    builder = _leaf(ca, subject, public, now_wall, NODE_CERTIFICATE_LIFETIME)
    usages = [ExtendedKeyUsageOID.CLIENT_AUTH]
    if member.kind is not MemberKind.REMOTE:
        usages.append(ExtendedKeyUsageOID.SERVER_AUTH)
        names = x509.SubjectAlternativeName([x509.DNSName(member.name)])
        builder = builder.add_extension(names, critical=False)
    return _sign(ca, builder, usages)


@functools.lru_cache(maxsize=64)
def certified_member(certificate: bytes) -> CertifiedMember:
    """Return the member that a PEM certificate names. Raises CertificateError."""
    subject = load_certificate(certificate).subject
    found = {each.oid: str(each.value) for each in subject}
    try:
        return CertifiedMember(
            name=NodeName(found[NameOID.COMMON_NAME]),
            kind=MemberKind(found.get(NameOID.ORGANIZATIONAL_UNIT_NAME, "full")),
            raft_id=int(found.get(NameOID.SERIAL_NUMBER, "0")),
        )
    except (KeyError, ValueError):
        raise CertificateError("the certificate does not name a member") from None


def requested_key_digest(request: bytes) -> str:
    """Return the SHA-256 of the key in a signing request. Raises CertificateError."""
    encoded = _requested_key(request).public_bytes(
        serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
    )
    return hashlib.sha256(encoded).hexdigest()


def _requested_key(request: bytes) -> ec.EllipticCurvePublicKey:
    """Return the key of a signing request whose signature proves possession of it."""
    try:
        csr = x509.load_pem_x509_csr(request)
        public, is_signed = csr.public_key(), csr.is_signature_valid
    except (ValueError, UnsupportedAlgorithm, x509.InvalidVersion) as error:
        raise CertificateError(
            f"invalid certificate signing request: {error}"
        ) from None
    if not is_signed:
        raise CertificateError(
            "the certificate signing request has an invalid signature"
        )
    if not isinstance(public, ec.EllipticCurvePublicKey):
        raise CertificateError(
            "the key in the certificate signing request is not an elliptic-curve key"
        )
    return public


def issue_node_credentials(
    ca: CertificateAuthority, node: NodeName, addresses: Sequence[str], now_wall: float
) -> Credentials:
    """Generate a key and its certificate, for the node that creates a cluster."""
    key = create_key()
    request = signing_request(key, node)
    certificate = issue_certificate(ca, request, node, addresses, now_wall)
    return Credentials(certificate=certificate, key=key, trusted_cas=ca.certificate)


def issue_user_credentials(
    ca: CertificateAuthority, user: str, lifetime: float, now_wall: float
) -> Credentials:
    """Generate a key and a client certificate valid for `lifetime` seconds.

    The certificate is never accepted as a node's.
    """
    key = ec.generate_private_key(ec.SECP256R1())
    subject = _x509_name(USER_PREFIX + user)
    valid_for = datetime.timedelta(seconds=lifetime)
    builder = _leaf(ca, subject, key.public_key(), now_wall, valid_for)
    return Credentials(
        certificate=_sign(ca, builder, [ExtendedKeyUsageOID.CLIENT_AUTH]),
        key=_key_pem(key),
        trusted_cas=ca.certificate,
    )


def fingerprint(certificate: bytes) -> str:
    """Return the SHA-256 of a PEM certificate as 64 hexadecimal digits."""
    return load_certificate(certificate).fingerprint(hashes.SHA256()).hex()


def common_name(certificate: bytes) -> NodeName:
    """Return the node a PEM certificate was issued to. Raises CertificateError."""
    subject = load_certificate(certificate).subject
    found = subject.get_attributes_for_oid(NameOID.COMMON_NAME)
    if not found:
        raise CertificateError("the certificate has no common name")
    return NodeName(str(found[0].value))


def load_certificate(pem: bytes) -> x509.Certificate:
    """Return the first certificate in this PEM. Raises CertificateError."""
    try:
        return x509.load_pem_x509_certificate(pem)
    except ValueError as error:
        raise CertificateError(f"unreadable certificate: {error}") from None


def load_certificates(pem: bytes) -> list[x509.Certificate]:
    """Return all certificates in this PEM. Raises CertificateError."""
    try:
        return x509.load_pem_x509_certificates(pem)
    except ValueError as error:
        raise CertificateError(f"unreadable certificate: {error}") from None


def find_ca_for_key(trusted: bytes, key: bytes) -> CertificateAuthority:
    """Return the trusted CA that `key` belongs to. Raises CertificateError."""
    public = load_key(key).public_key()
    for each in load_certificates(trusted):
        if each.public_key() == public:
            return CertificateAuthority(certificate=_pem(each), key=key)
    raise CertificateError(
        "the CA key does not match any trusted CA certificate",
        "run `clusterctl cluster key rotate` on another node",
    )


def renew_credentials(
    credentials: Credentials,
    ca: CertificateAuthority,
    addresses: Sequence[str],
    now_wall: float,
) -> Credentials:
    """Return these credentials with a new certificate for the same node and key."""
    node = common_name(credentials.certificate)
    request = signing_request(credentials.key, node)
    certificate = issue_certificate(ca, request, node, addresses, now_wall)
    return replace(credentials, certificate=certificate)


def _leaf(
    ca: CertificateAuthority,
    subject: x509.Name,
    key: ec.EllipticCurvePublicKey,
    now_wall: float,
    lifetime: datetime.timedelta,
) -> x509.CertificateBuilder:
    """Return a builder for an end-entity certificate.

    It is valid from the start of its CA. Otherwise a signer whose clock is ahead would
    issue one that no peer accepts, and a peer whose clock is behind would refuse it.
    """
    issuer = load_certificate(ca.certificate)
    start_wall = (issuer.not_valid_before_utc + BACKDATE).timestamp()
    age = datetime.timedelta(seconds=max(0, int(now_wall) - start_wall))
    return (
        _builder(
            subject, issuer.subject, key, min(start_wall, now_wall), age + lifetime
        )
        .add_extension(_issuer_key(issuer), critical=False)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(_usage(is_ca=False), critical=True)
    )


def _sign(
    ca: CertificateAuthority,
    builder: x509.CertificateBuilder,
    usages: list[x509.ObjectIdentifier],
) -> bytes:
    builder = builder.add_extension(x509.ExtendedKeyUsage(usages), critical=False)
    return _pem(builder.sign(load_key(ca.key), hashes.SHA256()))


def _builder(
    subject: x509.Name,
    issuer: x509.Name,
    key: ec.EllipticCurvePublicKey,
    now_wall: float,
    lifetime: datetime.timedelta,
) -> x509.CertificateBuilder:
    now = datetime.datetime.fromtimestamp(int(now_wall), datetime.UTC)
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - BACKDATE)
        .not_valid_after(now + lifetime)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key), critical=False)
    )


def _issuer_key(issuer: x509.Certificate) -> x509.AuthorityKeyIdentifier:
    # Old and new CA have the same name; verifiers distinguish them by key ID.
    found = issuer.extensions.get_extension_for_class(x509.SubjectKeyIdentifier)
    return x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(found.value)


def _usage(*, is_ca: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not is_ca,
        key_cert_sign=is_ca,
        crl_sign=is_ca,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )


def _alternative_names(
    node: NodeName, addresses: Sequence[str]
) -> list[x509.GeneralName]:
    names: list[x509.GeneralName] = [x509.DNSName(node)]
    for each in dict.fromkeys(addresses):
        try:
            names.append(x509.IPAddress(ipaddress.ip_address(each)))
        except ValueError:
            if each != node:
                names.append(x509.DNSName(each))
    return names


def _x509_name(name: str) -> x509.Name:
    try:
        return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
    except ValueError:
        raise CertificateError(
            f"`{name}` is not a valid certificate name", "use 1 to 64 characters"
        ) from None


def _pem(certificate: x509.Certificate) -> bytes:
    return certificate.public_bytes(serialization.Encoding.PEM)


def _key_pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(
        serialization.Encoding.PEM,
        serialization.PrivateFormat.PKCS8,
        serialization.NoEncryption(),
    )


def load_key(pem: bytes) -> ec.EllipticCurvePrivateKey:
    """Return the private key in this PEM. Raises CertificateError."""
    try:
        key = serialization.load_pem_private_key(pem, password=None)
    except (ValueError, TypeError) as error:
        raise CertificateError(f"unreadable private key: {error}") from None
    if not isinstance(key, ec.EllipticCurvePrivateKey):
        raise CertificateError("the private key is not an elliptic-curve key")
    return key
