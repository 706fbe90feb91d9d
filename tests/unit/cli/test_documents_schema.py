"""The JSON Schema of the output; tests/process/test_promotable.py checks it live."""

import json
from typing import Any

import pytest
from jsonschema import Draft202012Validator

from clusterd.cli.documents_schema import documents_schema
from clusterd.cli.session import wrap_document, wrap_list
from clusterd.state.documents import NodeDocument, StatusDocument
from clusterd.views.status import status_document
from tests.fakes.backend import FakeBackend

SCHEMA = documents_schema()


def _fits(document: object) -> bool:
    return Draft202012Validator(SCHEMA).is_valid(json.loads(json.dumps(document)))


def _status() -> StatusDocument:
    backend = FakeBackend.with_nodes("n1", "n2", "n3")
    backend.lose("n1")
    return status_document(backend.state(), backend.live(), backend.now_wall())


def test_schema_is_valid() -> None:
    Draft202012Validator.check_schema(SCHEMA)


def test_document_and_list_match_schema() -> None:
    status = _status()

    assert _fits(wrap_document(StatusDocument, status))
    assert _fits(wrap_list(NodeDocument, status["nodes"]))


@pytest.mark.parametrize(
    "change",
    [
        {"health": "FINE"},
        {"index": "7"},
        {"nodes": [1]},
        {"kind": "Statue"},
        {"apiVersion": "clusterd/v0"},
    ],
)
def test_invalid_document_fails_schema(change: dict[str, object]) -> None:
    assert not _fits({**wrap_document(StatusDocument, _status()), **change})


def test_no_top_level_document_shadows_kind_or_api_version() -> None:
    answers: list[dict[str, Any]] = [each["then"] for each in SCHEMA["allOf"]]
    whole = [each["$ref"].rpartition("/")[2] for each in answers if "$ref" in each]

    assert "Status" in whole
    for name in whole:
        assert not {"kind", "apiVersion"} & set(SCHEMA["$defs"][name]["properties"])
