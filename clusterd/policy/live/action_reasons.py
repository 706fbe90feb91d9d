"""Why an action is due, or cannot be carried out, in words."""

import re

from clusterd.model.reason import Reason
from clusterd.model.status import RESTART_ASKED
from clusterd.policy.live import notation
from clusterd.policy.live.context import DecisionContext
from clusterd.policy.live.failure_reasons import open_failures
from clusterd.policy.live.placement_reasons import PlacementReasons
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource

_BLAME = re.compile(r"(required|unrunnable|unmigrateable) (?:(\S+) )?(\S+)")
_BLAMED = {
    "required": "is required",
    "unrunnable": "is not possible",
    "unmigrateable": "cannot be a migration",
}
_REDEFINED = "resource definition change"
RESTARTS = Reason(text="it must restart", rule="ACT-22")
"""What is left to say when nobody knows more."""
_EMPTY = "node availability"
"""What the scheduler says when it has nothing to say: the objections say more."""


class ActionReasons:
    """Finds the words for one picture."""

    def __init__(self, context: DecisionContext) -> None:
        """Look up what speaks for and against nodes."""
        self.context = context
        self.placement = PlacementReasons(context)

    def of_action(self, action: Action) -> list[Reason]:
        """Return why an action is due or impossible, the deciding cause first."""
        noted = [
            reason
            for text, rule, source in action.reasons
            if text != _EMPTY
            for reason in self._from_scheduler(
                self._reword_definition_change(text, action), rule, source
            )
        ]
        return noted or self._by_task(action)

    def _reword_definition_change(self, text: str, action: Action) -> str:
        """Tell a changed definition from a restart that somebody asked for."""
        if text != _REDEFINED:
            return text
        resource, node = action.resource, action.node
        if resource is not None and node is not None and not resource.is_collective:
            history = self.context.history(resource, node)
            start = history.last_start if history is not None else None
            asked, is_reload, _ = start.digest.partition("/") if start else ("",) * 3
            if asked == RESTART_ASKED:
                return f"a {'reload' if is_reload else 'restart'} was asked for"
        return "its definition changed"

    def _from_scheduler(self, text: str, rule: str, source: str) -> list[Reason]:
        """Return what the scheduler noted; whom it blames, and what is behind that."""
        found = _BLAME.fullmatch(text)
        if found is None:
            return [Reason(text=text, rule=rule, source=source)]
        what, name, task = found.groups()
        blamed = self.context.world.by_id.get(name) if name else None
        subject = task
        if blamed is not None:
            subject = f"{task} of {self.context.name(blamed)}"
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
                text = "another copy changes, and it shall hear of that"
                return [Reason(text=text, rule="ACT-103")]
            case "cancel":
                in_maintenance = resource.in_maintenance
                text = "maintenance" if in_maintenance else "its role changes"
                return [Reason(text=text, rule="HIS-102")]
            case "monitor" if not action.interval:
                text = "its state there is not known"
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
            text = "it changed, it failed long ago, or it begins anew with a start"
            return Reason(text=text, rule="HIS-103")
        return Reason(text="it is not watched yet", rule="ACT-55")

    def why_stop(self, resource: Resource) -> list[Reason]:
        """Return why a leaf does not just go on where it is."""
        new = resource.assigned_node
        if new is None or resource.next_role is Role.STOPPED:
            return self.placement.why_nowhere(resource)
        if len(resource.active) > 1:
            names = ", ".join(node.name for node in resource.active)
            text = f"it is active on {names} at once"
            return [Reason(text=text, rule="ACT-20")]
        failures = open_failures(self.context, resource)
        for current in resource.active:
            if current is not new:
                return [*failures, self.placement.why_move(resource, current, new)]
        return failures or [RESTARTS]

    def why_promote(self, resource: Resource) -> list[Reason]:
        """Return why a leaf is to be promoted."""
        score = resource.promotion_priority
        text = f"its promotion score is the best ({notation.score(score)})"
        failures = open_failures(self.context, resource)
        return failures or [Reason(text=text, rule="PLC-125")]

    def why_demote(self, resource: Resource) -> list[Reason]:
        """Return why a leaf is promoted no more: it leaves, failed, or is not best."""
        stays = resource.assigned_node in resource.active
        if not stays or open_failures(self.context, resource):
            return self.why_stop(resource)
        score = resource.promotion_priority
        text = "it has no promotion score any more"
        if score >= 0:
            text = f"another has a better promotion score than {notation.score(score)}"
        return [Reason(text=text, rule="PLC-125")]

    def why_start(self, resource: Resource) -> list[Reason]:
        """Return why a leaf is to run."""
        if resource.active:
            return self.why_stop(resource)
        return [Reason(text="it shall run", rule="ACT-24")]
