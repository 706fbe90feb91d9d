"""Versions of the Raft log format, which old daemons must read in a rolling upgrade.

An older daemon stops at a field it does not know. A new field therefore belongs to the
next format, and keeps its default until an operator finalizes the upgrade.
"""

from collections.abc import Iterator
from dataclasses import fields, replace
from functools import partial
from hashlib import sha256
from typing import Any

from clusterd.model import load_balancer as lb
from clusterd.model.api_balancer import AddressRange, BalancerApiSettings
from clusterd.model.configuration import Configuration, OperationDefaults, Properties
from clusterd.model.format_changes import (
    CLUSTER_ID_FORMAT,
    MEMBER_VERSION_FORMAT,
    SELF_RESET_FORMAT,
    SOURCE_IP_PORT_FORMAT,
)
from clusterd.model.inheritance import DEFAULT_TIMEOUT_MS, possible_timeouts
from clusterd.model.resource import (
    Clone,
    Meta,
    OnDoubt,
    Primitive,
    Release,
    Resource,
    map_primitives,
)
from clusterd.state.command import Finalize
from clusterd.state.history import accept, entry
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Reply

FORMAT_1 = 1
"""Adds `Primitive.unique`, `HoldKind.WAIT`, `Proposal.since`, `SetVote`,
`AttributeKind.NEED` and `Clone.copies`."""
FORMAT_2 = 2
"""Adds everything that the format 1 schema fixture does not list."""
FORMAT_3 = 3
"""Adds everything that the format 2 schema fixture does not list, and keeps the start
of a running resource through probes and cleanups."""
FORMAT_4 = 4
"""See `model.format_changes` and `format_4_settings`."""
FORMAT_5 = 5
"""See `model.format_changes`."""
FORMAT_6 = 6
"""See `model.format_changes`."""
FORMAT_7 = 7
"""See `model.format_changes`."""
FORMAT = FORMAT_7
"""The newest format that this version reads and writes."""
_NEWEST_FORMAT = {
    "0.1.0": FORMAT_1,
    "0.2.0": FORMAT_2,
    "0.3.0": FORMAT_3,
    "0.4.0": FORMAT_4,
    "0.5.0": FORMAT_5,
    "0.6.0": FORMAT_6,
}
"""The newest format of each earlier release."""
_FIRST_NEW_FIELD: dict[type, dict[str, int]] = {
    Properties: {
        "trust_vm_watchdog": FORMAT_3,
        "tiebreaker": FORMAT_4,
        "self_reset": SELF_RESET_FORMAT,
    },
    Clone: {"synchronous_replicas": FORMAT_4},
    BalancerApiSettings: {"ports": FORMAT_3, "max_connections": FORMAT_4},
    AddressRange: {"group": FORMAT_3},
    lb.LoadBalancer: {},  # `_in_format` descends only into the classes listed here.
    lb.Listener: {"timeouts": FORMAT_3},
    lb.Route: {"redirect_kind": FORMAT_3},
    lb.Pool: {"member_tls": FORMAT_3},
    lb.PoolMember: {"check_address": FORMAT_3},
    lb.HealthCheck: {"tls": FORMAT_3},
}
"""The format that a field and all fields after it need; new fields are put last."""


def can_read(version: str, number: int) -> bool:
    """Tell whether clusterd `version` can read a log of format `number`."""
    return number <= _NEWEST_FORMAT.get(version, number)


def with_format(state: Replicated, number: int) -> Replicated:
    """Return the state with its log format raised to `number`."""
    number = max(state.format, number)
    return replace(
        state,
        format=number,
        excludes_format_2=number >= FORMAT_3,
        excludes_format_3=number >= FORMAT_4,
        excludes_format_4=number >= FORMAT_5,
        excludes_format_5=number >= FORMAT_6,
        excludes_format_6=number >= FORMAT_7,
        unique_id=state.unique_id
        or (_cluster_id(state) if number >= CLUSTER_ID_FORMAT else ""),
    )


def _cluster_id(state: Replicated) -> str:
    """Derive an ID from the members' addresses, and the times that they came online."""
    members = sorted(f"{e.address} {e.since_wall:.6f}" for e in state.full_members)
    digest = sha256(" ".join(members).encode()).hexdigest()
    return f"{state.cluster[:32]}-{digest[:12]}"


def finalize(state: Replicated, command: Finalize) -> tuple[Replicated, Reply]:
    """Raise the log format; older versions can no longer read the log."""
    changed = with_format(state, command.format)
    if state.format < FORMAT_3 <= changed.format:
        changed = replace(changed, is_upgraded=True)
    if changed.format >= MEMBER_VERSION_FORMAT:
        for each in changed.full_members:  # A remote member may be behind.
            changed = changed.with_member(replace(each, version=command.version))
    text = f"upgrade to {command.version} finalized"
    event = entry("finalized", text, command.wall, author=command.author)
    return accept(changed, event)


