"""Removed resources, which exist only in the history."""

from clusterd.model.cib import HistoryResource
from clusterd.model.score import INFINITY
from clusterd.policy.unpack.removed_resources import new_removed
from tests.unit.policy.unpack.builders import ids, node, primitive, scores, unpacked


def _history(**attributes: str) -> HistoryResource:
    return HistoryResource(id="gone", attributes=attributes)


def test_removed_resource_is_banned_and_comes_last() -> None:
    """HIS-14, PLC-28."""
    w = unpacked(primitive("r"))

    new_removed(w, _history(**{"class": "ocf", "type": "Dummy"}))

    assert ids(w.resources) == ["r", "gone"]
    assert w.by_id["gone"].removed
    assert scores(w, "gone") == {"n1": -INFINITY, "n2": -INFINITY}


def test_removed_resource_is_unmanaged_if_stopping_is_disabled() -> None:
    """HIS-14."""
    w = unpacked(options={"stop-removed-resources": "false"})

    removed = new_removed(w, _history())

    assert not removed.managed
    assert scores(w, "gone") == {"n1": 0, "n2": 0}


def test_removed_connection_creates_node_that_shuts_down() -> None:
    """HIS-14."""
    w = unpacked()

    removed = new_removed(
        w, _history(**{"class": "ocf", "provider": "pacemaker", "type": "remote"})
    )

    assert node(w, "gone").connection is removed
    assert node(w, "gone").shutdown


def test_removed_resource_with_container_is_marked_launched() -> None:
    """HIS-14."""
    assert new_removed(unpacked(), _history(container="vm")).removed_launched
