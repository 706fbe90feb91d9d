"""The compact mapping with shared keys."""

import pickle

import pytest

from clusterd.model.packed import PackedMapping

PLACES = {"id": 0, "rc-code": 1}
PACKED = PackedMapping(PLACES, ("a", "7"))


def test_packed_mapping_behaves_like_a_dict() -> None:
    assert PACKED == {"id": "a", "rc-code": "7"}
    assert dict(PACKED) == {"id": "a", "rc-code": "7"}
    assert PACKED["id"] == "a"
    assert len(PACKED) == 2


def test_missing_key_behaves_as_in_a_dict() -> None:
    assert PACKED.get("call-id") is None
    assert PACKED.get("call-id", "0") == "0"
    with pytest.raises(KeyError):
        PACKED["call-id"]


def test_packed_mapping_can_be_pickled() -> None:
    arrived = pickle.loads(pickle.dumps(PACKED))  # noqa: S301  # Our own.

    assert arrived == PACKED
