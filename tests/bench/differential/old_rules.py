"""Pacemaker 2.1.5's variants of scheduler rules, patched in to explain a difference.

The scheduler implements only the current rules. A version difference is confirmed if
the results become identical with the old rule patched in.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from types import ModuleType

from clusterd.policy.act import fence
from clusterd.policy.assign import (
    colocation_effect,
    colocation_lists,
    colocation_scores,
    distribution,
    primitive,
    promotion_score,
    utilization,
)
from clusterd.policy.history import active_nodes, node_state, remap
from clusterd.policy.order import colocation_blocking, group, internal, probes
from clusterd.policy.unpack import locations, rules
from tests.bench.differential import old_behavior


@dataclass(frozen=True, slots=True, kw_only=True)
class OldRule:
    """A function of the scheduler and what 2.1.5 did in its place."""

    name: str
    rules: str
    """The rules that describe what is done today."""
    module: ModuleType
    function: str
    before: Callable[..., object]


@contextmanager
def in_force(rules: tuple[OldRule, ...]) -> Iterator[None]:
    """Patch the old rules in for the duration of the block."""
    present = [getattr(each.module, each.function) for each in rules]
    for each in rules:
        setattr(each.module, each.function, each.before)
    try:
        yield
    finally:
        for each, function in zip(rules, present, strict=True):
            setattr(each.module, each.function, function)


OLD_RULES: tuple[OldRule, ...] = (
    OldRule(
        name="ordered clones: only neighbours are ordered",
        rules="ORD-12",
        module=internal,
        function="order_clone",
        before=old_behavior.neighbours_in_order,
    ),
    OldRule(
        name="groups: no stop of a member before the start of an inactive one",
        rules="ORD-11.4",
        module=group,
        function="_order_with_previous",
        before=old_behavior.no_stop_before_inactive,
    ),
    OldRule(
        name="an instance tries once to stay",
        rules="PLC-94",
        module=distribution,
        function="_try_current_node",
        before=old_behavior.one_attempt,
    ),
    OldRule(
        name="an instance tries once to stay, and keeps the resulting scores",
        rules="PLC-94",
        module=distribution,
        function="_try_current_node",
        before=old_behavior.lasting_attempt,
    ),
    OldRule(
        name="a rule with boolean-op=or adds to the node's own score",
        rules="INP-109, PLC-17",
        module=locations,
        function="_rule_scores",
        before=old_behavior.on_top_of_the_node,
    ),
    OldRule(
        name="a chain of colocations is not attenuated",
        rules="PLC-57",
        module=colocation_scores,
        function="nested_factor",
        before=old_behavior.plain_factor,
    ),
    OldRule(
        name="negative preferences never count for a negative colocation",
        rules="PLC-59",
        module=colocation_scores,
        function="_has_one_allowed_node",
        before=old_behavior.no,
    ),
    OldRule(
        name="colocations are weighed in list order",
        rules="PLC-31.5 to PLC-31.7",
        module=primitive,
        function="_apply_colocations",
        before=old_behavior.in_list_order,
    ),
    OldRule(
        name="instances of a clone that fills the cluster ignore its dependents",
        rules="PLC-65 to PLC-67",
        module=primitive,
        function="with_this",
        before=old_behavior.without_dependents,
    ),
    OldRule(
        name="instances of a clone that fills the cluster ignore its preferences",
        rules="PLC-65 to PLC-67",
        module=primitive,
        function="this_with",
        before=old_behavior.without_own_preferences,
    ),
    OldRule(
        name="monitors of a resource in maintenance go on elsewhere",
        rules="HIS-75, HIS-102",
        module=active_nodes,
        function="_register_on_node",
        before=old_behavior.only_unmanaged,
    ),
    OldRule(
        name="only a primitive that cannot start holds back its dependents",
        rules="ORD-50",
        module=colocation_blocking,
        function="_is_fully_blocked",
        before=old_behavior.blocked_if_primitive,
    ),
    OldRule(
        name="an expression without a provider is for resources without one",
        rules="INP-105",
        module=rules,
        function="resource_passes",
        before=old_behavior.of_its_provider,
    ),
    OldRule(
        name="preferences pass through a group only while it is being assigned",
        rules="PLC-57, PLC-66",
        module=colocation_scores,
        function="with_this",
        before=old_behavior.while_assigned,
    ),
    OldRule(
        name="instances of a clone on every node need no capacity for dependents",
        rules="PLC-65, PLC-143",
        module=utilization,
        function="with_this",
        before=old_behavior.without_dependents,
    ),
    OldRule(
        name="remote nodes are fenced without quorum",
        rules="ACT-82",
        module=fence,
        function="_may_be_reached_elsewhere",
        before=old_behavior.no,
    ),
    OldRule(
        name="a probe that cannot run holds up no other instance",
        rules="ORD-75",
        module=probes,
        function="_is_unrunnable_probe",
        before=old_behavior.no,
    ),
    OldRule(
        name="a node may be pending for ever",
        rules="INP-35",
        module=node_state,
        function="_pending_too_long",
        before=old_behavior.no,
    ),
    OldRule(
        name="negative colocations ignore roles",
        rules="PLC-47",
        module=colocation_effect,
        function="_has_roles",
        before=old_behavior.repelled_in_any_role,
    ),
    OldRule(
        name="only a monitor can be degraded",
        rules="HIS-48",
        module=remap,
        function="_effective",
        before=old_behavior.failed_unless_monitor,
    ),
    OldRule(
        name="a member's preferences omit the locations of its group",
        rules="PLC-58",
        module=colocation_scores,
        function="_scores_with_group",
        before=old_behavior.scores_alone,
    ),
    OldRule(
        name="promotion scores are those of the container's present host",
        rules="PLC-110",
        module=promotion_score,
        function="_uses_current_host",
        before=old_behavior.yes,
    ),
    OldRule(
        name="a group's first and last members ignore the others' colocations",
        rules="PLC-66",
        module=colocation_lists,
        function="_other_members",
        before=old_behavior.no_members,
    ),
)
