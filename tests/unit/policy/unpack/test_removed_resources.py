"""Resources known from the history only."""

from clusterd.model.cib import HistoryResource
from clusterd.model.score import INFINITY
from clusterd.policy.unpack.removed_resources import new_removed
from tests.unit.policy.unpack.builders import ids, node, primitive, scores, unpacked


def _history(**attributes: str) -> HistoryResource:
    return HistoryResource(id="gone", attributes=attributes)


def test_what_was_removed_may_run_nowhere() -> None:
    """HIS-14: it comes last (PLC-28)."""
    w = unpacked(primitive("r"))

    new_removed(w, _history(**{"class": "ocf", "type": "Dummy"}))

    assert ids(w.resources) == ["r", "gone"]
    assert w.by_id["gone"].removed
    assert scores(w, "gone") == {"n1": -INFINITY, "n2": -INFINITY}


def test_what_is_not_stopped_is_left_alone() -> None:
    """HIS-14: stop-removed-resources=false."""
    w = unpacked(options={"stop-removed-resources": "false"})

    removed = new_removed(w, _history())

    assert not removed.managed
    assert scores(w, "gone") == {"n1": 0, "n2": 0}


def test_a_removed_connection_brings_its_node() -> None:
    """HIS-14: which shuts down."""
    w = unpacked()

    removed = new_removed(
        w, _history(**{"class": "ocf", "provider": "pacemaker", "type": "remote"})
    )

    assert node(w, "gone").connection is removed
    assert node(w, "gone").shutdown


def test_one_that_ran_in_a_container_is_marked() -> None:
    """HIS-14: its launcher is looked for later."""
    assert new_removed(unpacked(), _history(container="vm")).removed_launched
