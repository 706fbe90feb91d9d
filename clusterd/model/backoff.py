"""Decide whether to retry a failed resource, and how long to wait before the retry.

See docs/explanation/failure-recovery.md.
"""

from collections.abc import Iterable, Iterator
from math import ceil

from clusterd.model.cluster import ClusterState
from clusterd.model.configuration import Configuration
from clusterd.model.format_changes import WIDER_RETRIES_FORMAT
from clusterd.model.names import ResourceName, history_name
from clusterd.model.resource import (
    Clone,
    Meta,
    OnFail,
    OperationSpec,
    Role,
    Ruled,
    primitives_of,
)
from clusterd.model.result import ExitCode, FailCount, OperationResult, Outcome
from clusterd.model.status import NodeHistory, Status

MAX_PAUSE = 60.0
MAX_PROBE_PAUSE = 15.0
"""Seconds. A probe is cheap and disturbs nothing, so it is repeated more often."""
FREE_RESTARTS = 2
"""Failures of a streak that are recovered without a pause, unless they are fatal."""
STABLE_AFTER = 60.0
"""Seconds without a failure that end a streak, in addition to two monitor intervals."""
DEFAULT_FAILURE_POLICY = (3, 600.0)
"""The `migration-threshold` and `failure-timeout` that the loader fills in."""
ON_FAIL_WITHOUT_KILL = frozenset({"ignore", "block"})
"""`on-fail` values that forbid killing the resource after a failed stop."""

_POLICY_NAMES = frozenset(
    {"migration-threshold", "failure-timeout", "start-failure-is-fatal"}
)
_FINAL_RESPONSES = frozenset({"stop", "block", "standby", "fence", "ban"})
_MISSING = (ExitCode.NOT_INSTALLED, ExitCode.BAD_ARGUMENTS)


def pause_after(
    streak: int, result: OperationResult, log_format: int, *, is_fatal: bool
) -> float:
    """Return the seconds to pause after `result`, failure number `streak`."""
    is_probe = is_refused_probe(result, log_format)
    is_refused = is_probe or (is_fatal and result.operation in ("start", "stop"))
    step = streak if is_refused else streak - FREE_RESTARTS
    if step < 1:
        return 0.0
    return min(2.0 ** min(step - 1, 10), MAX_PROBE_PAUSE if is_probe else MAX_PAUSE)


def remaining_pause(count: FailCount, now_wall: float) -> float:
    """Estimate the rest of a pause; a wrong clock cannot make it longer."""
    return min(count.pause, max(0.0, count.last_wall + count.pause - now_wall))


def next_attempt(state: ClusterState, count: FailCount) -> str:
    """Return `next attempt in 4 s`; empty if none follows the current pause."""
    name = history_name(count.instance)
    status, top = state.status, state.configuration.top_of(name)
    history = status.of(count.node, name)
    if not count.pause or history is None or not is_retryable(state, history, count):
        return ""
    is_anonymous = isinstance(top, Clone) and not top.copies
    wanted = top.maximum if isinstance(top, Clone) and is_anonymous else 1
    is_start = not (
        has_failed_stop(history) or is_refused_probe(history.last, state.log_format)
    )
    if wanted is not None and is_start:
        others = (
            e for e in status.history.values() if history_name(e.instance) == name
        )
        if sum(e.started is not None and e.failure is None for e in others) >= wanted:
            return ""  # It has found another node.
    return f"next attempt in {max(1, ceil(remaining_pause(count, state.now_wall)))} s"


def is_restart_loop(count: FailCount) -> bool:
    """Tell whether the resource keeps failing after successful starts."""
    return count.restarts > FREE_RESTARTS


def paused_starts(status: Status) -> list[FailCount]:
    """Return the fail counts in a pause after a failed start or a missing agent.

    A restart loop is left out: nothing but time may shorten its pauses.
    """
    found = []
    for count in status.fail_counts:
        history = status.of(count.node, history_name(count.instance))
        if not count.pause or history is None or is_restart_loop(count):
            continue
        failure = history.last_failure
        is_start = failure is not None and failure.operation == "start"
        if is_start or is_missing_software(history.last):
            found.append(count)
    return found


