"""Filtering the status document by name."""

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


def test_node_filter_keeps_only_that_node_and_its_problems() -> None:
    document = narrowed(_document(), ["n3"])

    assert [each["name"] for each in document["nodes"]] == ["n3"]
    assert document["resources"] == []
    assert [each["what"] for each in document["problems"]] == ["node n3"]


@pytest.mark.parametrize("name", ["haproxy", "haproxy:*"])
def test_filter_matches_clone_instances(name: str) -> None:
    document = narrowed(_document(), [name])

    assert {each["name"] for each in document["resources"]} == {
        "haproxy:0",
        "haproxy:1",
        "haproxy:2",
    }


def test_unknown_name_suggests_closest() -> None:
    with pytest.raises(ApiError, match=r"Did you mean vip\?"):
        narrowed(_document(), ["vpi"])


def test_resource_filter_renders_without_nodes() -> None:
    document = narrowed(_document(), ["vip"])

    shown = text_of(status_picture(document, Look(calendar=time.gmtime)))

    assert "vip" in shown
    assert "NODES" not in shown
