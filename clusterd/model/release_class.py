"""Choose a resource's release class: how it is stopped if its node's lease expires.

The class comes from an explicit `release:`, or from the agent's declaration. Some
widespread agents cannot declare one, so this module declares it for them. A
declaration is a lower bound: evidence from the node can only make it more cautious.
"""

from clusterd.model.agent import REDIS, AgentName
from clusterd.model.resource import Primitive, Release

_CAUTION = (Release.KERNEL, Release.PROCESS, Release.STOP, Release.FENCE)

_ADDRESS_AGENTS = frozenset({"VIP", "IPaddr", "IPaddr2", "IPv6addr"})
"""The runner puts their address under the lease before the agent adds it."""

_FENCE_AGENTS = frozenset(
    {
        # Storage that the kernel holds without a mount or an open file.
        *("Filesystem", "LVM", "LVM-activate", "ZFS", "drbd", "crypt", "vdo-vol"),
        *("Raid1", "mdraid", "ManageRAID", "ServeRAID", "EvmsSCC", "gcp-pd-move"),
        *("iscsi", "iSCSILogicalUnit", "iSCSITarget", "LinuxSCSI", "ICP"),
        *("nvmet-namespace", "nvmet-port", "nvmet-subsystem"),
        *("exportfs", "nfsserver", "smb-share"),
        # Virtual machines and containers whose disks belong to another service.
        *("VirtualDomain", "Xen", "ManageVE", "lxc", "vmware"),
        *("docker", "docker-compose", "rkt"),
    }
)

_FENCE_UNITS = (".socket", ".mount", ".timer", ".path", ".target")


def most_cautious(*classes: Release) -> Release:
    """Return the class that makes a successor wait longest."""
    return max(classes, key=_CAUTION.index)


def declared_release(primitive: Primitive) -> Release | None:
    """Return the class that its agent declares; None if it declares none."""
    if primitive.declared_release:
        return Release(primitive.declared_release)
    return _built_in(primitive.agent)


def configured_release(
    primitive: Primitive, explicit: Release | None
) -> Release | None:
    """Return the explicit or else the declared class; None if there is neither.

    `kernel` becomes `process` for an agent that has no address under the lease.
    """
    declared = declared_release(primitive)
    if explicit is Release.KERNEL and declared is not Release.KERNEL:
        return Release.PROCESS
    return explicit or declared


def stops_only_processes(agent: AgentName) -> bool:
    """Tell whether this agent's stop is known to leave nothing to do after a kill.

    That holds only where the node's evidence is class `process`.
    """
    return agent.standard == "systemd" or agent.type == "pgsqlms"


def has_data_in_memory(primitive: Primitive | None) -> bool:
    """Tell whether a kill loses writes that its server saves on SIGTERM.

    Such a server has no effect on others except through its sockets.
    """
    return primitive is not None and primitive.agent == REDIS


def _built_in(agent: AgentName) -> Release | None:
    if agent.standard == "ocf" and agent.type in _ADDRESS_AGENTS:
        return Release.KERNEL
    if agent.standard in ("systemd", "service"):
        return Release.FENCE if agent.type.endswith(_FENCE_UNITS) else None
    return Release.FENCE if agent.type in _FENCE_AGENTS else None
