"""Generate the CIB resource definitions that guest nodes and bundles imply.

These are Pacemaker Remote connections, containers, IP addresses and the clone of a
bundled primitive.

A container's parameters enter its operation digests, so they must match Pacemaker's
exactly, including whitespace.

Scheduler rules: INP-22, INP-71..74.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

from clusterd.model.cib import Block, CibClone, CibPrimitive, Op
from clusterd.policy.unpack.bundle_settings import BundleSettings

_AUTHKEY = "/etc/pacemaker/authkey"
_LOG_ROOT = "/var/log/pacemaker/bundles"
_LOG_TARGET = "/var/log"
_EXECUTOR = "/usr/sbin/pacemaker-remoted"


@dataclass(frozen=True, slots=True, kw_only=True)
class _Mount:
    source: str
    target: str
    options: str | None = None
    is_own: bool = False
    """The source is a per-replica directory under `source-dir-root`."""


def connection_element(
    name: str,
    launcher: str,
    params: Mapping[str, str],
    *,
    meta: Mapping[str, str],
    connect_timeout: str = "60s",
) -> CibPrimitive:
    """Return the connection resource for the guest node that `launcher` runs.

    `meta` holds additional meta-attributes; `connect_timeout` is the start timeout.
    """
    own = {"internal_rsc": "true", "container": launcher, **meta}
    return CibPrimitive(
        id=name,
        standard="ocf",
        provider="pacemaker",
        type="remote",
        meta=(_block(f"{name}-meta_attributes", own),),
        params=(_block(f"{name}-instance_attributes", params),) if params else (),
        operations=(
            _op(name, "monitor", interval="30s", timeout="30s"),
            _op(name, "start", interval="0", timeout=connect_timeout),
        ),
    )


def _block(name: str, pairs: Mapping[str, str]) -> Block:
    return Block(id=name, pairs=tuple(pairs.items()))


def _op(resource: str, name: str, **attributes: str) -> Op:
    return Op(
        id=f"{resource}-{name}-{attributes['interval']}",
        attributes={"name": name, **attributes},
    )


def container_element(bundle: BundleSettings, number: int) -> CibPrimitive:
    """Return a replica's container, with the child's utilization (PLC-147)."""
    engine, child = bundle.cib.engine, bundle.cib.child
    name = f"{bundle.id}-{engine}-{number}"
    params = container_parameters(bundle, number)
    return CibPrimitive(
        id=name,
        standard="ocf",
        provider="heartbeat",
        type=engine,
        params=(_block(f"{name}-instance_attributes", params),),
        operations=(_op(name, "monitor", interval="60s"),),
        utilization=() if child is None else child.utilization,
    )


def container_parameters(bundle: BundleSettings, number: int) -> dict[str, str]:
    """Return the parameters of one replica's container."""
    mounts = list(_mounts(bundle, number))
    pieces = (*_options(bundle, number, mounts), _host_options(bundle))
    table = {
        "image": bundle.container("image") or "",
        "allow_pull": "true",
        "force_kill": "false",
        "reuse": "false",
        "run_opts": "".join(f" {piece}" for piece in pieces),
        "mount_points": ",".join(each.source for each in mounts if each.is_own),
        "monitor_cmd": "/bin/true",
    }
    command = bundle.container("run-command")
    if command is None and bundle.cib.child is not None:
        command = _EXECUTOR
    if command is not None:
        table["run_cmd"] = command
    return table


def _mounts(bundle: BundleSettings, number: int) -> Iterator[_Mount]:
    """Yield the configured mounts, then those that a bundled primitive needs."""
    name = bundle.node_name(number)
    for each in bundle.cib.storage:
        if each.target_dir is None:
            continue
        if each.source_dir is not None:
            yield _Mount(
                source=each.source_dir, target=each.target_dir, options=each.options
            )
        elif each.source_dir_root is not None:
            yield _own_mount(each.source_dir_root, name, each.target_dir, each.options)
    if bundle.cib.child is None:
        return
    yield _Mount(source=_AUTHKEY, target=_AUTHKEY)
    if all(each.target_dir != _LOG_TARGET for each in bundle.cib.storage):
        yield _own_mount(_LOG_ROOT, name, _LOG_TARGET, None)


