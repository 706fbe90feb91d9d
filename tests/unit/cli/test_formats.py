"""Every read command supports every output format."""

import json
from pathlib import Path

import pytest
import yaml

from tests.fakes.api_server import ApiServerThread
from tests.fakes.console import console

WHOLE = ("quorum", "version", "cluster health", "cluster info", "fencing status")
LISTS = (
    *("status", "history", "config log", "user whoami"),
    *("node list", "node show n1", "node attr list", "node link list"),
    *("resource list", "resource show vip", "resource relations vip"),
    *("resource failcount", "operation list", "property list", "lb list"),
    *("constraint list", "group list", "clone list", "bundle list", "tag list"),
    *("fencing history", "fencing device list"),
    *("fencing level list", "ticket list", "user list", "context list"),
    "config draft list",
)


@pytest.fixture
def lines(server: ApiServerThread, tmp_path: Path) -> dict[str, dict[str, str]]:
    """Return the output of each command in each format."""
    forms = ("table", "wide", "json", "yaml")
    asked = [(each, form) for each in (*WHOLE, *LISTS) for form in forms]
    asked += [(each, form) for each in LISTS for form in ("tsv", "name")]
    said = console(server.path, tmp_path, *(f"{e} -o {form}" for e, form in asked))
    found: dict[str, dict[str, str]] = {each: {} for each in (*WHOLE, *LISTS)}
    for (each, form), answer in zip(asked, said, strict=True):
        assert answer.code == 0, (each, form, answer.stderr)
        found[each][form] = answer.stdout
    return found


def test_formats_agree_on_kind_and_item_count(lines: dict[str, dict[str, str]]) -> None:
    for command, shown in lines.items():
        document = json.loads(shown["json"])
        assert document["kind"] == yaml.safe_load(shown["yaml"])["kind"], command
        if "items" in document:
            names = shown["name"].splitlines()
            assert len(names) == len(document["items"]), command
            assert all(names), command
            assert len(shown["tsv"].splitlines()) in (0, 1, 1 + len(names)), command

    assert lines["node list"]["name"] == "n1\nn2\nn3\n"
    assert lines["constraint list"]["name"] == "colocation-vip-haproxy-clone\n"
