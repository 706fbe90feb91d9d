"""Addresses that a node uses in place of those in the log."""

import pytest

from clusterd.daemon.identity import IdentityFileError
from clusterd.daemon.membership.address_overrides import AddressOverrides

LOGGED = {"n1": "a:1", "n2": "b:1", "n3": "c:1"}


@pytest.fixture
def file(tmp_path):
    path = tmp_path / "addresses.json"
    AddressOverrides(path).update({"n1": "x:1", "n2": "y:1"}, LOGGED, "alice")
    return path


def test_overrides_survive_a_restart_and_can_be_taken_back(file):
    overrides = AddressOverrides(file)
    assert overrides.resolve(LOGGED) == {"n1": "x:1", "n2": "y:1", "n3": "c:1"}

    overrides.update(LOGGED, LOGGED, "alice")

    assert overrides.resolve(LOGGED) == LOGGED
    assert not file.exists()


@pytest.mark.parametrize(
    ("logged", "kept"),
    [
        (LOGGED, {"n1", "n2"}),
        ({"n1": "x:1", "n2": "y:1"}, set()),
        ({"n1": "p:1", "n2": "q:1"}, {"n1"}),
        ({"n1": "a:1"}, {"n1"}),
    ],
    ids=["unchanged", "committed", "changed otherwise", "removed"],
)
def test_log_supersedes_the_override_of_a_peer_but_not_the_own(file, logged, kept):
    AddressOverrides(file).drop_outdated(logged, "n1")

    assert set(AddressOverrides(file).active) == kept


def test_damaged_file_is_reported(file):
    file.write_text('{"n1": 7')

    with pytest.raises(IdentityFileError, match="delete it"):
        AddressOverrides(file)
