"""Check log entries and snapshots against the schema of format 1."""

import json

from tests.compat.release import fixture
from tests.compat.schema import violations

SCHEMA = fixture("schema")


def _violations(root, data):
    version, _, text = data.partition(b" ")
    wrong = [] if version == b"1.0" else [f"{root}: envelope version {version}"]
    return wrong + violations(SCHEMA, root, json.loads(text))


def entry_violations(data):
    """List the parts of a log entry that a format 1 daemon would reject."""
    return _violations("log entry", data)


def snapshot_violations(data):
    """List the parts of a snapshot that a format 1 daemon would reject."""
    return _violations("snapshot", data)