def is_missing_software(result: OperationResult | None) -> bool:
    """Tell whether a probe found that the node cannot run the resource (HIS-43)."""
    return (
        result is not None
        and result.is_probe
        and result.code in _MISSING
        and result.outcome in (Outcome.DONE, Outcome.ERROR)
    )


def is_unconfigured_probe(result: OperationResult | None, log_format: int) -> bool:
    """Tell whether a probe returned "not configured" and may be repeated."""
    return (
        log_format >= WIDER_RETRIES_FORMAT
        and result is not None
        and result.is_probe
        and (result.outcome, result.code) == (Outcome.DONE, ExitCode.NOT_CONFIGURED)
    )


def is_refused_probe(result: OperationResult | None, log_format: int) -> bool:
    """Tell whether a probe failed in a way that a later probe can take back."""
    return is_missing_software(result) or is_unconfigured_probe(result, log_format)


def has_failed_stop(history: NodeHistory) -> bool:
    """Tell whether the current failure is that of a stop."""
    return history.failure is not None and history.failure.operation == "stop"


def is_due(state: ClusterState, count: FailCount) -> bool:
    """Tell whether a failure is retryable, its pause is over and nothing is pending."""
    history = state.status.of(count.node, history_name(count.instance))
    if count.pause or history is None or history.pending:
        return False
    return is_retryable(state, history, count)


def is_ready_for_retry(state: ClusterState, count: FailCount) -> bool:
    """Tell whether a failure `is_due`, and the resource is known to be stopped."""
    history = state.status.of(count.node, history_name(count.instance))
    return (
        history is not None
        and is_due(state, count)
        and (is_missing_software(history.last) or _is_cleanly_stopped(history))
    )


def is_retryable(state: ClusterState, history: NodeHistory, count: FailCount) -> bool:
    """Tell whether the cluster may try again before a failure expires."""
    name, failure = history_name(count.instance), history.last_failure
    configuration = state.configuration
    if has_failed_stop(history):
        return bool(count.streak) and _retries_after_stop(state, name)
    if not count.count or configuration.top_of(name) is None:
        return False
    if is_missing_software(history.last):
        return True
    if failure is not None and failure.operation == "stop":
        return _retries_after_stop(state, name)
    is_fatal = failure is not None and failure.code is ExitCode.NOT_CONFIGURED
    if is_fatal and state.log_format < WIDER_RETRIES_FORMAT:
        return False
    responses = on_fail_values(configuration, name, failure)
    return retries_enabled(configuration, name) and not responses & _FINAL_RESPONSES


def _retries_after_stop(state: ClusterState, name: ResourceName) -> bool:
    """Tell whether a failed stop is repeated, and a start may follow it.

    The failure that led to the stop is no longer known, so every `on-fail` counts.
    """
    configuration, properties = state.configuration, state.configuration.properties
    if state.log_format < WIDER_RETRIES_FORMAT:
        return False
    top = configuration.top_of(name)
    if top is None:
        specs = [
            s for e in state.status.removed if e.name == name for s in e.operations
        ]
        is_enabled = (
            properties.advice
            if properties.failure_retry is None
            else properties.failure_retry
        )
    else:
        specs = [s for e in primitives_of(top) if e.name == name for s in e.operations]
        is_enabled = retries_enabled(configuration, name)
        if on_fail_values(configuration, name, None) & _FINAL_RESPONSES:
            return False
    stops = (each for each in specs if each.name == "stop")
    return is_enabled and OnFail.BLOCK.value not in configured_on_fail(
        configuration, stops
    )


