"""Issuing, verifying and renewing certificates, and CA rotation."""

import dataclasses
from dataclasses import replace

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec

from clusterd.model.names import NodeName
from clusterd.net.certificate_checks import (
    add_trusted_ca,
    check_credentials,
    needs_renewal,
    trust_only_ca,
)
from clusterd.net.errors import CertificateError
from clusterd.net.tls import (
    NODE_CERTIFICATE_LIFETIME,
    Credentials,
    backdate_ca,
    common_name,
    create_ca,
    create_key,
    find_ca_for_key,
    fingerprint,
    issue_certificate,
    issue_node_credentials,
    load_certificate,
    renew_credentials,
    signing_request,
)

NOW = 1_800_000_000.0
DAY = 86_400.0
N1, N2 = NodeName("node1"), NodeName("node2")
CA = create_ca("blue", NOW)
OTHER_CA = create_ca("blue", NOW)
GOOD = issue_node_credentials(CA, N1, ["10.0.0.1", "fd00::1", "n1.example"], NOW)


def test_certificate_has_the_node_name_and_addresses() -> None:
    certificate = load_certificate(GOOD.certificate)

    names = certificate.extensions.get_extension_for_class(
        x509.SubjectAlternativeName
    ).value

    assert common_name(GOOD.certificate) == N1
    assert names.get_values_for_type(x509.DNSName) == ["node1", "n1.example"]
    assert [str(each) for each in names.get_values_for_type(x509.IPAddress)] == [
        "10.0.0.1",
        "fd00::1",
    ]


def test_ca_lasts_ten_years_and_node_certificate_two() -> None:
    authority = load_certificate(CA.certificate)
    certificate = load_certificate(GOOD.certificate)

    assert (authority.not_valid_after_utc - authority.not_valid_before_utc).days == 3653
    assert certificate.not_valid_after_utc.timestamp() == NOW + 730 * DAY
    assert certificate.not_valid_before_utc.timestamp() == NOW - 3600


def test_keys_are_p256() -> None:
    key = load_certificate(GOOD.certificate).public_key()

    assert isinstance(key, ec.EllipticCurvePublicKey)
    assert key.curve.name == "secp256r1"


def test_issued_name_overrides_the_name_in_the_request() -> None:
    request = signing_request(create_key(), N2)

    certificate = issue_certificate(CA, request, N1, [], NOW)

    assert common_name(certificate) == N1


def test_valid_credentials_pass_until_the_last_day() -> None:
    check_credentials(GOOD, N1, NOW)
    check_credentials(GOOD, N1, NOW + 729 * DAY)


@pytest.mark.parametrize(
    ("credentials", "now", "words"),
    [
        (GOOD, NOW + 731 * DAY, "expired on 2029-01-1"),
        (GOOD, NOW - 2 * DAY, "correct this machine's clock"),
        (issue_node_credentials(CA, N2, [], NOW), NOW, "issued to `node2`"),
        (
            dataclasses.replace(GOOD, trusted_cas=OTHER_CA.certificate),
            NOW,
            "not issued by this cluster's CA",
        ),
        (dataclasses.replace(GOOD, key=create_key()), NOW, "does not match"),
        (dataclasses.replace(GOOD, key=b"?"), NOW, "unreadable private key"),
        (dataclasses.replace(GOOD, certificate=b"?"), NOW, "unreadable certificate"),
    ],
    ids=["expired", "early", "name", "foreign", "key", "no-key", "no-certificate"],
)
def test_invalid_credentials_are_rejected_with_the_cause(
    credentials: Credentials, now: float, words: str
) -> None:
    with pytest.raises(CertificateError) as caught:
        check_credentials(credentials, N1, now)

    assert words in str(caught.value)


@pytest.mark.parametrize("request_pem", [b"", b"?", GOOD.certificate])
def test_invalid_signing_request_is_rejected(request_pem: bytes) -> None:
    with pytest.raises(CertificateError, match="invalid certificate signing request"):
        issue_certificate(CA, request_pem, N1, [], NOW)


@pytest.mark.parametrize("name", ["", "x" * 65])
def test_empty_or_overlong_name_is_rejected(name: str) -> None:
    with pytest.raises(CertificateError, match="1 to 64 characters"):
        signing_request(create_key(), NodeName(name))


def test_cas_with_the_same_name_have_different_fingerprints() -> None:
    assert fingerprint(CA.certificate) != fingerprint(OTHER_CA.certificate)
    assert len(fingerprint(CA.certificate)) == 64


def test_renewal_is_due_before_expiry_but_not_with_a_wrong_clock() -> None:
    half = NODE_CERTIFICATE_LIFETIME / 2
    later = NOW + half.total_seconds() + DAY

    assert not needs_renewal(GOOD, CA.certificate, NOW + DAY, half)
    assert needs_renewal(GOOD, CA.certificate, later, half)
    created_ahead = replace(CA, certificate=backdate_ca(CA, later))
    assert needs_renewal(
        renew_credentials(GOOD, created_ahead, [], later), CA.certificate, NOW, half
    )
    assert not needs_renewal(GOOD, CA.certificate, NOW - 10_000 * DAY, half)
    assert not needs_renewal(GOOD, CA.certificate, NOW + 10_000 * DAY, half)


def test_certificate_renewed_by_a_clock_that_is_ahead_is_valid_for_peers() -> None:
    ahead = NOW + 1500 * DAY

    renewed = renew_credentials(GOOD, CA, [], ahead)

    check_credentials(renewed, N1, NOW)
    end = load_certificate(renewed.certificate).not_valid_after_utc
    assert end.timestamp() == ahead + 730 * DAY


def test_old_and_new_certificates_are_valid_during_ca_rotation() -> None:
    both = add_trusted_ca(GOOD, OTHER_CA.certificate)
    changed = renew_credentials(both, OTHER_CA, [], NOW)

    check_credentials(both, N1, NOW)
    check_credentials(changed, N1, NOW)
    check_credentials(trust_only_ca(changed, OTHER_CA.certificate), N1, NOW)
    with pytest.raises(CertificateError, match="not issued by this cluster"):
        check_credentials(trust_only_ca(both, OTHER_CA.certificate), N1, NOW)


def test_signing_ca_is_selected_by_its_key() -> None:
    believed = CA.certificate + OTHER_CA.certificate

    assert find_ca_for_key(believed, OTHER_CA.key) == OTHER_CA
    with pytest.raises(CertificateError, match="does not match"):
        find_ca_for_key(CA.certificate, OTHER_CA.key)
