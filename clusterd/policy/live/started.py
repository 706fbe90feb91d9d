"""Describe a running instance as it was started, whatever is configured now.

An agent finds its instance by its parameters and its name. Called with others, it would
report an address as absent and leave it behind, or take an old process for a new one.
"""

from dataclasses import dataclass, replace

from clusterd.model.activity import may_be_active
from clusterd.model.agent import AgentName
from clusterd.model.cib import RecordedDigest
from clusterd.model.resource import Primitive
from clusterd.model.status import Operation
from clusterd.policy.digest import resolve_operation
from clusterd.policy.history.digest import DigestMatch, compare_live
from clusterd.policy.live.context import DecisionContext, base_name
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource


@dataclass(frozen=True, slots=True, kw_only=True)
class StartedInstance:
    """A configured primitive that may be active on a node."""

    start: Operation
    """The start, or the probe that found it running."""
    primitive: Primitive
    """The agent and parameters that it runs with."""
    digest: str
    """Their digest, or the mark of a requested restart or reload."""
    match: DigestMatch
    """How that digest compares with the configuration."""


def started_instance(
    context: DecisionContext, leaf: Resource, node: Node
) -> StartedInstance | None:
    """Return the instance on `node`; None if it is stopped, unknown or removed."""
    history = context.history(leaf, node)
    if history is None or history.started is None or not may_be_active(history):
        return None
    resolved = context.resolved(leaf, node)
    if resolved is None:
        return None
    start, configured = history.started, context.primitives[base_name(leaf)]
    digest = start.digest if history.last_start is None else history.last_start.digest
    recorded = RecordedDigest(
        value=digest, agent=configured.agent, reloadable=configured.reloadable
    )
    own = resolve_operation(context.world, leaf, node, start.operation, 0).params
    params = {
        name: value
        for name, value in start.params.items()
        if name not in own or name in resolved.params
    }
    return StartedInstance(
        start=start,
        primitive=replace(resolved, agent=AgentName.parse(start.agent), params=params),
        digest=digest,
        match=compare_live(context.world, leaf, node, recorded, start.operation, 0),
    )
