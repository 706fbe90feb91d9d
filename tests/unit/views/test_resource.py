"""The status document of one resource."""

from dataclasses import replace

import pytest

from clusterd.model.names import ResourceName
from clusterd.views.resources import resource_document
from tests.fakes.backend import CONFIGURATION, FakeBackend


@pytest.mark.parametrize(
    ("meta", "watchdogs", "word"),
    [
        ("release: fence", (5.0, 5.0), "node"),
        ("release: fence", (5.0, 0.0), "fence"),
        ("on-doubt: freeze", (5.0, 5.0), "fence"),
        ("release: kernel", (5.0, 5.0), "kernel"),
    ],
)
def test_release_class_is_node_if_watchdogs_cover_it(
    meta: str, watchdogs: tuple[float, ...], word: str
) -> None:
    text = CONFIGURATION.replace("release: kernel", meta)
    state = FakeBackend.with_nodes("n1", "n2", text=text).state()
    pairs = zip(state.members, watchdogs, strict=True)
    state = replace(state, members=tuple(replace(m, watchdog=w) for m, w in pairs))
    vip = state.configuration.resource(ResourceName("vip"))
    assert vip is not None

    assert resource_document(vip, state)["release"] == word
