"""Convert cluster properties and node settings into CIB elements (INP-19..24)."""

from collections.abc import Iterator

from clusterd.model.cib import Block, CibNode
from clusterd.model.configuration import Configuration, NodeSettings, Properties
from clusterd.policy.live.notation import Pair, boolean, duration, score
from clusterd.policy.to_cib.blocks import blocks


def options(configuration: Configuration) -> tuple[Block, ...]:
    """Return the cluster's options."""
    properties = configuration.properties
    pairs = [
        ("cluster-name", configuration.cluster_name),
        *_always(properties),
        *explicit_options(properties),
    ]
    choices = ((each.when, each.meta) for each in properties.rules)
    return blocks("cluster-options", pairs, choices)


def _always(properties: Properties) -> Iterator[Pair]:
    """Yield the options that have a value in every configuration."""
    yield "no-quorum-policy", properties.no_quorum_policy.value
    yield "symmetric-cluster", boolean(properties.symmetric)
    yield "maintenance-mode", boolean(properties.maintenance)
    yield "stop-all-resources", boolean(properties.stop_all)
    yield "start-failure-is-fatal", boolean(properties.start_failure_is_fatal)
    yield "batch-limit", str(properties.batch_limit)
    yield "node-action-limit", str(properties.node_action_limit)
    yield "cluster-recheck-interval", duration(properties.recheck_interval)


def explicit_options(properties: Properties) -> Iterator[Pair]:
    """Yield the options that appear only if they were set explicitly."""
    yield from _flags(properties)
    yield from _durations(properties)
    yield from _choices(properties)
    yield from properties.extra.items()


def _flags(properties: Properties) -> Iterator[Pair]:
    for name, flag in (
        ("fencing-enabled", properties.fencing),
        ("have-watchdog", properties.watchdog),
        ("concurrent-fencing", properties.concurrent_fencing),
        ("startup-fencing", properties.startup_fencing),
        ("fence-remote-without-quorum", properties.fence_remote_without_quorum),
        ("shutdown-lock", properties.shutdown_lock),
        ("stop-removed-resources", properties.stop_removed),
        ("cancel-removed-actions", properties.cancel_removed),
        ("enable-startup-probes", properties.startup_probes),
    ):
        if flag is not None:
            yield name, boolean(flag)


def _durations(properties: Properties) -> Iterator[Pair]:
    for name, seconds in (
        ("fencing-timeout", properties.fencing_timeout),
        ("priority-fencing-delay", properties.priority_fencing_delay),
        ("node-pending-timeout", properties.node_pending_timeout),
        ("shutdown-lock-limit", properties.shutdown_lock_limit),
    ):
        if seconds is not None:
            yield name, duration(seconds)


def _choices(properties: Properties) -> Iterator[Pair]:
    if properties.fencing_action is not None:
        yield "fencing-action", properties.fencing_action
    if properties.placement_strategy is not None:
        yield "placement-strategy", properties.placement_strategy.value
    if properties.health_strategy is not None:
        yield "node-health-strategy", properties.health_strategy.value
    for name, points in (
        ("node-health-red", properties.health_red),
        ("node-health-yellow", properties.health_yellow),
        ("node-health-green", properties.health_green),
        ("node-health-base", properties.health_base),
    ):
        if points is not None:
            yield name, score(points)


def node(settings: NodeSettings) -> CibNode:
    """Return a configured node."""
    identity = settings.number or settings.name
    return CibNode(
        id=identity,
        name=settings.name,
        type=settings.kind.value,
        score=None if settings.score is None else score(settings.score),
        attributes=blocks(
            f"nodes-{identity}",
            _attributes(settings),
            ((each.when, each.attributes) for each in settings.rules),
        ),
        utilization=blocks(
            f"nodes-{identity}-utilization",
            settings.utilization.items(),
            ((each.when, each.utilization) for each in settings.rules),
        ),
    )


def _attributes(settings: NodeSettings) -> Iterator[Pair]:
    if settings.standby:
        yield "standby", "true"
    if settings.maintenance:
        yield "maintenance", "true"
    yield from settings.attributes.items()
