"""Parameter digests that detect configuration changes in a live cluster.

An operation is dispatched with the digest of the scheduler's resolved values, and its
result is later compared with the digest of the same values. The format is frozen: a
different digest for the same values would restart resources during an upgrade.

Scheduler rules: HIS-105.
"""

from hashlib import sha256
from json import dumps

from clusterd.model.agent import AgentName
from clusterd.model.inheritance import DEFAULT_TIMEOUT_MS
from clusterd.model.names import ResourceName
from clusterd.model.resource import OperationSpec, Primitive
from clusterd.model.status import RELOAD_ASKED
from clusterd.policy.unpack.attribute_sets import flatten
from clusterd.policy.unpack.operations import find_op, op_meta
from clusterd.policy.unpack.parameters import parameters
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def resolve_primitive(
    w: World,
    resource: Resource,
    node: Node | None,
    agent: AgentName,
    reloadable: tuple[str, ...],
) -> Primitive:
    """Return the agent and the parameters that the resource has on `node` (INP-85)."""
    return Primitive(
        name=ResourceName(resource.base_id),
        agent=agent,
        params=parameters(w, resource, node),
        reloadable=reloadable,
    )


def resolve_operation(
    w: World, resource: Resource, node: Node | None, task: str, interval_ms: int
) -> OperationSpec:
    """Return an operation's own parameters on `node` and, if it recurs, its timeout.

    The timeout is 0 if the built-in default applies, as in the digests of version 0.1.
    """
    op = find_op(resource, task, interval_ms, include_disabled=True)
    params: dict[str, str] = {}
    timeout = 0
    if op is not None and op.params:
        context = (task, interval_ms)
        params = flatten(w, op.params, node=node, resource=resource, op=context)
    if op is not None and interval_ms:
        timeout = int(op_meta(w, resource, task, interval_ms, op)["timeout"])
        if timeout == DEFAULT_TIMEOUT_MS and op.get("timeout") is None:
            timeout = 0
    return OperationSpec(
        name=task, interval=interval_ms / 1000, timeout=timeout / 1000, params=params
    )


def digest_of(primitive: Primitive, spec: OperationSpec | None = None) -> str:
    """Return a stable digest of the resource's agent and parameters.

    A recurring operation adds its own parameters and its timeout, so that changing them
    reschedules only that operation. If the agent has reloadable parameters, a second
    digest follows after a slash; it covers the parameters that need a restart.
    """
    parts: list[object] = [str(primitive.agent), sorted(primitive.params.items())]
    if spec is not None and spec.params:
        parts.append(sorted(spec.params.items()))
    if spec is not None and spec.interval:
        parts.append(round(spec.timeout * 1000))
        return _hashed(parts)
    if not primitive.reloadable:
        return _hashed(parts)
    restart = [parts[0], sorted(_restart_parameters(primitive).items())]
    return f"{_hashed(parts)}/{_hashed(restart)}"


def _restart_parameters(primitive: Primitive) -> dict[str, str]:
    """Return the parameters that cannot be changed without a restart."""
    reloadable = primitive.reloadable
    return {k: v for k, v in primitive.params.items() if k not in reloadable}


def is_same(recorded: str, current: str) -> bool:
    """Return whether the two digests describe the same configuration."""
    return recorded.partition("/")[0] == current.partition("/")[0]


def is_reloadable(recorded: str, current: str) -> bool:
    """Return whether the digests differ at most in reloadable parameters."""
    if recorded == RELOAD_ASKED + current:  # Of an agent without such parameters.
        return True
    before = recorded.partition("/")[2]
    return bool(before) and before == current.partition("/")[2]


def _hashed(parts: list[object]) -> str:
    return sha256(dumps(parts).encode()).hexdigest()[:32]
