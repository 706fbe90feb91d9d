"""The server's row in `clusterctl resource show`."""

from contextlib import suppress

from clusterd.builtin_agents.postgresql.instance import Instance
from clusterd.builtin_agents.postgresql.rehearsal import PENDING
from clusterd.builtin_agents.postgresql.server import running_server
from clusterd.ocf.faults import Failed
from clusterd.ocf.replication import Record

_QUERY = f"""
SELECT json_build_object(
    'replayed', pg_last_wal_replay_lsn() - '0/0',
    'is_streaming', (SELECT status = 'streaming' FROM pg_stat_wal_receiver),
    'pending', {PENDING})
"""  # noqa: S608  # Only constants.


def columns(instance: Instance, record: Record) -> dict[str, str]:
    """Return role, timeline, lag and synchronous state. Raises Failed."""
    if running_server(instance.call) is None:
        raise Failed(instance.recall("progress") or "the server is starting")
    own, found, lag, sync = instance.identify(), instance.query(_QUERY), "", ""
    if own.is_standby:
        lag = "not streaming"
        if (
            found["is_streaming"]
            and record.primary in instance.peers & record.available
        ):
            lag = "unknown"
            with suppress(Failed):
                written = instance.identify(record.primary).position.lsn
                lag = _size(max(0, written - found["replayed"]))
        sync = "yes" if instance.node in record.synchronous else "no"
    return {
        "role": "replica" if own.is_standby else "primary",
        "timeline": str(own.position.timeline),
        "lag": lag,
        "synchronous": "outdated" if instance.node in record.outdated else sync,
        "pending restart": found["pending"] or "",
    }


def _size(count: int) -> str:
    return f"{count / (1 << 20):.1f} MiB" if count >> 20 else f"{count} B"
