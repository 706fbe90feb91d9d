"""The one query by which a monitor learns the state of the local server."""

from typing import NamedTuple

from clusterd.builtin_agents.postgresql.access import SLOTS
from clusterd.builtin_agents.postgresql.instance import Instance, replica_name

_QUERY = f"""
SELECT json_build_object(
    'is_standby', pg_is_in_recovery(),
    'lsn', CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()
        ELSE pg_current_wal_flush_lsn() END - '0/0',
    'is_paused', CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() END,
    'receiver', (SELECT pid FROM pg_stat_wal_receiver WHERE status = 'streaming'),
    'senders', (SELECT json_agg(json_build_array(application_name, state, sync_priority,
            coalesce(flush_lsn - '0/0', 0), coalesce(replay_lsn - '0/0', 0), pid))
        FROM pg_stat_replication),
    'error', (SELECT min(concat(sourcefile, ':', sourceline, ': ', error))
        FROM pg_file_settings WHERE error !~ 'not be applied|without restarting'),
    'slots', {SLOTS},
    'retained', (SELECT json_object_agg(slot_name, coalesce(restart_lsn - '0/0', 0))
        FROM pg_replication_slots),
    'clients', (SELECT count(*) FROM pg_stat_activity
        WHERE backend_type = 'client backend' AND pid != pg_backend_pid()),
    'oldest_waiter', (SELECT backend_xid::text FROM pg_stat_activity
        WHERE wait_event = 'SyncRep' ORDER BY age(backend_xid) DESC NULLS LAST LIMIT 1),
    'is_writing', EXISTS (SELECT FROM pg_stat_activity
        WHERE backend_type = 'client backend' AND wait_event_type IN ('IO', 'LWLock')
        AND wait_event ~* '^wal(?!read)'),
    'is_read_only', EXISTS (SELECT FROM pg_file_settings JOIN pg_settings USING (name)
        WHERE name = 'default_transaction_read_only' AND applied AND reset_val = 'on'),
    'settings', (SELECT json_object_agg(name, reset_val) FROM pg_settings
        WHERE name ~ '^(max|primary|synchronous|hba)_|reserved_connections$'
            OR name = 'wal_block_size'))
"""  # noqa: S608  # Only constants.


class Sender(NamedTuple):
    """A row of `pg_stat_replication`."""

    name: str
    state: str
    priority: int
    """Above 0 if its client may acknowledge commits."""
    flushed: int
    replayed: int
    pid: int


class ServerStatus(NamedTuple):
    """The result of the query."""

    is_standby: bool
    lsn: int
    """What a primary has flushed, or a replica has replayed."""
    is_paused: bool | None
    receiver: int | None
    """The process that is streaming from the primary."""
    senders: list[Sender]
    error: str | None
    """A mistake in the configuration files with which a reload changes nothing."""
    slots: dict[str, bool] | None
    retained: dict[str, int] | None
    """By slot, what its replica has last reported as flushed."""
    clients: int
    oldest_waiter: str | None
    """The oldest transaction that waits for a synchronous replica."""
    is_writing: bool
    """A client waits for a write of WAL."""
    is_read_only: bool
    """The whole server defaults to read-only transactions."""
    settings: dict[str, str]

    def streaming(self, instance: Instance) -> dict[str, Sender]:
        """Return the peers that have caught up since they connected."""
        nodes = {replica_name(each): each for each in instance.peers}
        return {
            nodes[each.name]: each
            for each in self.senders
            if each.name in nodes and each.state == "streaming" and each.flushed
        }


def read_status(instance: Instance, *, seconds: float = 0.0) -> ServerStatus:
    """Query the local server. Raises Failed."""
    found = instance.query(_QUERY, seconds=seconds)
    found["senders"] = [Sender(*each) for each in found["senders"] or ()]
    return ServerStatus(**found)
