"""Extending an expired CA, and which extensions a member accepts."""

from dataclasses import replace
from datetime import timedelta

import pytest

from clusterd.model.names import NodeName
from clusterd.net import tls
from clusterd.net.ca_extension import EXTENSION, extend_stored_ca
from clusterd.net.certificate_checks import (
    certificate_ends,
    check_credentials,
    expiry_wall,
    with_extended_ca,
)
from clusterd.net.certificate_files import (
    load_credentials,
    save_ca,
    save_credentials,
    stored_certificate_ends,
)
from clusterd.net.errors import CertificateError, ValidityError

DAY = 86_400.0
N1 = NodeName("n1")
CA = tls.create_ca("blue", 1_800_000_000.0)
END = expiry_wall(CA.certificate)
LAST = tls.issue_node_credentials(CA, N1, [], END - DAY)
EXTENDED = tls.extend_ca(CA, END + DAY, EXTENSION)


def test_certificate_ends_with_its_ca_at_the_latest():
    early = tls.issue_node_credentials(CA, N1, [], END - 1000 * DAY)

    assert certificate_ends(LAST).node_wall == END
    assert certificate_ends(early).node_wall == END - 270 * DAY


def test_extension_revives_only_certificates_that_have_not_expired_themselves(tmp_path):
    save_ca(tmp_path, CA)
    save_credentials(tmp_path, LAST)
    assert stored_certificate_ends(tmp_path).ca_wall == END
    with pytest.raises(ValidityError, match=r"CA certificate expired .* key extend"):
        check_credentials(LAST, N1, END + DAY)

    end = extend_stored_ca(tmp_path, END + DAY)

    assert end == stored_certificate_ends(tmp_path).ca_wall == END + 91 * DAY
    extended = load_credentials(tmp_path)
    check_credentials(extended, N1, END + DAY)
    old = tls.issue_node_credentials(CA, N1, [], END - 1000 * DAY)
    with pytest.raises(ValidityError, match="certificate of `n1` expired"):
        check_credentials(replace(old, trusted_cas=extended.trusted_cas), N1, END + DAY)


def test_extension_is_refused_early_and_without_the_key(tmp_path):
    save_credentials(tmp_path, LAST)
    with pytest.raises(CertificateError, match="no CA key"):
        extend_stored_ca(tmp_path, END)
    save_ca(tmp_path, CA)
    with pytest.raises(CertificateError, match="another 91 days"):
        extend_stored_ca(tmp_path, END - 91 * DAY)

    assert load_credentials(tmp_path) == LAST


def test_extension_replaces_only_its_own_ca():
    other = tls.create_ca("blue", END).certificate

    assert with_extended_ca(other + CA.certificate, EXTENDED) == other + EXTENDED


@pytest.mark.parametrize(
    "offered",
    [
        tls.extend_ca(tls.create_ca("blue", 1_800_000_000.0), END, EXTENSION),
        tls.extend_ca(CA, END, timedelta(days=-1)),
        LAST.certificate,
    ],
    ids=["another key", "an earlier end", "a node certificate"],
)
def test_anything_but_an_extension_is_ignored(offered):
    assert with_extended_ca(CA.certificate, offered) == CA.certificate


def test_ca_from_a_clock_that_was_ahead_becomes_valid_now_with_the_same_end(tmp_path):
    now = 1_800_000_000.0 - 30 * DAY
    own = tls.issue_node_credentials(CA, N1, [], now)
    save_ca(tmp_path, CA)
    save_credentials(tmp_path, own)
    with pytest.raises(
        ValidityError, match=r"not valid before .* ahead: .* key extend"
    ):
        check_credentials(own, N1, now)

    assert extend_stored_ca(tmp_path, now) == END

    corrected = load_credentials(tmp_path)
    check_credentials(corrected, N1, now)
    assert (
        with_extended_ca(corrected.trusted_cas, CA.certificate) == corrected.trusted_cas
    )
