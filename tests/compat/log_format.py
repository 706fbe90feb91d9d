"""Check log entries and snapshots against the schema of the latest release."""

import json

from tests.compat.release import LATEST
from tests.compat.schema import violations

_SCHEMA = LATEST.fixture("schema")


def _violations(root, data):
    version, _, text = data.partition(b" ")
    wrong = [] if version == b"1.0" else [f"{root}: envelope version {version}"]
    return wrong + violations(_SCHEMA, root, json.loads(text))


def entry_violations(data):
    """List the parts of a log entry that a daemon of the release would reject."""
    return _violations("log entry", data)


def snapshot_violations(data):
    """List the parts of a snapshot that a daemon of the release would reject."""
    return _violations("snapshot", data)
