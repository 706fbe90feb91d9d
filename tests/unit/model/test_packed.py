"""Attributes that share their names."""

import pickle

import pytest

from clusterd.model.packed import PackedMapping

PLACES = {"id": 0, "rc-code": 1}
PACKED = PackedMapping(PLACES, ("a", "7"))


def test_it_is_the_mapping_it_stands_for() -> None:
    """Whoever reads attributes need not know how they are kept."""
    assert PACKED == {"id": "a", "rc-code": "7"}
    assert dict(PACKED) == {"id": "a", "rc-code": "7"}
    assert PACKED["id"] == "a"
    assert len(PACKED) == 2


def test_what_is_not_written_is_missing() -> None:
    """As in a dict."""
    assert PACKED.get("call-id") is None
    assert PACKED.get("call-id", "0") == "0"
    with pytest.raises(KeyError):
        PACKED["call-id"]


def test_it_survives_the_way_to_another_process() -> None:
    """The planner gets its state through a pipe."""
    arrived = pickle.loads(pickle.dumps(PACKED))  # noqa: S301  # Our own.

    assert arrived == PACKED
