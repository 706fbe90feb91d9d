"""Expand bundles into clones of the `Container` agent, for a running cluster.

The clone has the bundle's name, so constraints, holds and commands still refer to it. A
resource inside the bundle also keeps its name: the `Container` agent runs the container
and delegates to the agent in the image. Replicas that differ, for example by IP
address, get Pacemaker's replica names (`web-0`). Pacemaker's model of a bundle, with a
guest node per replica, is used only in simulation.
"""

import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from ipaddress import ip_network

from clusterd.config.agent_checks import COMMON_PARAMETERS
from clusterd.model.agent import AgentName, Standard
from clusterd.model.cib import StorageMapping
from clusterd.model.configuration import Configuration, OperationDefaults
from clusterd.model.inheritance import longest_timeout
from clusterd.model.names import ResourceName
from clusterd.model.replicas import (
    REPLICAS_MAX,
    addresses_of,
    replica_name,
    replicas_of,
)
from clusterd.model.resource import (
    Bundle,
    Clone,
    OperationSpec,
    Primitive,
    Release,
    Ruled,
)

AGENT = AgentName("ocf", "clusterd", "Container")
_STRICTER_RELEASES = ("stop", "fence")
"""Release classes of the agent inside that killing the container does not satisfy."""
OPERATIONS = (
    OperationSpec(name="start", timeout=120.0),
    OperationSpec(name="stop", timeout=60.0),
    OperationSpec(name="monitor", interval=10.0, timeout=20.0),
)
"""The operations that the `Container` agent advertises."""

_AGENT_PREFIX = "agent_"
"""Marks the parameters that `Container` passes to the agent in the container."""
_HOST_NETWORK = "host"
"""The container network mode that shares the node's network."""


def expand_bundles(configuration: Configuration) -> Configuration:
    """Return the configuration with every supported bundle replaced by a clone."""
    resources = tuple(
        _clone_of(_with_timeouts(each, configuration.operation_defaults))
        if isinstance(each, Bundle) and not unsupported_reason(each, configuration)
        else each
        for each in configuration.resources
    )
    return replace(configuration, resources=resources)


def unsupported_reason(bundle: Bundle, configuration: Configuration) -> str:
    """Return why a live cluster cannot run the bundle, or "" if it can."""
    if bundle.child and bundle.child.agent.standard != Standard.OCF.value:
        return (
            f"the agent `{bundle.child.agent}` inside the container is not an OCF agent"
        )
    if replicas_of(bundle) > REPLICAS_MAX:
        return f"`replicas` is above the maximum of {REPLICAS_MAX}"
    try:
        addresses_of(bundle)
        _prefix(bundle)
    except ValueError as error:
        return f"`network`: {error}"
    names = [
        ResourceName(replica_name(bundle.name, n)) for n in _replica_numbers(bundle)
    ]
    twins = (each for each in names if configuration.top_of(each))
    if twin := next(twins, None):
        return f"the bundle's replica `{twin}` has the same name as another resource"
    return ""


def _replicas_per_node(bundle: Bundle) -> int:
    """Return how many replicas may share a node (INP-71)."""
    if bundle.child is not None and "control-port" in (bundle.network or {}):
        return 1
    return bundle.replicas_per_host or 1


def _replica_numbers(bundle: Bundle) -> Sequence[int]:
    """Return the replica numbers, or none if the replicas are interchangeable."""
    if (
        addresses_of(bundle)
        or _replicas_per_node(bundle) > 1
        or any(_is_per_replica(each) for each in bundle.storage)
    ):
        return range(replicas_of(bundle))
    return ()


def _with_timeouts(bundle: Bundle, defaults: OperationDefaults) -> Bundle:
    """Resolve the inner start and stop timeouts, which the container's add to."""
    if (inside := bundle.child) is None:
        return bundle
    names = ("start", "stop")
    resolved = (
        replace(
            inside.operation(name) or OperationSpec(name=name),
            timeout=longest_timeout(defaults, inside, name),
        )
        for name in names
    )
    others = (each for each in inside.operations if each.name not in names)
    return replace(bundle, child=replace(inside, operations=(*resolved, *others)))


def _clone_of(bundle: Bundle) -> Clone:
    numbers = _replica_numbers(bundle)
    promoted = bundle.promoted_maximum or 0
    clone = Clone(
        name=bundle.name,
        child=_replica(bundle, None),
        meta=bundle.meta,
        maximum=replicas_of(bundle),
        interleave=True,
        rules=bundle.rules,
        copies=tuple(_replica(bundle, each) for each in numbers),
    )
    if numbers:
        clone = replace(clone, maximum_per_node=_replicas_per_node(bundle))
    if bundle.child is None:
        return clone
    return replace(
        clone,
        ordered=True,
        notify=_meta_flag(bundle, "notify"),
        promotable=promoted > 0,
        promoted_maximum=promoted or None,
        promoted_maximum_per_node=_replicas_per_node(bundle) if numbers else None,
        rules=tuple(map(_prefix_rule_params, bundle.rules)),
    )


def _replica(bundle: Bundle, number: int | None) -> Primitive:
    """Return replica `number`, or for None the settings common to all replicas."""
    name = f"{bundle.name}-container"
    if number is not None:
        name = replica_name(bundle.name, number)
    params = dict(_params(bundle, number))
    container = Primitive(
        name=ResourceName(name),
        agent=AGENT,
        params=params,
        operations=OPERATIONS,
        unique=(("ip",),) if "ip" in params else (),
        declared_release=Release.PROCESS.value,
    )
    if bundle.child is None:
        return container
    inhabited = _wrap_in_container(container, bundle.child, bundle.params)
    return inhabited if number is None else replace(inhabited, name=container.name)


