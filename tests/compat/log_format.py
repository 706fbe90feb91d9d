"""Check log entries and snapshots against the schema of a release."""

import functools
import json

from tests.compat.schema import violations


@functools.cache
def _schema(release):
    return release.fixture("schema")


def _violations(release, root, data):
    version, _, text = data.partition(b" ")
    wrong = [] if version == b"1.0" else [f"{root}: envelope version {version}"]
    return wrong + violations(_schema(release), root, json.loads(text))


def entry_violations(release, data):
    """List the parts of a log entry that a daemon of the release would reject."""
    return _violations(release, "log entry", data)


def snapshot_violations(release, data):
    """List the parts of a snapshot that a daemon of the release would reject."""
    return _violations(release, "snapshot", data)
