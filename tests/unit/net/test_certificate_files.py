"""Saving and loading certificates and keys."""

from pathlib import Path

import pytest

from clusterd.model.names import NodeName
from clusterd.net.certificate_files import (
    load_ca,
    load_credentials,
    save_ca,
    save_credentials,
)
from clusterd.net.errors import CertificateError
from clusterd.net.tls import create_ca, issue_node_credentials

CA = create_ca("blue", 1_800_000_000.0)
CREDENTIALS = issue_node_credentials(CA, NodeName("node1"), [], 1_800_000_000.0)


def test_saved_credentials_and_ca_are_loaded(tmp_path: Path) -> None:
    directory = tmp_path / "keys"
    for _ in range(2):
        save_ca(directory, CA)
        save_credentials(directory, CREDENTIALS)

    assert load_credentials(directory) == CREDENTIALS
    assert load_ca(directory) == CA


def test_keys_are_private_and_certificates_are_public(tmp_path: Path) -> None:
    save_ca(tmp_path, CA)
    save_credentials(tmp_path, CREDENTIALS)

    modes = {each.name: each.stat().st_mode & 0o777 for each in tmp_path.iterdir()}

    assert modes == {
        "ca.crt": 0o644,
        "ca.key": 0o600,
        "node.crt": 0o644,
        "node.key": 0o600,
    }


def test_key_readable_by_others_is_rejected(tmp_path: Path) -> None:
    save_credentials(tmp_path, CREDENTIALS)
    (tmp_path / "node.key").chmod(0o640)

    with pytest.raises(CertificateError, match="mode 640"):
        load_credentials(tmp_path)


def test_missing_file_error_names_the_file_and_gives_a_hint(tmp_path: Path) -> None:
    with pytest.raises(CertificateError) as caught:
        load_credentials(tmp_path)

    assert "node.crt" in str(caught.value)
    assert "join a cluster" in str(caught.value)
