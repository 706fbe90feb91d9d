"""Faults that need a preparation and checks of their own, and so take a whole round.

Like a command, a scenario ends with the configuration that it began with.
`schedule.SCENARIOS` says what is drawn for each.
"""

import time
from collections.abc import Callable, Mapping

from scripts.lab.storm import administrator, checks, postgres
from scripts.lab.storm.commands import Step, apply_step
from scripts.lab.storm.faults import Heal
from scripts.lab.storm.inspection import ViolationError, await_clean, inspect
from scripts.lab.storm.rounds import RoundRunner
from scripts.lab.storm.schedule import ADMINISTRATOR, Plan
from scripts.lab.storm.site import Site
from scripts.lab.storm.workload import SLOW_ADDRESS, SLOW_UNIT, VOTERS

WATCH_SECONDS = 10.0
"""How long a start or promotion that must not happen is watched for."""
_STALL, _STALLED = "/run/storm-stall", "/run/storm-stalled"
_SLOW = "config/resources/slow"
_SLOW_RESOURCE = {
    "agent": f"systemd:{SLOW_UNIT}",
    "operations": {"stop": {"timeout": "4s"}},
}
_LAGGING_ROWS = 5
_ACT_SECONDS = 20.0
"""The longest time between an act on the database and the look at `status`."""


def run_scenario(runner: RoundRunner, plan: Plan) -> None:
    """Run a round of `schedule.SCENARIOS`. Raises ViolationError."""
    with runner.checked_round(plan):
        _SCENARIOS[plan.command](runner, plan)


def _overrun_stop(runner: RoundRunner, plan: Plan) -> None:
    """Let the stop of a resource with an address hang, in a move or in an isolation."""
    host = runner.site.hosts[plan.node]
    _apply(runner, plan, {_SLOW: _SLOW_RESOURCE})
    if _slow_hosts(runner.site) != [plan.node]:
        move = Step(line=f"move slow {plan.node}", moves=("slow", plan.node))
        runner.run_step(move, plan.other)
    host.path(_STALLED).unlink(missing_ok=True)
    host.path(_STALL).touch()
    if plan.injections:
        boots = len(host.resets)
        heal = runner.inject(*plan.injections)
        _await(runner, "during the isolation", lambda: _outages(runner, plan.node))
        if len(host.resets) == boots:
            _end_stall(runner, plan.node)
        else:
            runner.log(f"{plan.node} has reset itself")
        heal()
    else:
        _move_stalled(runner, plan)
    runner.await_recovery("after the overrun")
    _apply(runner, plan, {_SLOW: None})


def _move_stalled(runner: RoundRunner, plan: Plan) -> None:
    """Check that it moves only once its address is gone, or is reported as failed."""
    site = runner.site
    runner.log(f"inject: {plan.node} stop hangs")
    site.ctl(f"move slow {plan.other} --yes --no-wait")

    def problems() -> list[str]:
        return checks.check_overrun(site.read("status"), _slow_hosts(site), plan.other)

    _await(runner, "after the stop timed out", problems, hold=WATCH_SECONDS)
    _end_stall(runner, plan.node)
    if _slow_hosts(site) != [plan.other]:  # An operator's repair.
        site.hosts[plan.node].run("ip", "address", "flush", "to", SLOW_ADDRESS)
        site.ctl("cleanup slow --yes --no-wait")


def _slow_hosts(site: Site) -> list[str]:
    return checks.hosts_with(site.observer.view(), f"address {SLOW_ADDRESS}")


def _end_stall(runner: RoundRunner, node: str) -> None:
    runner.log(f"heal: {node} stop hangs")
    host = runner.site.hosts[node]
    if node not in runner.site.fenced:
        host.path(_STALL).unlink()
        if not host.path(_STALLED).exists():
            raise ViolationError(f"not in effect: {node} ran no stop command of slow")


def _lose_primary_beside_lag(runner: RoundRunner, plan: Plan) -> None:
    """Check that the replica with every commit takes over, not the one that lags."""
    end_lag = _lag(runner, plan.other)
    heal = runner.inject(*plan.injections)
    end_lag()
    _await(runner, "without the primary", lambda: _outages(runner, plan.node))
    heal()
    runner.await_recovery("after the primary has returned")


def _leave_only_lagging_replica(runner: RoundRunner, plan: Plan) -> None:
    """Check that nothing is promoted until the other replica or the primary returns."""
    site, database = runner.site, _database(runner)
    (complete,) = set(VOTERS) - {plan.node, plan.other}
    end_lag = _lag(runner, plan.other)
    site.ctl(f"standby {complete} --yes --no-wait")
    _await(
        runner,
        "after standby",
        lambda: (
            [f"left behind: PostgreSQL on {complete}"] * (complete in database.roles())
        ),
    )
    heal = runner.inject(*plan.injections)
    end_lag()

    def problems() -> list[str]:
        if database.roles([plan.node]).get(plan.other) == postgres.PRIMARY:
            lost = database.lost_rows(site.hosts[plan.other].address) or "some"
            raise ViolationError(
                f"the lagging replica on {plan.other} was promoted: "
                f"{lost} acknowledged rows are lost"
            )
        if not postgres.is_promotion_waiting(site.read("status")):
            return ["status does not say that the promotion waits"]
        return _outages(runner, plan.node)

    _await(runner, "with only a lagging replica", problems, hold=WATCH_SECONDS)
    online = f"online {complete} --yes --no-wait"
    if plan.position < 0.5:
        site.ctl(online, node=plan.other)
        _await(runner, "after online", lambda: _outages(runner, plan.node))
        heal()
    else:
        heal()
        runner.await_recovery("after the primary has returned")
        site.ctl(online, node=plan.other)
    runner.await_recovery("after all servers have returned")