def _meta_flag(bundle: Bundle, name: str) -> bool:
    """Read a boolean meta attribute from the bundle or the resource inside it."""
    metas = [bundle.meta, *([bundle.child.meta] if bundle.child else [])]
    return any(each.extra.get(name) in ("true", "yes", "on", "1") for each in metas)


def _wrap_in_container(
    container: Primitive, inside: Primitive, params: Mapping[str, str]
) -> Primitive:
    """Return the inner resource, rewritten to run through the `Container` agent."""
    agent = f"{inside.agent.provider}:{inside.agent.type}"
    return replace(
        inside,
        agent=AGENT,
        params={
            **container.params,
            "agent": agent,
            **_prefix_params({**params, **inside.params}),
        },
        operations=tuple(_operations(inside)),
        rules=tuple(map(_prefix_rule_params, inside.rules)),
        reloadable=(),
        unique=container.unique,
        private=tuple(f"{_AGENT_PREFIX}{name}" for name in inside.private),
        declared_release=(
            inside.declared_release
            if inside.declared_release in _STRICTER_RELEASES
            else container.declared_release
        ),
    )


def _prefix_params(params: Mapping[str, str]) -> dict[str, str]:
    """Prefix the inner agent's parameters so that `Container` passes them on."""
    return {
        name if name in COMMON_PARAMETERS else f"{_AGENT_PREFIX}{name}": value
        for name, value in params.items()
    }


def _prefix_rule_params(ruled: Ruled) -> Ruled:
    return replace(ruled, params=_prefix_params(ruled.params))


def _operations(inside: Primitive) -> Iterator[OperationSpec]:
    """Yield the inner resource's operations, with extra time for the container.

    A monitor is always included, because it also checks the container.
    """
    start, stop, monitor = OPERATIONS
    for own in (start, stop):
        asked = inside.operation(own.name) or OperationSpec(name=own.name)
        yield replace(asked, timeout=asked.timeout + own.timeout)
    others = [e for e in inside.operations if e.name not in (start.name, stop.name)]
    yield from others if inside.recurring() else (*others, monitor)


def _params(bundle: Bundle, number: int | None) -> Iterator[tuple[str, str]]:
    """Yield the container parameters of a replica, or for None the common ones."""
    ip = dict(enumerate(addresses_of(bundle))).get(-1 if number is None else number, "")
    network = bundle.network or {}
    params = {
        "image": bundle.image,
        "engine": bundle.engine,
        "command": bundle.container.get("run-command", ""),
        "ip": ip,
        "prefix": _prefix(bundle) if ip else "",
        "nic": network.get("host-interface", "") if ip else "",
        "network": bundle.container.get("network", ""),
        "publish": " ".join(_published(bundle, ip)),
        "volumes": " ".join(_volumes(bundle, number)),
        "options": " ".join(_options(bundle, number)),
    }
    if bundle.child is not None and number is not None:
        several = _replicas_per_node(bundle) > 1
        params["instance"] = bundle.child.name + (f":{number}" if several else "")
    return ((name, value) for name, value in params.items() if value)


def _prefix(bundle: Bundle) -> str:
    """Return the prefix length; `host-netmask` may also be a dotted netmask."""
    mask = (bundle.network or {}).get("host-netmask", "")
    if "." in mask:
        return str(ip_network(f"0.0.0.0/{mask}").prefixlen)
    if mask and not mask.isdecimal():
        raise ValueError(f"`host-netmask`: `{mask}` is not a netmask or prefix length")
    return mask


def _published(bundle: Bundle, ip: str) -> Iterator[str]:
    if bundle.container.get("network") == _HOST_NETWORK:
        return  # With host networking, all ports are already reachable.
    before = f"[{ip}]:" if ":" in ip else f"{ip}:" if ip else ""
    for port in bundle.ports:
        outside = port.range or port.port
        inside = port.range or port.internal_port or port.port
        if outside:
            yield f"{before}{outside}:{inside}"


def _is_per_replica(storage: StorageMapping) -> bool:
    return not storage.source_dir and bool(storage.source_dir_root)


def _volumes(bundle: Bundle, number: int | None) -> Iterator[str]:
    """Yield the shell-quoted mounts; per-replica directories get `mkdir`."""
    for each in bundle.storage:
        source, options = each.source_dir, each.options or ""
        if _is_per_replica(each) and number is not None:
            source = f"{each.source_dir_root}/{replica_name(bundle.name, number)}"
            options = f"{options},mkdir" if options else "mkdir"
        if source and each.target_dir:
            tail = f":{options}" if options else ""
            yield shlex.quote(f"{source}:{each.target_dir}{tail}")


def _options(bundle: Bundle, number: int | None) -> Iterator[str]:
    """Yield additional `podman run` options, shell-quoted."""
    network = bundle.network or {}
    if bundle.child and "control-port" in network:
        # Images built for Pacemaker start pacemaker-remoted. clusterd does not use it,
        # but two on one node must not listen on the same port.
        yield shlex.quote(f"--env=PCMK_remote_port={network['control-port']}")
    if number is not None and (known := addresses_of(bundle)):
        yield shlex.quote(f"--hostname={replica_name(bundle.name, number)}")
        if network.get("add-host", "true").lower() not in ("false", "no", "off", "0"):
            for other, ip in enumerate(known):
                host = replica_name(bundle.name, other)
                yield shlex.quote(f"--add-host={host}:{ip}")
    if options := bundle.container.get("options"):
        yield options
