"""Narrowing the status document to names."""

import time

import pytest

from clusterd.api.client import ApiError
from clusterd.cli.commands.status import narrowed
from clusterd.cli.picture import text_of
from clusterd.cli.render.status import Look, status_picture
from clusterd.state.documents import StatusDocument
from clusterd.state.views.status import status_document
from tests.fakes.backend import FakeBackend


def _document() -> StatusDocument:
    door = FakeBackend.with_nodes("n1", "n2", "n3")
    door.lose("n3")
    return status_document(door.state(), door.live(), door.now_wall())


def test_a_name_keeps_the_thing_and_its_problems() -> None:
    """`status n3` is about n3 only."""
    document = narrowed(_document(), ["n3"])

    assert [each["name"] for each in document["nodes"]] == ["n3"]
    assert document["resources"] == []
    assert [each["what"] for each in document["problems"]] == ["node n3"]


@pytest.mark.parametrize("name", ["haproxy", "haproxy:*"])
def test_patterns_and_copies_can_be_named(name: str) -> None:
    """`status haproxy` looks inside clones."""
    document = narrowed(_document(), [name])

    assert {each["name"] for each in document["resources"]} == {
        "haproxy:0",
        "haproxy:1",
        "haproxy:2",
    }


def test_an_unknown_name_is_refused_with_a_near_one() -> None:
    """A typo must not look like an empty cluster."""
    with pytest.raises(ApiError, match=r"Did you mean vip\?"):
        narrowed(_document(), ["vpi"])


def test_a_resource_alone_can_be_looked_at() -> None:
    """Then no node is listed, and that is no reason to fail."""
    document = narrowed(_document(), ["vip"])

    shown = text_of(status_picture(document, Look(calendar=time.gmtime)))

    assert "vip" in shown
    assert "NODES" not in shown