def _lag(runner: RoundRunner, node: str) -> Callable[[], None]:
    """Make a replica lag until it lacks acknowledged rows; return the remedy."""
    database, address = _database(runner), runner.site.hosts[node].address
    runner.log(f"inject: {node} replica lags")
    heal = database.delay_replica(node)

    def problems() -> list[str]:
        lacking = database.lost_rows(address) or 0
        return [f"the replica lacks only {lacking} rows"] * (lacking < _LAGGING_ROWS)

    _await(runner, f"with a slow link to {node}", problems)
    return heal


def _fill_data_disk(runner: RoundRunner, plan: Plan) -> None:
    """Check that a replica takes over while the primary's disk is still full."""
    site, database = runner.site, _database(runner)
    runner.log(f"inject: {plan.node} data disk full")
    site.impaired.add(plan.node)
    heal = database.fill_disk(plan.node)

    def problems() -> list[str]:
        if postgres.PRIMARY not in database.roles([plan.node]).values():
            return ["not in effect: no replica is promoted", *_outages(runner)]
        return _outages(runner)

    await_clean(site, "with a full data disk", problems, timeout=runner.timeout)
    runner.log(f"heal: {plan.node} data disk full")
    heal()
    site.hosts[plan.node].power_on()  # It may have been fenced.
    site.hosts[plan.node].await_boot()
    site.impaired.clear()
    site.ctl(f"cleanup {postgres.CLONE} --yes --no-wait")  # Retry the rejoin at once.
    runner.await_recovery("after the rejoin")


def _restore_replica(runner: RoundRunner, plan: Plan) -> None:
    """Rebuild a replica from a backup, and let it catch up over a slow link."""
    site, database = runner.site, _database(runner)
    runner.log(f"inject: {plan.other} replica is restored")
    database.back_up(plan.other)
    rows = len(database.acknowledged) + _LAGGING_ROWS

    def problems() -> list[str]:
        return ["not served: no row is written"] * (len(database.acknowledged) < rows)

    _await(runner, "after the backup", problems)
    site.ctl(f"resource ban {postgres.CLONE} {plan.other} --yes --wait")
    database.restore(plan.other)
    heal = database.delay_replica(plan.other)
    site.ctl(f"resource unban {postgres.CLONE} {plan.other} --no-wait")
    _cut_power_once_ok(runner, plan, heal)


def _change_secret(runner: RoundRunner, plan: Plan) -> None:
    runner.log("inject: the secret of the replication changes")
    runner.site.ctl(f"secret set {postgres.SECRET}", str(plan.position))
    _cut_power_once_ok(runner, plan, lambda: None)


def _fill_connections(runner: RoundRunner, plan: Plan) -> None:
    runner.log("inject: all connections are in use")
    _cut_power_once_ok(runner, plan, _database(runner).fill_connections())


def _cut_power_once_ok(runner: RoundRunner, plan: Plan, undo: Heal) -> None:
    """Require a failover with every row as soon as `status` is OK after an act.

    The act is undone only if `status` reports it, or after the power cut.
    """
    site, database = runner.site, _database(runner)

    def problems() -> list[str]:
        return ["status is not OK"] * (site.read("status")["health"] != "OK")

    def lost_rows() -> list[str]:
        if lost := database.lost_rows():
            raise ViolationError(f"{lost} acknowledged rows are lost")
        is_served = lost is not None and database.is_served
        return ["not served: no row is written"] * (not is_served)

    time.sleep(plan.position * _ACT_SECONDS)
    if is_reported := bool(problems()):
        runner.log("status reports the act")
        undo()
        _await(runner, "after the act", problems)
    heal = runner.inject(*plan.injections)
    if not is_reported:
        time.sleep(WATCH_SECONDS)
        undo()
    _await(runner, "without the primary", lost_rows)
    heal()
    runner.await_recovery("after the primary has returned")


def _database(runner: RoundRunner) -> postgres.Postgres:
    assert runner.site.postgres is not None
    return runner.site.postgres


def _apply(runner: RoundRunner, plan: Plan, changes: Mapping[str, object]) -> None:
    runner.run_step(apply_step(runner.site.committed(), changes), plan.other)


def _outages(runner: RoundRunner, *absent: str) -> list[str]:
    """Return what the healthy nodes fail to serve."""
    return inspect(runner.site, lambda *_: [], absent, has_faults=True)


def _await(
    runner: RoundRunner, when: str, problems: Callable[[], list[str]], hold: float = 0.0
) -> None:
    await_clean(runner.site, when, problems, timeout=runner.timeout, hold=hold)
    runner.log(f"all checks pass {when}")


_SCENARIOS = {
    "stop-overruns": _overrun_stop,
    "stop-overruns-isolated": _overrun_stop,
    "replica-lags": _lose_primary_beside_lag,
    "replica-lags-alone": _leave_only_lagging_replica,
    "data-disk-full": _fill_data_disk,
    ADMINISTRATOR: administrator.run_round,
    "replica-restored": _restore_replica,
    "secret-changed": _change_secret,
    "connections-full": _fill_connections,
}
