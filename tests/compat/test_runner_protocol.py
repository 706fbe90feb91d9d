"""A released daemon or runner can talk to a current one."""

import json

import pytest

from clusterd.host.helpers.runner_protocol import decode, encode
from tests.compat.release import LATEST, differences

each_message = pytest.mark.parametrize(
    "sample",
    [
        pytest.param(each, id=json.loads(each["full"])["is"])
        for each in LATEST.fixture("runner")
    ],
)


def _round_trip(message):
    return json.loads(encode(decode(json.dumps(message).encode())))


@each_message
def test_released_message_keeps_every_field(sample):
    message = json.loads(sample["full"])

    assert differences(message, _round_trip(message)) == []


@each_message
def test_omitted_fields_keep_their_defaults(sample):
    defaults = json.loads(sample["defaults"])
    minimal = {key: defaults[key] for key in ("is", *sample["required"])}
    defaults.pop("version", None)  # The sender's protocol version may increase.

    assert differences(defaults, _round_trip(minimal)) == []


@each_message
def test_unknown_fields_are_ignored(sample):
    message = json.loads(sample["full"])

    assert _round_trip({**message, "added_later": 1}) == _round_trip(message)
