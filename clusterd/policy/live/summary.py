"""Build the transition summary: one line per change, with its reasons."""

from collections.abc import Iterable, Iterator

from clusterd.model.agent import RELOAD
from clusterd.model.names import NodeName
from clusterd.model.reason import Reason
from clusterd.model.status import is_drained_for_reboot
from clusterd.model.transition import Summary, Verb
from clusterd.policy.live.action_order import ActionOrder
from clusterd.policy.live.action_reasons import RESTARTS, ActionReasons
from clusterd.policy.live.context import DecisionContext, leaves
from clusterd.policy.output.summary_line import ResourceLine
from clusterd.policy.output.summary_line import Verb as Word
from clusterd.policy.world.action import Action
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource

_VERBS = {
    Word.START: Verb.START,
    Word.STOP: Verb.STOP,
    Word.RESTART: Verb.RESTART,
    Word.RECOVER: Verb.RECOVER,
    Word.MOVE: Verb.MOVE,
    Word.MIGRATE: Verb.MIGRATE,
    Word.PROMOTE: Verb.PROMOTE,
    Word.DEMOTE: Verb.DEMOTE,
    Word.REPROMOTE: Verb.RESTART,
    Word.RELOAD: Verb.RELOAD,
}

_NO_QUORUM = Reason(text="no quorum", rule="ACT-82")


def summarize(
    context: DecisionContext, action_order: ActionOrder, causes: ActionReasons
) -> tuple[Summary, ...]:
    """Return a line for each lost node, then for each primitive that changes."""
    summarizer = _Summarizer(context, action_order, causes)
    return (*summarizer.nodes(), *summarizer.resources())


def fencing_reason(context: DecisionContext, node: Node) -> Reason:
    """Return why a node is to be fenced (ACT-85)."""
    if context.is_fenced_while_online(node):
        return Reason(text=node.fenced_reason or "it failed", rule="ACT-82")
    text = f"{node.name} is lost and may still be running resources"
    return Reason(text=text, rule="ACT-85")


class _Summarizer:
    def __init__(
        self, context: DecisionContext, action_order: ActionOrder, causes: ActionReasons
    ) -> None:
        self.context = context
        self.action_order = action_order
        self.causes = causes
        self.by_resource: dict[str, list[ResourceLine]] = {}
        for line in context.decision.summary:
            if isinstance(line, ResourceLine):
                self.by_resource.setdefault(line.resource, []).append(line)

    def nodes(self) -> Iterator[Summary]:
        for node in self.context.world.nodes:
            if not self.context.needs_fencing(node):
                continue
            if self._is_rebooting(node):
                continue
            why = [fencing_reason(self.context, node)]
            verb = Verb.FENCE
            if not self.context.state.has_quorum:
                verb = Verb.BLOCKED
                why.insert(0, _NO_QUORUM)
            name = NodeName(node.name)
            yield Summary(verb=verb, subject=name, source=name, reasons=tuple(why))

    def _is_rebooting(self, node: Node) -> bool:
        """Tell whether a lost node was drained for a reboot, and holds nothing."""
        context = self.context
        return (
            is_drained_for_reboot(context.state.status, NodeName(node.name))
            and context.is_lost(node)
            and not any(context.awaits_proof(e, node) for e in context.world.resources)
        )

    def resources(self) -> Iterator[Summary]:
        for leaf in leaves(self.context.world):
            if leaf.blocked:
                yield self._blocked(leaf)
            for line in self.by_resource.get(leaf.id, ()):
                yield self._line(leaf, line)

    def _blocked(self, leaf: Resource) -> Summary:
        return Summary(
            verb=Verb.BLOCKED,
            subject=self.context.name(leaf),
            source=NodeName(leaf.active[0].name) if leaf.active else None,
            reasons=tuple(self.causes.placement.notes(leaf)),
        )

    def _line(self, leaf: Resource, line: ResourceLine) -> Summary:
        actions = list(_actions(leaf, line))
        stuck = any(each in self.action_order.left_out for each in actions)
        verb = _VERBS[line.verb]
        if line.blocked or (stuck and verb is not Verb.STOP):
            verb = Verb.BLOCKED
        kept = [
            reason for each in actions for reason in self.action_order.reasons_for(each)
        ]
        why = _once([*kept, *self._causes(leaf, line, actions)])
        return Summary(
            verb=verb,
            subject=self.context.name(leaf),
            source=NodeName(line.source) if line.source is not None else None,
            target=NodeName(line.target) if line.target is not None else None,
            reasons=tuple(each for each in why if each != RESTARTS) or why,
        )

    def _causes(
        self, leaf: Resource, line: ResourceLine, actions: list[Action]
    ) -> Iterator[Reason]:
        """Yield a line's reasons: obstacles first, then the cause of the change."""
        for action in actions:
            node = action.node
            if action.task == "stop" and node and self.context.is_lost(node):
                if not self.context.state.has_quorum:
                    yield _NO_QUORUM
                yield Reason(text=f"{node.name} is lost", rule="ACT-87")
                return
        obstacles = [each for each in actions if not each.runnable]
        if not obstacles and line.verb in (Word.RESTART, Word.RELOAD):
            obstacles = actions
        found = [r for each in obstacles for r in self.causes.of_action(each)]
        yield from found
        if line.verb is Word.START:
            yield from self.causes.why_start(leaf)
        elif line.verb is Word.PROMOTE:
            yield from self.causes.why_promote(leaf)
        elif line.verb is Word.DEMOTE:
            yield from self.causes.why_demote(leaf)
        elif not found:
            yield from self.causes.why_stop(leaf)


def _actions(leaf: Resource, line: ResourceLine) -> Iterator[Action]:
    """Yield the actions behind a line: a role change, or starts and then stops.

    This includes an unrunnable start, although it is not marked as required.
    """
    places = {"start": line.target, "stop": line.source}
    if line.verb is Word.PROMOTE:
        places = {"promote": line.target}
    elif line.verb is Word.DEMOTE:
        places = {"demote": line.source}
    elif line.verb is Word.RELOAD:
        places = {RELOAD: line.source}
    for task, place in places.items():
        for action in reversed(leaf.actions):
            if action.task != task:
                continue
            here = action.node is not None and action.node.name == place
            if (here and action.required) or not action.runnable:
                yield action


def _once(reasons: Iterable[Reason]) -> tuple[Reason, ...]:
    """Return the reasons without repeated texts."""
    found: dict[str, Reason] = {}
    for reason in reasons:
        found.setdefault(reason.text, reason)
    return tuple(found.values())