def readable(configuration: Configuration, number: int) -> Configuration:
    """Return the configuration without the fields added after format `number`."""
    if number < FORMAT_4 and any(e.ignores_target for e in configuration.devices):
        reset = partial(replace, ignores_target=False)
        tops = tuple(map_primitives(each, reset) for each in configuration.resources)
        configuration = replace(configuration, resources=tops)
    parts = ["properties", "balancer_api"] if number < FORMAT else []
    if number < FORMAT_4 and any(_clone_settings(configuration)):
        parts.append("resources")
    if number < FORMAT_3:
        parts.append("load_balancers")
    for name in parts:
        part = _in_format(getattr(configuration, name), number)
        configuration = replace(configuration, **{name: part})
    if number >= FORMAT_2:
        return configuration
    resources = configuration.resources
    if number < FORMAT_1:
        resources = tuple(_disable_named_instances(each) for each in resources)

    def downgrade(primitive: Primitive) -> Primitive:
        if configuration.properties.advice:
            primitive = _with_timeouts(primitive, configuration.operation_defaults)
        unique = primitive.unique if number >= FORMAT_1 else ()
        return replace(primitive, unique=unique, declared_release="", private=())

    resources = tuple(map_primitives(each, downgrade) for each in resources)
    properties = replace(configuration.properties, failure_retry=None)
    return replace(
        configuration,
        resources=resources,
        properties=properties,
        load_balancers=(),
        balancer_api=None,
    )


def with_declarations(old: Configuration, new: Configuration) -> Configuration:
    """Return `old` with the agent metadata and the implied settings of `new`."""
    tops = new.resources
    templates = (e.child for e in tops if isinstance(e, Clone) and e.copies)
    known = {
        (each.name, each.agent): each
        for each in (*new.primitives(), *templates)
        if isinstance(each, Primitive)
    }

    def upgrade(primitive: Primitive) -> Primitive:
        same = known.get((primitive.name, primitive.agent), primitive)
        return replace(
            primitive,
            declared_release=same.declared_release,
            private=same.private,
            ignores_target=same.ignores_target,
        )

    resources = tuple(map_primitives(each, upgrade) for each in old.resources)
    properties = replace(old.properties, failure_retry=new.properties.failure_retry)
    defaults = replace(old.resource_defaults, on_doubt=new.resource_defaults.on_doubt)
    return replace(
        old, resources=resources, properties=properties, resource_defaults=defaults
    )


def _clone_settings(configuration: Configuration) -> Iterator[str]:
    """Yield the clones' settings of format 4."""
    for each in configuration.resources:
        if isinstance(each, Clone) and each.synchronous_replicas:
            yield f"`{each.name}`: `synchronous-replicas`"
        if isinstance(each, Clone) and each.rejoin_command:
            yield f"`{each.name}`: `rejoin-command`"


def _in_format(value: Any, number: int) -> Any:
    """Reset the fields and drop the items that format `number` lacks, recursively."""
    if isinstance(value, tuple):
        kept = (e for e in value if number >= FORMAT_3 or not _is_format_3_item(e))
        return tuple(_in_format(each, number) for each in kept)
    if (first_new := _FIRST_NEW_FIELD.get(type(value))) is None:
        return value
    known = {}
    for field in fields(value):
        if first_new.get(field.name, 0) > number:
            break
        known[field.name] = _in_format(getattr(value, field.name), number)
    return type(value)(**known)


def _is_format_3_item(item: object) -> bool:
    if isinstance(item, lb.RouteMatch):
        return item.field.value not in ("host", "path", "header", "cookie")
    return isinstance(item, lb.PoolMember) and bool(item.host_name)


def format_3_users(configuration: Configuration) -> list[str]:
    """Name the load balancers and API settings that format 2 cannot store."""
    parts = [
        *((f"load balancer `{e.name}`", e) for e in configuration.load_balancers),
        ("`load-balancer-api`", configuration.balancer_api),
    ]
    return [name for name, part in parts if _in_format(part, FORMAT_2) != part]


def unreadable_algorithms(configuration: Configuration, number: int) -> list[str]:
    """Name the pools' algorithms that format `number` cannot store."""
    return [
        f"load balancer `{balancer.name}`: `algorithm: {pool.algorithm.value}`"
        for balancer in configuration.load_balancers
        for pool in balancer.pools
        if pool.algorithm is lb.Algorithm.SOURCE_IP_PORT
        and number < SOURCE_IP_PORT_FORMAT
    ]


def format_4_settings(configuration: Configuration) -> Iterator[str]:
    """Yield the settings that are refused before format 4."""
    yield from _clone_settings(configuration)
    if any(each.on_doubt is OnDoubt.START for each in _metas(configuration)):
        yield "`on-doubt: start`"
    if configuration.properties.tiebreaker is not None:
        yield "`tiebreaker`"
    if configuration.api_settings.max_connections:
        yield "`load-balancer-api.max-connections`"
    if configuration.api_settings.shared_networks:
        yield "`load-balancer-api.shared-networks`"


def uses_release_stop(configuration: Configuration) -> bool:
    """Tell whether `release: stop`, which needs format 2, is set anywhere."""
    return any(each.release is Release.STOP for each in _metas(configuration))


def _metas(configuration: Configuration) -> tuple[Meta, ...]:
    parts: list[Resource] = [*configuration.resources, *configuration.primitives()]
    parts += [each.child for each in parts if isinstance(each, Clone)]
    return (configuration.resource_defaults, *(each.meta for each in parts))


def _with_timeouts(primitive: Primitive, defaults: OperationDefaults) -> Primitive:
    """Replace each inherited timeout by the longest value it can have.

    A format 1 coordinator reschedules a monitor without a timeout for ever.
    """
    operations = []
    for spec in primitive.operations:
        possible = possible_timeouts(defaults, primitive.agent, spec)
        timeout = max(each or DEFAULT_TIMEOUT_MS / 1000 for each in possible)
        operations.append(replace(spec, timeout=timeout))
    return replace(primitive, operations=tuple(operations))


def _disable_named_instances(resource: Resource) -> Resource:
    """Keep a clone with named instances stopped until all nodes support them."""
    if isinstance(resource, Clone) and resource.copies:
        return replace(resource, copies=(), maximum=0)
    return resource