def retries_enabled(configuration: Configuration, name: ResourceName) -> bool:
    """Tell whether `failure-retry` is in force for primitive `name`.

    Unless it is set, it yields to any of Pacemaker's failure settings.
    """
    properties, top = configuration.properties, configuration.top_of(name)
    if top is None:
        return False
    if properties.failure_retry is not None:
        return properties.failure_retry
    levels = [top, *(each for each in primitives_of(top) if each.name == name)]
    levels += [top.child] if isinstance(top, Clone) else []
    defaults = configuration.resource_defaults
    return (
        properties.advice
        and properties.start_failure_is_fatal
        and (defaults.migration_threshold, defaults.failure_timeout)
        == DEFAULT_FAILURE_POLICY
        and _POLICY_NAMES.isdisjoint({*defaults.extra, *properties.extra})
        and not _has_policy_rule(properties.rules)
        and not _has_policy_rule(configuration.resource_default_rules)
        and not any(_has_policy(e.meta) or _has_policy_rule(e.rules) for e in levels)
    )


def on_fail_values(
    configuration: Configuration, name: ResourceName, failure: OperationResult | None
) -> frozenset[str]:
    """Return every configured `on-fail` that could apply to a failure.

    If the failure is unknown, that includes all operations except the stop.
    """
    primitive = configuration.primitive(name)
    specs = (
        spec
        for spec in (primitive.operations if primitive else ())
        if (spec.name == failure.operation if failure else spec.name != "stop")
    )
    return configured_on_fail(configuration, specs)


def configured_on_fail(
    configuration: Configuration, specs: Iterable[OperationSpec]
) -> frozenset[str]:
    """Return every `on-fail` of these operations, their rules and the defaults."""
    defaults = configuration.operation_defaults
    found = [*_on_fail_in(Ruled(meta=defaults.meta), *defaults.rules)]
    for spec in specs:
        found += _on_fail_in(Ruled(meta=spec.meta), *spec.rules)
        found += [spec.on_fail.value] if spec.on_fail else []
    return frozenset(found)


def is_ignored(configuration: Configuration, result: OperationResult) -> bool:
    """Tell whether `on-fail` keeps a failure from causing a restart."""
    values = on_fail_values(configuration, history_name(result.instance), result)
    return bool(values) and values <= {OnFail.IGNORE.value, OnFail.BLOCK.value}


def is_ended_by_demote(configuration: Configuration, failure: OperationResult) -> bool:
    """Tell whether the instance needs no stop after this failure and a demote."""
    if failure.was_interrupted or failure.operation == "stop":
        return True  # The scheduler does not recover from these by a restart.
    primitive = configuration.primitive(history_name(failure.instance))
    spec = primitive and primitive.spec_of(failure.operation, failure.interval)
    values = configured_on_fail(configuration, [spec] if spec else [])
    if spec and spec.on_fail:
        values = frozenset({spec.on_fail.value})
    is_promoted_monitor = bool(spec and spec.interval and spec.role is Role.PROMOTED)
    may_demote = failure.operation == "promote" or is_promoted_monitor  # HIS-61
    return OnFail.IGNORE.value in values or (
        may_demote and OnFail.DEMOTE.value in values
    )


def describe_pause(count: FailCount) -> str:
    """Return why a start has to wait for the end of a pause."""
    return (
        f"the start of {history_name(count.instance)} on {count.node} is delayed by"
        f" {count.pause:g} s after repeated failures"
    )


def is_ignored_stop(configuration: Configuration, stop: OperationResult) -> bool:
    """Tell whether the scheduler may take this failed stop for a success."""
    values = on_fail_values(configuration, history_name(stop.instance), stop)
    return OnFail.IGNORE.value in values


def _on_fail_in(*sets: Ruled) -> Iterator[str]:
    return (each.meta["on-fail"] for each in sets if "on-fail" in each.meta)


def _has_policy(meta: Meta) -> bool:
    return (
        meta.migration_threshold is not None
        or meta.failure_timeout is not None
        or not _POLICY_NAMES.isdisjoint(meta.extra)
    )


def _has_policy_rule(rules: tuple[Ruled, ...]) -> bool:
    return any(not _POLICY_NAMES.isdisjoint(each.meta) for each in rules)


def _is_cleanly_stopped(history: NodeHistory) -> bool:
    last = history.last
    if last is None or history.failure is not None or last.outcome is not Outcome.DONE:
        return False
    if last.is_probe:
        return last.code is ExitCode.NOT_RUNNING
    return last.operation == "stop" and not last.is_failure
