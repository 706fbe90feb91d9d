"""Serialized types only grow: no rename, removal or changed default."""

import copy
from dataclasses import fields
from pkgutil import resolve_name

import pytest

from clusterd.state.local.vitals import Vitals
from clusterd.wire.codec import Codec
from tests.compat import schema
from tests.compat.interfaces import CODEC_ROOTS
from tests.compat.release import LATEST

RELEASED = LATEST.fixture("schema")
EVICT = "clusterd.state.command.Evict"
PROOF = "clusterd.model.membership.Proof"

each_root = pytest.mark.parametrize("root", RELEASED["roots"])


@each_root
def test_released_schema_has_only_additions(root):
    current = schema.dump({root: resolve_name(CODEC_ROOTS[root])})

    assert schema.breaking_changes(RELEASED, current, root) == []


@each_root
def test_released_samples_encode_to_the_same_bytes(root):
    codec = Codec(resolve_name(CODEC_ROOTS[root]))
    recorded = LATEST.fixture("codec-samples")
    samples = [text.encode() for name, text in recorded if name == root]

    assert samples
    assert [codec.encode(codec.decode(each)) for each in samples] == samples


def test_health_report_has_exactly_the_fields_that_the_release_knows():
    known = _fields(RELEASED["types"], "clusterd.state.local.vitals.Vitals")
    names = [each.name for each in fields(Vitals)]
    filled = object()

    sent = Vitals(**dict.fromkeys(names, filled)).in_format(LATEST.format)

    assert {each for each in names if getattr(sent, each) is filled} == known.keys()


def _fields(types, name=EVICT):
    return types[name]["fields"]


def _commands(types):
    return _fields(types, "clusterd.state.command.Proposal")["command"]["type"]


def _move_evict(types, path):
    types[path] = types.pop(EVICT)
    _commands(types)[_commands(types).index(EVICT)] = path


def _changes(edit):
    edited = copy.deepcopy(RELEASED)
    edit(edited["types"])
    return schema.breaking_changes(RELEASED, edited, "log entry")


@pytest.mark.parametrize(
    "edit",
    [
        lambda types: _fields(types).update(extra={"type": "int", "default": 0}),
        lambda types: _commands(types).append("clusterd.state.command.Extra"),
        lambda types: types[PROOF]["members"].update(EXTRA="extra"),
        lambda types: _move_evict(types, "elsewhere.Evict"),
    ],
    ids=["field", "command", "enum value", "moved class"],
)
def test_comparison_accepts_additions_and_moves(edit):
    assert _changes(edit) == []


@pytest.mark.parametrize(
    ("edit", "expected"),
    [
        (lambda types: _fields(types).pop("wall"), "wall: field was removed"),
        (lambda types: _fields(types)["wall"].update(default=1.0), "default changed"),
        (lambda types: _fields(types)["reason"].update(default=""), "from (required)"),
        (lambda types: _fields(types)["session"].update(type="str"), "type changed"),
        (lambda types: _fields(types).update(extra={"type": "int"}), "has no default"),
        (lambda types: types[PROOF]["members"].update(LEASE="x"), "value 'lease'"),
        (lambda types: _move_evict(types, "elsewhere.Expel"), "tag Evict"),
        (
            lambda types: _fields(types, "clusterd.state.command.Configure")["base"][
                "type"
            ].append("str"),
            "tagged union",
        ),
    ],
)
def test_comparison_reports_breaking_change(edit, expected):
    (change,) = _changes(edit)

    assert expected in change


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ({"extra": 1}, "extra: unknown field"),
        ({"proof": "extra"}, "unknown value 'extra'"),
        ({"@": "Extra"}, "unknown union member 'Extra'"),
        ({"session": None}, "is not of type int"),
    ],
)
def test_validation_reports_data_outside_the_schema(command, expected):
    valid = {"@": "Release", "node": "n1", "session": 1, "proof": "lease"}
    entry = {"request": "r", "command": {**valid, **command}}

    (violation,) = schema.violations(RELEASED, "log entry", entry)

    assert expected in violation
