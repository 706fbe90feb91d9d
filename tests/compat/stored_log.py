"""Open the recorded logs of a release, without changing the fixtures."""

import shutil

from clusterd.daemon.engine.raft_storage import open_log


def _restore(release, name, folder):
    log = open_log(shutil.copy(release.fixtures / name, folder / name))
    log.store.close()
    return log.restored


def stored_entries(release, folder):
    """Return the encoded entries of the log that uses every command."""
    return [each.data for each in _restore(release, "log.db", folder).entries]


def stored_snapshot(release, folder):
    """Return the encoded state after those entries."""
    return _restore(release, "snapshot.db", folder).snapshot.data
