"""Filtering the status document by name."""

import time

import pytest

from clusterd.api.client import ApiError
from clusterd.cli.commands.status import filter_status
from clusterd.cli.layout import plain_text
from clusterd.cli.render.status import StatusLayout, render_status
from clusterd.state.documents import HoldDocument, StatusDocument
from clusterd.views.status import status_document
from tests.fakes.backend import FakeBackend
from tests.fakes.console import console


def _document() -> StatusDocument:
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    backend.lose("n3")
    return status_document(backend.state(), backend.live(), backend.now_wall())


def test_node_filter_keeps_only_that_node_and_its_problems() -> None:
    document = filter_status(_document(), ["n3"])

    assert [each["name"] for each in document["nodes"]] == ["n3"]
    assert document["resources"] == []
    assert [each["what"] for each in document["problems"]] == ["node n3"]


@pytest.mark.parametrize("name", ["haproxy", "haproxy:*"])
def test_filter_matches_clone_instances(name: str) -> None:
    document = filter_status(_document(), [name])

    assert {each["name"] for each in document["resources"]} == {
        "haproxy:0",
        "haproxy:1",
        "haproxy:2",
    }


@pytest.mark.parametrize(
    ("name", "node", "resource", "is_kept"),
    [
        ("vip", None, None, True),
        ("vip", None, "vip", True),
        ("vip", "n2", "vip", True),
        ("vip", "n1", None, True),
        ("vip", "n2", None, False),
        ("vip", None, "haproxy", False),
        ("vip", "n1", "haproxy", False),
        ("haproxy:0", None, "haproxy-clone", True),
        ("haproxy-clone", "n2", "haproxy", True),
        ("n2", None, None, True),
        ("n2", "n2", None, True),
        ("n2", "n2", "vip", True),
        ("n2", "n1", None, False),
        ("n2", None, "vip", False),
    ],
)
def test_filter_keeps_only_related_holds(
    name: str, node: str | None, resource: str | None, *, is_kept: bool
) -> None:
    hold = HoldDocument(
        kind="ban" if node and resource else "maintenance",
        node=node,
        resource=resource,
        author="alice",
        message="",
        since_wall=0.0,
        until_wall=None,
        until_reboot=False,
        undo="",
    )

    document = filter_status({**_document(), "holds": [hold]}, [name])

    assert document["holds"] == ([hold] if is_kept else [])


def test_unknown_name_suggests_closest() -> None:
    with pytest.raises(ApiError, match=r"Did you mean vip\?"):
        filter_status(_document(), ["vpi"])


def test_resource_filter_renders_without_nodes() -> None:
    document = filter_status(_document(), ["vip"])

    shown = plain_text(render_status(document, StatusLayout(calendar=time.gmtime)))

    assert "vip" in shown
    assert "NODES" not in shown


def test_problems_exits_with_2_until_a_planned_start_has_ended(server, tmp_path):
    def run(*lines):
        return console(server.path, tmp_path, *lines)

    server.backend.is_working = False
    run("resource create app test:App --no-wait")

    starting, other = run("status --problems", "status vip --problems")
    server.on_loop(server.backend.settle)
    (started,) = run("status --problems")

    assert "planned work" in starting.stdout
    assert "PROBLEMS" not in starting.stdout
    assert (starting.code, other.code, started.code) == (2, 0, 0)
