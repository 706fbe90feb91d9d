"""Enable, drain or disable backend servers in a running HAProxy, without a reload."""

import time
from collections import Counter

from clusterd.balancing.failures import pool_failures
from clusterd.balancing.modes import (
    find_writers,
    must_close,
    plan_commands,
    runtime_name,
    single_pools,
)
from clusterd.builtin_agents.haproxy.switchover import (
    close_quiet_sessions,
    pause_listeners,
)
from clusterd.builtin_agents.haproxy.workers import Workers
from clusterd.model.proxy import ProxySpec, ServerMode, SyncResult
from clusterd.ocf.faults import Failed

_CLOSE_TIMEOUT = 2.0
"""Seconds for HAProxy to carry out a `shutdown`, which is asynchronous."""


def retire_writers(workers: Workers, spec: ProxySpec) -> None:
    """Close all connections of `single` pools that are not allowed to continue.

    Returns only when no worker has any left. Raises Failed.
    """
    single = single_pools(spec)
    until = time.monotonic() + _CLOSE_TIMEOUT
    while single:
        commands = plan_commands(spec, workers.servers()).retire
        workers.change(commands)
        closed, _ = _close_in_old_workers(workers, spec, single)
        if not commands and not closed:
            return
        if time.monotonic() > until:
            raise Failed(
                "cannot close the connections to the previously active server of a"
                " pool with `algorithm: single`"
            )


def apply_modes(workers: Workers, spec: ProxySpec) -> SyncResult:
    """Give all servers the modes of `spec`, which must be loaded. Raises Failed."""
    pause_listeners(workers, spec)
    retire_writers(workers, spec)
    close_quiet_sessions(workers, spec)
    actual = workers.servers()
    commands = plan_commands(spec, actual)
    if commands.enable or commands.disable:
        workers.change([*commands.enable, *commands.disable])
        actual = workers.servers()
    sessions = Counter({name: each.sessions for name, each in actual.items()})
    if any(each.mode is not ServerMode.READY for each in spec.servers):
        pools = {each.name for each in spec.balancer.pools}
        sessions += _close_in_old_workers(workers, spec, pools)[1]
    single = single_pools(spec)
    busy, down, failing = {}, [], set()
    for server in spec.servers:
        name, reported = runtime_name(server), f"{server.pool}/{server.name}"
        if server.mode is ServerMode.DRAIN and sessions[name]:
            busy[reported] = sessions[name]
        status = actual[name].status if name in actual else ""
        if status.startswith("DOWN"):
            failing.add(reported)
            if server.pool in single:
                down.append(reported)
    failures = pool_failures(spec, failing)
    return SyncResult(busy=busy, down=tuple(down), failures=failures)


def _close_in_old_workers(
    workers: Workers, spec: ProxySpec, pools: set[str]
) -> tuple[int, Counter[str]]:
    """Close forbidden sessions in `pools`; return their number and all other ones.

    An old worker may know servers that `spec` has no longer. Their sessions may finish,
    unless the pool has another writer.
    """
    closing = {runtime_name(each) for each in spec.servers if must_close(each)}
    writers = find_writers(spec)
    closed, remaining = 0, Counter[str]()
    for worker in workers.old():
        commands = []
        for session in workers.sessions(worker):
            server = session.server
            pool = server.partition("/")[0]
            is_forbidden = server in closing or writers.get(pool, server) != server
            if is_forbidden and pool in pools:
                commands.append(f"shutdown session {session.key}")
            else:
                remaining[server] += 1
        workers.send(commands, worker)
        closed += len(commands)
    return closed, remaining
