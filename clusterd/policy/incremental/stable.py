"""Find the resources whose placement the next scheduler run can reuse unchanged."""

from collections import Counter
from collections.abc import Iterator

from clusterd.model.cib import Cib, HistoryOp, HistoryResource
from clusterd.policy.decide import Decision
from clusterd.policy.history.record import expected_rc
from clusterd.policy.incremental.cache import NodeFacts, StableResource
from clusterd.policy.incremental.dependencies import (
    Dependencies,
    failed_resource,
    rules_of_cluster,
    rules_of_constraint,
    rules_of_resource,
    tests_fail_counts,
)
from clusterd.policy.output.summary_line import ResourceLine
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_PLAIN = frozenset({"0", "7", "8"})
"""Exit codes that report a state and never need to expire."""
_OF_CONSTRAINTS = ("one-or-more:", "clone-one-or-more:")


def stable_resources(
    decision: Decision, dependencies: Dependencies
) -> Iterator[tuple[str, StableResource]]:
    """Yield the top-level resources that the next decision can skip.

    None of them needs a recheck: failed resources are not stable, and date rules,
    pending nodes and shutdown locks prevent skipping altogether.
    """
    w = decision.world
    if w.time_dependent:
        return
    busy = _unstable(decision, dependencies)
    if busy is None:
        return
    busy |= _with_expiring_history(w, dependencies)
    for resource in w.resources:
        if resource.id not in busy:
            yield resource.id, _as_stable(resource)


def _unstable(decision: Decision, dependencies: Dependencies) -> set[str] | None:
    """Return the ids of the unstable top-level resources; None if that is unknown."""
    w = decision.world
    busy = {resource.id for resource in w.balanced}
    for synapse in decision.graph.synapses:
        if synapse.action.resource is None:
            return None
        busy.add(synapse.action.resource.top.id)
    for line in decision.summary:
        if not isinstance(line, ResourceLine):
            return None
        busy.add(dependencies.top_of[line.resource.partition(":")[0]])
    for node in w.nodes:
        for attribute in node.attributes:
            busy.add(_failed_top(attribute, dependencies))
    return busy


def _failed_top(attribute: str, dependencies: Dependencies) -> str:
    name = failed_resource(attribute) or ""
    return dependencies.top_of.get(name.partition(":")[0], "")


def _with_expiring_history(w: World, dependencies: Dependencies) -> set[str]:
    """Return the top-level ids whose history can still expire (HIS-44).

    These have a `failure-timeout` and some result other than a plain success. Fail
    count attributes are not examined here.
    """
    expiring = {
        resource.id
        for resource in w.resources
        if any("failure-timeout" in each.meta for each in resource.subtree())
    }
    if not expiring:
        return expiring
    return expiring & {
        dependencies.top_of.get(entry.id.partition(":")[0], "")
        for state in w.cib.node_states
        for entry in state.resources
        if not _never_expires(entry)
    }


def _never_expires(entry: HistoryResource) -> bool:
    """Return whether all its operations mean the same at any age (HIS-47 to HIS-52)."""
    return all(_is_plain(operation) for operation in entry.operations)


def _is_plain(operation: HistoryOp) -> bool:
    get = operation.attributes.get
    code = get("rc-code")
    if code not in _PLAIN or get("op-status") != "0":
        return False
    if (get("id") or "").endswith("_last_failure_0"):
        return False
    if get("operation") == "monitor" and get("interval") == "0":
        return True
    return int(code) == expected_rc(operation)


def _as_stable(resource: Resource) -> StableResource:
    if not resource.children:
        node = resource.assigned_node
        counts = Counter() if node is None else Counter((node.name,))
    else:
        counts = Counter(
            leaf.assigned_node.name
            for leaf in resource.leaves()
            if leaf.assigned_node is not None
        )
    return StableResource(priority=resource.priority, counts=tuple(counts.items()))


def is_local(w: World) -> bool:
    """Return whether unrelated resources were decided independently of each other.

    That requires no fencing, shutdowns or shutdown locks, no removed resources, no
    remote or pending nodes, and the default placement strategy.
    """
    return (
        w.options.placement_strategy == "default"
        and not w.options.shutdown_lock
        and not w.has_remote_nodes
        and all(key.startswith(_OF_CONSTRAINTS) for key in w.global_actions)
        and not any(resource.removed for resource in w.resources)
        and not any(_is_special(node) for node in w.nodes)
    )


def _is_special(node: Node) -> bool:
    return node.is_remote or node.unclean or node.pending or node.shutdown


def ignores_failures(cib: Cib) -> bool:
    """Return whether no rule in the CIB tests a fail count attribute."""
    return not (
        tests_fail_counts(rules_of_cluster(cib))
        or any(tests_fail_counts(rules_of_resource(each)) for each in cib.resources)
        or any(tests_fail_counts(rules_of_constraint(each)) for each in cib.constraints)
    )


def node_facts(w: World) -> tuple[NodeFacts, ...]:
    """Return the node state that the decision depended on."""
    return tuple(_facts(node) for node in w.nodes)


def _facts(node: Node) -> NodeFacts:
    return (
        node.id,
        node.name,
        node.score,
        node.online,
        node.unclean,
        node.standby,
        node.standby_onfail,
        node.maintenance,
        node.seen,
        node.expected_up,
        node.probes_allowed,
        node.needs_reset,
        node.unpacked,
        node.is_dc,
        [each for each in node.attributes.items() if not failed_resource(each[0])],
    )
