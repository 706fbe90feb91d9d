"""Explain why the scheduler placed a resource where it did, or not on a given node.

`explain` and `why_not` collect the findings from the scheduler's decision.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from clusterd.model.reason import Reason
from clusterd.policy.assign.nodes import current_of
from clusterd.policy.decide import Decision
from clusterd.policy.events import UnknownObjectError
from clusterd.policy.explain.checks import Checks
from clusterd.policy.explain.describer import CibDescriber, Describer
from clusterd.policy.explain.findings import (
    ActionFinding,
    Explanation,
    InstanceFinding,
    NodeFinding,
    Waiting,
    WhyNot,
)
from clusterd.policy.explain.score_parts import parts_of, promotion_parts
from clusterd.policy.output.graph import Synapse
from clusterd.policy.output.naming import display_name
from clusterd.policy.output.summary_line import role_name
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def explain(
    decision: Decision, name: str, describer: Describer | None = None
) -> Explanation:
    """Explain the placement of `name`, a resource of any kind.

    Raises UnknownObjectError.
    """
    reporter = _Reporter(decision=decision, describer=describer or CibDescriber())
    found = resources_named(decision.world, name)
    return Explanation(
        resource=name,
        kind=found[0].kind.name.lower(),
        instances=tuple(
            sorted(map(reporter.instance, _leaves(found)), key=_instance_number)
        ),
    )


def why_not(
    decision: Decision, name: str, node: str, describer: Describer | None = None
) -> tuple[WhyNot, ...]:
    """Return why `name` is or is not on `node`, for each primitive in it.

    For a clone, the instance most relevant to the node is used. Raises
    UnknownObjectError.
    """
    w = decision.world
    place = w.node(node)
    if place is None:
        raise UnknownObjectError("node", node, (each.name for each in w.nodes))
    reporter = _Reporter(decision=decision, describer=describer or CibDescriber())
    candidates: dict[str, Resource] = {}
    for leaf in _leaves(resources_named(w, name)):
        known = candidates.get(leaf.base_id)
        if known is None or _rank(leaf, place) > _rank(known, place):
            candidates[leaf.base_id] = leaf
    return tuple(reporter.why_not(leaf, place) for leaf in candidates.values())


def resources_named(w: World, name: str) -> list[Resource]:
    """Return the resource of that id, or all instances with that base name.

    Raises UnknownObjectError.
    """
    if name in w.by_id:
        return [w.by_id[name]]
    copies = [
        each
        for top in w.resources
        for each in top.subtree()
        if name in (each.base_id, each.history_id)
        or (each.removed and each.id.partition(":")[0] == name)
    ]
    if copies:
        return copies
    known = {each.base_id or each.id for each in w.by_id.values()}
    raise UnknownObjectError("resource", name, known)


def _leaves(resources: list[Resource]) -> list[Resource]:
    """Return the distinct primitives, except removed ones that have stopped."""
    found = dict.fromkeys(leaf for each in resources for leaf in each.leaves())
    return [leaf for leaf in found if leaf.active or not leaf.removed]


def _instance_number(found: InstanceFinding) -> int:
    """Return the instance number as a sort key; 0 if there is none."""
    digits = found.instance.rpartition(":")[2]
    return int(digits) if digits.isdecimal() else 0


def _rank(leaf: Resource, node: Node) -> tuple[bool, bool, bool, int]:
    """Rank an instance by its relevance to a node."""
    return (
        leaf.assigned_node is node,
        node in leaf.active,
        leaf.assigned_node is None,
        leaf.table.scores.get(node, 0),
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class _Reporter:
    decision: Decision
    describer: Describer

    def instance(self, leaf: Resource) -> InstanceFinding:
        agent = ":".join(p for p in (leaf.standard, leaf.provider, leaf.type) if p)
        role = role_name(max(leaf.role, Role.STARTED))
        assigned = leaf.assigned_node
        stops = leaf.next_role is Role.STOPPED
        node = None if assigned is None or stops else assigned.name
        return InstanceFinding(
            instance=self.describer.name(leaf),
            agent=agent,
            now=tuple((each.name, role) for each in leaf.active),
            node=node,
            role=role_name(max(leaf.next_role, Role.STARTED)) if node else "Stopped",
            because=tuple(dict.fromkeys(self._because(leaf))),
            nodes=tuple(self._node(leaf, each) for each in self._nodes(leaf)),
            promotion=tuple(
                self.describer.part(assigned, each)
                for each in promotion_parts(leaf)
                if assigned is not None
            ),
            actions=tuple(self._actions(leaf)),
            lost=tuple(e.name for e in leaf.active if e.unclean and not e.online),
            starting=tuple(
                each.name
                for each in leaf.active
                if leaf.pending_task == "start" and each is leaf.pending_node
            ),
            is_blocked=leaf.blocked and leaf.failed and bool(leaf.active),
        )

    def why_not(self, leaf: Resource, node: Node) -> WhyNot:
        runs = leaf.next_role is not Role.STOPPED
        return WhyNot(
            instance=self.describer.name(leaf),
            node=node.name,
            is_there=node in leaf.active,
            shall_be_there=leaf.assigned_node is node and runs,
            checks=tuple(self._checks(leaf, node).all()),
        )

    def _checks(self, leaf: Resource, node: Node) -> Checks:
        w = self.decision.world
        return Checks(w=w, describer=self.describer, leaf=leaf, node=node)

    def _nodes(self, leaf: Resource) -> Iterator[Node]:
        """Yield the nodes to report; guest nodes only if the resource may run there."""
        for node in self.decision.world.nodes:
            if not node.is_guest or node in leaf.table.scores:
                yield node

    def _node(self, leaf: Resource, node: Node) -> NodeFinding:
        parts = parts_of(leaf, node)
        return NodeFinding(
            node=node.name,
            total=leaf.table.scores.get(node),
            parts=tuple(self.describer.part(node, each) for each in parts),
            blocking=self._checks(leaf, node).blocking(),
        )

    def _because(self, leaf: Resource) -> Iterator[Reason]:
        """Yield the reasons for the placement, the deciding reason first."""
        reasons = self.describer.placement_reasons(leaf)
        if reasons:
            yield from reasons
            return
        if not leaf.managed:
            why = self.describer.why_unmanaged(leaf)
            yield Reason(text=f"stays: {why.text}", rule=why.rule, source=why.source)
        elif leaf.assigned_node is None or leaf.next_role is Role.STOPPED:
            yield from self._nowhere(leaf)
        else:
            yield from self._somewhere(leaf, leaf.assigned_node)
        for text, rule, source in leaf.notes:
            yield Reason(text=text, rule=rule, source=source)

    def _nowhere(self, leaf: Resource) -> Iterator[Reason]:
        for node in self._nodes(leaf):
            found = self._checks(leaf, node).blocking()
            if found is not None:
                everywhere = found.subject.value in ("enabled", "quorum", "ticket")
                text = found.text if everywhere else f"{node.name}: {found.text}"
                yield Reason(text=text, rule=found.rule, source=found.source)

    def _somewhere(self, leaf: Resource, node: Node) -> Iterator[Reason]:
        start = next((a for a in reversed(leaf.actions) if a.task == "start"), None)
        if node not in leaf.active and start is not None and not start.runnable:
            yield from self.describer.reasons(start)
        yield _chosen(leaf, node)

    def _actions(self, leaf: Resource) -> Iterator[ActionFinding]:
        of_action = self.decision.graph.of_action
        for action in leaf.actions:
            synapse = of_action.get(action)
            if synapse is not None and not action.pseudo:
                yield self._action(action, synapse)

    def _action(self, action: Action, synapse: Synapse) -> ActionFinding:
        resource = action.resource
        return ActionFinding(
            task=action.task,
            instance="" if resource is None else self.describer.name(resource),
            node=None if action.node is None else action.node.name,
            interval_ms=action.interval,
            reasons=self.describer.reasons(action),
            waits_for=tuple(
                Waiting(action=self._describe(edge.first), origin=edge.origin)
                for edge in synapse.inputs
            ),
        )

    def _describe(self, action: Action) -> str:
        """Describe a predecessor action."""
        where = "" if action.node is None else action.node.name
        if action.task == "stonith":
            return f"fencing of {where}"
        if action.resource is None:
            return display_name(action)
        task = "probe" if action.is_probe else action.task
        name = self.describer.name(action.resource)
        return f"{task} of {name}{f' on {where}' if where else ''}"


def _chosen(leaf: Resource, node: Node) -> Reason:
    """Return why this node was chosen (PLC-33, PLC-37)."""
    scores = [
        score for each, score in leaf.table.scores.items() if each.avail and score >= 0
    ]
    if len(scores) <= 1:
        return Reason(text="chosen: the only eligible node", rule="PLC-33")
    best = leaf.table.scores.get(node, 0)
    if scores.count(best) == 1 and best == max(scores):
        return Reason(text="chosen: the node with the highest score", rule="PLC-33")
    if node is current_of(leaf):
        return Reason(
            text="chosen: scores are tied, and it already runs there", rule="PLC-37"
        )
    text = "chosen: scores are tied, and this node has the fewest resources"
    return Reason(text=text, rule="PLC-33")
