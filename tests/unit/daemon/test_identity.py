"""Reading and writing the identity file."""

import json
from pathlib import Path

import pytest

from clusterd.daemon.identity import (
    IdentityFileError,
    NodeIdentity,
    load_identity,
    save_identity,
)
from clusterd.model.names import NodeName

IDENTITY = NodeIdentity(
    cluster="demo",
    name=NodeName("n2"),
    raft_id=2,
    address="[2001:db8::2]:7447",
    timing="fast",
    seeds=((1, NodeName("n1"), "192.0.2.1:7447"),),
)


def test_identity_round_trips(tmp_path: Path) -> None:
    file = tmp_path / "node.json"

    save_identity(file, IDENTITY)

    assert load_identity(file) == IDENTITY


def test_missing_file_means_no_membership(tmp_path: Path) -> None:
    assert load_identity(tmp_path / "node.json") is None


def test_file_has_mode_0600(tmp_path: Path) -> None:
    file = tmp_path / "node.json"

    save_identity(file, IDENTITY)

    assert file.stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize(
    ("change", "message"),
    [
        pytest.param({"format": 2}, "format 2 instead of 1", id="a newer format"),
        pytest.param({"timing": "warp"}, 'unknown timing profile "warp"', id="timing"),
        pytest.param({"raft_id": "two"}, "two", id="invalid number"),
        pytest.param({"seeds": {"1": "n1"}}, "`seeds` is not a list", id="seeds"),
        pytest.param({"seeds": [[1, "n1"]]}, "unpack", id="a seed without address"),
        pytest.param({"name": None}, "name", id="no name"),
    ],
)
def test_invalid_field_is_reported_with_a_remedy(
    tmp_path: Path, change: dict[str, object], message: str
) -> None:
    file = tmp_path / "node.json"
    save_identity(file, IDENTITY)
    content = {**json.loads(file.read_text()), **change}
    if content["name"] is None:
        del content["name"]
    file.write_text(json.dumps(content))

    with pytest.raises(IdentityFileError, match=message) as caught:
        load_identity(file)

    assert str(file) in str(caught.value)
    assert "restore this file from a backup" in str(caught.value)


@pytest.mark.parametrize("content", [b"", b"{", b"[]", b'"n1"', b"null", b"\xff\x00"])
def test_unparsable_file_is_an_error_and_not_treated_as_missing(
    tmp_path: Path, content: bytes
) -> None:
    """Otherwise the node could bootstrap or join over its old log."""
    file = tmp_path / "node.json"
    file.write_bytes(content)

    with pytest.raises(IdentityFileError):
        load_identity(file)
