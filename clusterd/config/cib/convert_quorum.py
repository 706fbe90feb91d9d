"""Convert `no-quorum-policy`, and report whether an imported cluster fails over.

Under Pacemaker, `ignore` lets a node without quorum fence its peers and start their
resources. Under clusterd it keeps resources running, and lets the nodes with quorum
start them without waiting for fencing. So it is kept only where nothing was fenced.
"""

from collections.abc import Collection, Mapping
from dataclasses import replace

from clusterd.config.import_report import ImportReport
from clusterd.model.configuration import Configuration, NodeKind, NoQuorumPolicy
from clusterd.model.exclusive import lease_loss_policies
from clusterd.model.inheritance import ancestry
from clusterd.model.isolation import isolation_faults
from clusterd.model.names import ResourceName
from clusterd.model.pair import TWO_NODES, TWO_NODES_HINT
from clusterd.model.resource import Bundle, Clone, OnDoubt, Resource, primitives_of

_WITHOUT_QUORUM = {
    NoQuorumPolicy.IGNORE: "resources keep running, but none is started or recovered;"
    " the nodes with quorum start them too",
    NoQuorumPolicy.DEMOTE: "promoted resources are stopped, not only demoted",
}
"""The policies that clusterd carries out differently from Pacemaker."""


def convert_quorum_policy(
    configuration: Configuration,
    lines: Mapping[str, int],
    report: ImportReport,
    *,
    had_sbd: bool,
) -> Configuration:
    """Return the configuration with an equivalent policy; SBD is already converted."""
    properties, line = configuration.properties, lines.get("no-quorum-policy", 0)
    policy = properties.no_quorum_policy
    subject = f"`no-quorum-policy={policy.value}`"
    members = [e for e in configuration.nodes if e.kind is NodeKind.MEMBER]
    is_pair = len(members) == 2
    # A refused device counts, because it must be replaced before the result is applied.
    has_device = properties.fencing is not False and bool(configuration.devices)
    if properties.fencing is not False and not (has_device or had_sbd):
        text = (
            "fencing is enabled without a fence device: Pacemaker would start no"
            " resources; clusterd starts them and relies on a lost node stopping"
            " its own resources"
        )
        report.review(lines.get("stonith-enabled", 0), text)
    is_ignored = policy is NoQuorumPolicy.IGNORE
    if is_ignored and is_pair and not (has_device or had_sbd):
        return _start_without_quorum(configuration, lines, report)
    if is_ignored and is_pair:
        text = "two nodes need no such setting, and failover still waits for fencing"
        report.changed(line, f"{subject} removed: {text}")
        configuration = _with_policy(configuration, NoQuorumPolicy.STOP)
    elif had_sbd and not has_device and (is_ignored or policy is NoQuorumPolicy.FREEZE):
        text = "the watchdog protects only resources that stop without quorum"
        report.review(line, f"{subject} removed: {text}")
        configuration = _with_policy(configuration, NoQuorumPolicy.STOP)
    elif is_ignored and has_device:
        text = (
            "a node without quorum keeps its resources but starts and fences nothing,"
            " and failover waits for fencing"
        )
        report.review(line, f"{subject} is now `freeze`: {text}")
        configuration = _with_policy(configuration, NoQuorumPolicy.FREEZE)
    elif effect := _WITHOUT_QUORUM.get(policy):
        report.review(line, f"{subject}: without quorum, {effect}")
    if is_pair and not (configuration.has_fencing or properties.tiebreaker):
        text = f"{TWO_NODES}: {TWO_NODES_HINT}"
        if not (has_device or had_sbd):
            text += (
                ". If corosync.conf has `two_node: 1`, Pacemaker fails over at the risk"
                " of two holders; `on-doubt: start` does the same"
            )
        report.review(lines.get(members[0].name, 0), text)
    return configuration


def _with_policy(configuration: Configuration, policy: NoQuorumPolicy) -> Configuration:
    """Set the policy. STOP is the default, which the writer omits."""
    properties = replace(configuration.properties, no_quorum_policy=policy)
    return replace(configuration, properties=properties)


def _start_without_quorum(
    configuration: Configuration, lines: Mapping[str, int], report: ImportReport
) -> Configuration:
    """Give `on-doubt: start` to the resources of a bare pair that allow it."""
    configuration = _with_policy(configuration, NoQuorumPolicy.STOP)
    tops = _single_holders(configuration)
    excluded = {e.name: "it is a bundle" for e in tops if isinstance(e, Bundle)}
    while True:
        names = [each.name for each in tops if each.name not in excluded]
        marked = _with_isolated_start(configuration, names)
        faults = {e.name: why for e, why in isolation_faults(marked) if e.name in names}
        if not faults:
            break
        excluded |= faults
    text = "`no-quorum-policy=ignore` removed: the survivor keeps what it runs"
    if names:
        text = (
            "`no-quorum-policy=ignore` is now `on-doubt: start` on"
            f" {', '.join(f'`{each}`' for each in names)}: a node that does not hear"
            " its peer starts them. As under Pacemaker, a partition can give two"
            " holders; a witness or a `tiebreaker` fails over without that risk"
        )
    report.review(lines.get("no-quorum-policy", 0), text)
    for name, why in excluded.items():
        text = (
            f"`{name}` will not fail over as it does under Pacemaker, because {why}. It"
            " needs a fence device, or `clusterd --watchdog` with a witness or a"
            " `tiebreaker`; until then, run `clusterctl node confirm-off` for a lost"
            " node"
        )
        report.review(lines.get(name, 0), text)
    return marked


def _single_holders(configuration: Configuration) -> list[Resource]:
    """Return the resources that must move to fail over and have no `on-doubt`."""
    if configuration.resource_defaults.on_doubt:
        return []
    policies = lease_loss_policies(configuration)
    return [
        top
        for top in configuration.resources
        for parts in [list(primitives_of(top))]
        if isinstance(top, Bundle)
        or (isinstance(top, Clone) and top.lacks_named_instances)
        or any(policies[each.name] for each in parts)
        if not any(each.agent.is_fence for each in parts)
        and not any(a.meta.on_doubt for e in parts for a in ancestry(configuration, e))
    ]


def _with_isolated_start(
    configuration: Configuration, names: Collection[ResourceName]
) -> Configuration:
    resources = (
        replace(each, meta=replace(each.meta, on_doubt=OnDoubt.START))
        if each.name in names
        else each
        for each in configuration.resources
    )
    return replace(configuration, resources=tuple(resources))
