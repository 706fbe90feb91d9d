"""Explain why an action is scheduled, or why it cannot run."""

from clusterd.model.reason import Reason
from clusterd.model.status import RESTART_ASKED
from clusterd.policy.act.reasons import NODE_AVAILABILITY, REDEFINED
from clusterd.policy.assign.promotion import failed_promotions
from clusterd.policy.live import notation
from clusterd.policy.live.context import DecisionContext
from clusterd.policy.live.failure_reasons import open_failures
from clusterd.policy.live.placement_reasons import PlacementReasons
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource

_BLAMED = {
    "required": "is required",
    "unrunnable": "is not possible",
    "unmigrateable": "cannot be a migration",
}
RESTARTS = Reason(text="it must restart", rule="ACT-22")
"""The fallback when no more specific reason is known."""


class ActionReasons:
    """Produces the reasons for the actions of one decision."""

    def __init__(self, context: DecisionContext) -> None:
        self.context = context
        self.placement = PlacementReasons(context)

    def of_action(self, action: Action) -> list[Reason]:
        """Return why an action is scheduled or unrunnable, the main reason first."""
        noted = [
            reason
            for text, rule, source in action.reasons
            if text != NODE_AVAILABILITY
            for reason in self._from_scheduler(action, text, rule, source)
        ]
        return noted or self._by_task(action)

    def _reword_definition_change(self, text: str, action: Action) -> str:
        """Distinguish a changed definition from a requested restart or reload."""
        if text != REDEFINED:
            return text
        resource, node = action.resource, action.node
        if resource is not None and node is not None and not resource.is_collective:
            history = self.context.history(resource, node)
            start = history.last_start if history is not None else None
            marker, is_reload, _ = start.digest.partition("/") if start else ("",) * 3
            if marker == RESTART_ASKED:
                return f"a {'reload' if is_reload else 'restart'} was requested"
        return "its definition changed"

    def _from_scheduler(
        self, action: Action, text: str, rule: str, source: str
    ) -> list[Reason]:
        """Reword a scheduler reason, adding the failures of the resource it names."""
        if text not in action.blamed:
            text = self._reword_definition_change(text, action)
            return [Reason(text=text, rule=rule, source=source)]
        what, other = action.blamed[text]
        blamed, subject = other.resource, other.task
        if blamed is not None:
            subject = f"{other.task} of {self.context.name(blamed)}"
        reason = Reason(text=f"{subject} {_BLAMED[what]}", rule=rule, source=source)
        return [reason, *self._failures_within(blamed)]

    def _failures_within(self, resource: Resource | None) -> list[Reason]:
        for leaf in resource.leaves() if resource is not None else ():
            failures = open_failures(self.context, leaf)
            if failures:
                return failures
        return []

    def _by_task(self, action: Action) -> list[Reason]:
        resource, node = action.resource, action.node
        if resource is None:
            return []
        changes = {
            "start": self.why_start,
            "promote": self.why_promote,
            "demote": self.why_demote,
            "stop": self.why_stop,
        }
        if action.task in changes:
            return changes[action.task](resource)
        match action.task:
            case "notify":
                text = "it is notified because an instance of the clone changes state"
                return [Reason(text=text, rule="ACT-103")]
            case "cancel":
                in_maintenance = resource.in_maintenance
                text = "maintenance" if in_maintenance else "its role changes"
                return [Reason(text=text, rule="HIS-102")]
            case "monitor" if not action.interval:
                text = "its state on this node is unknown"
                return [Reason(text=text, rule="ACT-42")]
            case _:
                return [self._why_monitor(action, resource, node)]

    def _why_monitor(
        self, action: Action, resource: Resource, node: Node | None
    ) -> Reason:
        if node is None or node not in resource.active:
            text = f"{self.context.name(resource)} starts"
            return Reason(text=text, rule="ACT-55")
        history = self.context.history(resource, node)
        key = f"{action.task}-{action.interval}"
        if history is not None and key in history.monitors:
            text = (
                "its recurring monitor is rescheduled after a configuration change, an"
                " expired failure or a start"
            )
            return Reason(text=text, rule="HIS-103")
        return Reason(text="it is not monitored yet", rule="ACT-55")

    def why_stop(self, resource: Resource) -> list[Reason]:
        """Return why a primitive stops, moves or restarts."""
        new = resource.assigned_node
        if new is None or resource.next_role is Role.STOPPED:
            return self.placement.why_nowhere(resource)
        if len(resource.active) > 1:
            names = ", ".join(node.name for node in resource.active)
            text = f"it is active on several nodes: {names}"
            return [Reason(text=text, rule="ACT-20")]
        failures = open_failures(self.context, resource)
        for current in resource.active:
            if current is not new:
                return [*failures, self.placement.why_move(resource, current, new)]
        return failures or [RESTARTS]

    def why_promote(self, resource: Resource) -> list[Reason]:
        """Return why an instance is promoted."""
        score = resource.promotion_priority
        text = f"it has the highest promotion score ({notation.score(score)})"
        own = failed_promotions(resource)
        if any(failed_promotions(each) > own for each in resource.top.children):
            text += " apart from instances whose promotion has failed"
        failures = open_failures(self.context, resource)
        text = self._role_move(resource) or text
        return failures or [Reason(text=text, rule="PLC-125")]

    def _role_move(self, resource: Resource) -> str:
        """Describe the request that moves the promoted role to or from an instance."""
        node = resource.assigned_node
        for each in self.context.state.status.moves:
            is_here = node is not None and node.name in (each.node, each.source)
            if each.is_promotion and each.resource == resource.top.id and is_here:
                return f"a move of the promoted role to {each.node or 'another node'}"
        return ""

    def why_demote(self, resource: Resource) -> list[Reason]:
        """Return why an instance is demoted: it stops, has failed, or is outscored."""
        stays = resource.assigned_node in resource.active
        if not stays or open_failures(self.context, resource):
            return self.why_stop(resource)
        node = resource.assigned_node
        if node and (check := self.placement.lost_preference(resource, node)):
            return [check]
        score = resource.promotion_priority
        text = "it no longer has a promotion score"
        if score >= 0:
            text = (
                "another instance has a higher promotion score; this one has"
                f" {notation.score(score)}"
            )
        return [Reason(text=self._role_move(resource) or text, rule="PLC-125")]

    def why_start(self, resource: Resource) -> list[Reason]:
        """Return why a primitive starts."""
        if resource.active:
            return self.why_stop(resource)
        return [Reason(text="it is stopped but should be running", rule="ACT-24")]
