"""Supply the names and reasons used to explain placement in a running cluster.

The texts use the live cluster's instance names, bans and failures.
"""

from collections.abc import Mapping
from dataclasses import replace

from clusterd.model.cluster import ClusterState
from clusterd.model.exclusive import ORPHAN_POLICY
from clusterd.model.reason import Reason, ScorePart
from clusterd.policy.decide import Decision
from clusterd.policy.explain.describer import CibDescriber, obstacle
from clusterd.policy.live.action_order import describe, order_actions
from clusterd.policy.live.action_reasons import RESTARTS, ActionReasons
from clusterd.policy.live.context import DecisionContext, base_name
from clusterd.policy.live.failure_reasons import ban_text
from clusterd.policy.live.holds import hold_locations
from clusterd.policy.live.placement_reasons import REQUESTED
from clusterd.policy.live.placements import place_instances
from clusterd.policy.live.summary import fencing_reason
from clusterd.policy.world.action import Action
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource

_OF_FAILURES = ("HIS-53", "HIS-55", "HIS-56", "PLC-24")


class LiveDescriber:
    """Describes one decision about the live cluster."""

    def __init__(
        self,
        state: ClusterState,
        decision: Decision,
        conditions: Mapping[tuple[str, str], str] | None = None,
    ) -> None:
        """`conditions` has the failover condition by lost node and primitive."""
        self._conditions = conditions or {}
        self._cib = CibDescriber()
        self._context = DecisionContext(state=state, decision=decision)
        self._action_order = order_actions(self._context)
        self._causes = ActionReasons(self._context)
        self._hold_locations = {each.id: each for each in hold_locations(state)}
        placed = place_instances(self._context, self._action_order, self._causes)
        self._reasons = {each.instance: each.reasons for each in placed}

    def name(self, resource: Resource) -> str:
        """Return the stable instance name."""
        return str(self._context.name(resource))

    def part(self, node: Node, part: ScorePart) -> ScorePart:
        """Add the hold's author, or the failure, behind a score component."""
        location = self._hold_locations.get(part.source)
        if location is not None:
            what, who = location.what, location.author
            rule = "D11" if location.is_hold else ""
            return ScorePart(what=what, score=part.score, source=who, rule=rule)
        if part.rule not in _OF_FAILURES:
            return part
        return replace(
            part, what=ban_text(self._context, part.source, node) or part.what
        )

    def unavailable(self, node: Node) -> Reason | None:
        """Return the state of the member, or the hold with its author."""
        return self._causes.placement.unavailable(node) or self._cib.unavailable(node)

    def stop_hold(self, leaf: Resource) -> Reason | None:
        """Return the hold that keeps the resource stopped, with its author, or None."""
        return self._causes.placement.stop_hold(leaf)

    def request(self, leaf: Resource, node: Node, chosen: Node) -> Reason | None:
        """Return the move or pin that sends the resource to `chosen`, or None."""
        found = self._causes.placement.request(leaf, node, chosen)
        if found is None or not found.text.startswith(REQUESTED):
            return found
        return replace(found, text=f"a move to {chosen.name} was {found.text}")

    def why_unmanaged(self, leaf: Resource) -> Reason:
        """Return the hold with its author, or the failure that blocks it."""
        notes = self._causes.placement.notes(leaf)
        return notes[0] if notes else self._cib.why_unmanaged(leaf)

    def awaited_fencing(self, leaf: Resource, node: Node) -> Node | None:
        """Return a lost node that may still run the resource, or None."""
        for lost in leaf.active:
            is_lost = lost is not node and self._context.is_lost(lost)
            if is_lost and self._context.awaits_proof(leaf, lost):
                return lost
        return None

    def failover_condition(self, leaf: Resource, lost: Node) -> str:
        """Return what the failover waits for, in the words of the status."""
        return self._conditions.get((lost.name, base_name(leaf)), "")

    def placement_reasons(self, leaf: Resource) -> tuple[Reason, ...]:
        """Return the placement reasons of the transition."""
        return self._reasons.get(self._context.name(leaf), ())

    def reasons(self, action: Action) -> tuple[Reason, ...]:
        """Return what blocks the action, followed by why it is scheduled."""
        if action.task == "stonith" and action.node is not None:
            return (fencing_reason(self._context, action.node),)
        found = [
            self._for_itself(action, e) for e in self._action_order.reasons_for(action)
        ]
        noted = self._causes.of_action(action)
        hindrance = obstacle(action)
        if noted == [RESTARTS] and hindrance is not None:
            noted = [hindrance]
        return (*found, *noted) or self._cib.reasons(action)

    def _for_itself(self, action: Action, reason: Reason) -> Reason:
        """Reword the reason of an action that waits only for its own result."""
        if reason.rule == "D10" and action in self._action_order.in_progress:
            return replace(reason, text="already in progress")
        return reason

    def has_fencing(self) -> bool:
        """Tell whether there is a fence device."""
        return self._context.state.configuration.has_fencing

    def is_carried_out(self, action: Action) -> bool:
        """Tell whether the coordinator would dispatch the action.

        Without quorum nothing is dispatched: leased resources stop and the others
        continue.
        """
        if action.pseudo or self._context.state.has_quorum:
            return action.pseudo or action in self._action_order.after
        if action.resource is None or action.task not in ("stop", "demote"):
            return False
        loss_policy = self._context.loss_policies.get(
            base_name(action.resource), ORPHAN_POLICY
        )
        return loss_policy is not None and loss_policy.is_leased

    def blocked_actions(self) -> tuple[str, ...]:
        """Describe the actions that cannot run or are waiting, with their reasons."""
        tables = (self._action_order.left_out, self._action_order.waiting)
        return tuple(
            f"{describe(self._context, action)}:"
            f" {self._for_itself(action, reason).text}"
            for known in tables
            for action, reason in known.items()
            if not action.pseudo
        )