def _own_mount(root: str, name: str, target: str, options: str | None) -> _Mount:
    return _Mount(source=f"{root}/{name}", target=target, options=options, is_own=True)


def _options(
    bundle: BundleSettings, number: int, mounts: list[_Mount]
) -> Iterator[str]:
    """Yield the container's `run_opts`, except for the host entries."""
    if bundle.cib.engine == "docker":
        yield "--restart=no"
    if bundle.addresses:
        yield f"-h {bundle.node_name(number)}"
    yield "-e PCMK_stderr=1"
    network = bundle.container("network")
    if network is not None:
        yield f"--net={network}"
    yield f"-e PCMK_remote_port={bundle.port}"
    for mount in mounts:
        options = "" if mount.options is None else f":{mount.options}"
        yield f"-v {mount.source}:{mount.target}{options}"
    for source, target in _ports(bundle):
        if bundle.addresses:
            yield f"-p {bundle.addresses[number]}:{source}:{target}"
        elif network != "host":
            yield f"-p {source}:{target}"
    options_given = bundle.container("options")
    if options_given is not None:
        yield options_given


def _ports(bundle: BundleSettings) -> Iterator[tuple[str, str]]:
    """Yield (host port, container port) pairs, the control port last."""
    for each in bundle.cib.ports:
        if each.port is not None:
            yield each.port, each.internal_port or each.port
        elif each.range is not None:
            yield each.range, each.range
    if bundle.cib.child is not None:
        yield bundle.port, bundle.port


def _host_options(bundle: BundleSettings) -> str:
    """Return the options that map the replicas' names to their addresses."""
    pieces = [
        f" --add-host={bundle.node_name(number)}:{address}"
        if bundle.add_host
        else f" --hosts-entry={address}={bundle.node_name(number)}"
        for number, address in enumerate(bundle.addresses)
    ]
    return "".join(pieces)


def address_element(bundle: BundleSettings, number: int) -> CibPrimitive:
    """Return a replica's IP address resource."""
    address = bundle.addresses[number]
    name = f"{bundle.id}-ip-{address}"
    params = {"ip": address}
    interface = bundle.network("host-interface")
    if interface is not None:
        params["nic"] = interface
    params["cidr_netmask"] = bundle.network("host-netmask") or "32"
    return CibPrimitive(
        id=name,
        standard="ocf",
        provider="heartbeat",
        type="IPaddr2",
        params=(_block(f"{name}-instance_attributes", params),),
        operations=(_op(name, "monitor", interval="60s"),),
    )


def bundle_connection_element(bundle: BundleSettings, number: int) -> CibPrimitive:
    """Return the remote connection to a replica.

    Without its own IP address, a replica is reached at its host: `#uname`.
    """
    address = bundle.addresses[number] if bundle.addresses else "#uname"
    return connection_element(
        bundle.node_name(number),
        f"{bundle.id}-{bundle.cib.engine}-{number}",
        {"addr": address, "port": bundle.port},
        meta={},
    )


def bundled_clone_element(bundle: BundleSettings, child: CibPrimitive) -> CibClone:
    """Return the implicit clone of the bundled primitive (INP-71)."""
    suffix = "master" if bundle.promoted_max > 0 else "clone"
    name = f"{bundle.id}-{suffix}"
    meta = {
        "ordered": "true",
        "clone-max": str(bundle.replicas),
        "clone-node-max": str(bundle.per_host),
        "globally-unique": "true" if bundle.per_host > 1 else "false",
    }
    if bundle.promoted_max > 0:
        meta["promotable"] = "true"
        meta["promoted-max"] = str(bundle.promoted_max)
    return CibClone(
        id=name,
        meta=(_block(f"{name}-meta_attributes", meta),),
        child=replace(child, utilization=()),
        line=bundle.cib.line,
    )
