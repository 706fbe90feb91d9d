"""Explain whether a resource can run on a node, as a list of pass/fail checks."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from clusterd.model.reason import ScorePart
from clusterd.model.score import INFINITY
from clusterd.policy.assign.nodes import assigned_nodes
from clusterd.policy.explain.describer import Describer
from clusterd.policy.explain.findings import Check, Subject
from clusterd.policy.explain.score_parts import ban_of
from clusterd.policy.history.failcount import fail_count
from clusterd.policy.world.constraint import Colocation
from clusterd.policy.world.enums import QuorumPolicy, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

NO_PARTNER_RULES = ("PLC-101", "PLC-135", "TRP-20")
"""Rules that leave a clone instance unplaced for lack of a colocation partner."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Checks:
    """Checks one instance on one node.

    `visited` holds the resources already checked, to end colocation cycles.
    """

    w: World
    describer: Describer
    leaf: Resource
    node: Node
    visited: frozenset[Resource] = frozenset()

    def all(self) -> Iterator[Check]:
        """Yield every check, in the order of `Subject`.

        An unmanaged resource gets only the `managed` check.
        """
        if not self.leaf.managed:
            yield self._managed()
            return
        yield self._enabled()
        yield self._managed()
        yield self._quorum()
        yield self._node()
        yield self._previous_node()
        yield self._failures()
        yield self._location()
        yield self._colocation()
        yield self._order()
        yield self._banned(Subject.CAPACITY, "no utilization limit prevents it")
        yield self._banned(Subject.COPIES, "no clone instance limit prevents it")
        yield self._banned(Subject.TICKET, "no ticket constraint prevents it")
        yield self._score()

    def blocking(self) -> Check | None:
        """Return the first check that fails, or None."""
        return next((each for each in self.all() if not each.passed), None)

    def _enabled(self) -> Check:
        subject, leaf = Subject.ENABLED, self.leaf
        if held := self.describer.stop_hold(leaf):
            return _fails(subject, held.text, held.rule, held.source)
        if self.w.options.stop_all:
            return _fails(subject, "all resources are disabled", "PLC-31")
        if leaf.meta.get("target-role", "").lower() == "stopped":
            return _fails(subject, "target-role is stopped", "PLC-160", leaf.base_id)
        if leaf.removed:
            return _fails(subject, "it is no longer configured", "HIS-14")
        return self._banned(subject, "it is enabled")

    def _managed(self) -> Check:
        subject, leaf = Subject.MANAGED, self.leaf
        if not leaf.managed and self.node not in leaf.active:
            why = self.describer.why_unmanaged(leaf)
            return _fails(subject, why.text, why.rule, why.source)
        if not leaf.managed:
            return _passes(subject, "unmanaged, and already running there")
        return self._banned(subject, "not in maintenance")

    def _quorum(self) -> Check:
        subject, policy = Subject.QUORUM, self.w.options.no_quorum_policy
        if self.w.quorate:
            return _passes(subject, "the cluster has quorum")
        if policy is QuorumPolicy.IGNORE or not self.leaf.needs_quorum:
            return _passes(subject, "no quorum, but the resource does not require it")
        if policy is QuorumPolicy.FREEZE and self.node in self.leaf.active:
            return _passes(
                subject, "no quorum, but no-quorum-policy=freeze keeps it running"
            )
        text = f"no quorum, and no-quorum-policy is {policy.value}"
        return _fails(subject, text, "ACT-5", "no-quorum-policy")

    def _node(self) -> Check:
        why = self.describer.unavailable(self.node)
        name = self.node.name
        if why is not None:
            is_hold = why.rule != "PLC-10"  # Otherwise it is the state of the node.
            text = f"{name} is {'in ' if is_hold else ''}{why.text}"
            return _fails(Subject.NODE, text, why.rule, why.source)
        return self._banned(Subject.NODE, f"{name} is online and can run resources")

    def _previous_node(self) -> Check:
        lost = self.describer.awaited_fencing(self.leaf, self.node)
        if lost is None or lost is self.node:
            return _passes(Subject.HOME, "not active on any lost node")
        text = f"was active on {lost.name}, which is lost and not yet fenced"
        if condition := self.describer.failover_condition(self.leaf, lost):
            text = f"may still be running on lost node {lost.name}; {condition}"
        return _fails(Subject.HOME, text, "ACT-87", lost.name)

    def _failures(self) -> Check:
        count = fail_count(self.w, self.leaf, self.node)
        limit = self.leaf.threshold
        often = "once" if count == 1 else f"{count} times"
        summary = f"failed {often} there" if count else "no failures there"
        if count >= INFINITY:
            summary = "fatal failure there"
        if 0 < limit < INFINITY:
            summary = f"{summary} (migration threshold {limit})"
        found = self._banned(Subject.FAILURES, summary)
        if found.passed or found.rule != "PLC-24":
            return found
        return _fails(Subject.FAILURES, f"{summary}{self._failure()}", found.rule)

    def _failure(self) -> str:
        """Describe the failure that reached the migration threshold, if it is known."""
        blank = ScorePart(what="", score=0, source=self.leaf.id, rule="PLC-24")
        text = self.describer.part(self.node, blank).what
        return f": {text}" if text else ""

    def _location(self) -> Check:
        if self.node not in self.leaf.table.scores:
            text = "no location constraint allows it (the cluster is opt-in)"
            return _fails(Subject.LOCATION, text, "PLC-7")
        return self._banned(Subject.LOCATION, "no location constraint forbids it")

    def _colocation(self) -> Check:
        ban = ban_of(self.leaf, self.node, Subject.COLOCATION)
        for text, rule, source in self.leaf.notes:
            if rule in NO_PARTNER_RULES:
                return _fails(Subject.COLOCATION, text, rule, source)
        if ban is None:
            return _passes(Subject.COLOCATION, "no colocation constraint forbids it")
        named = [each for each in self.w.colocations if each.id == ban.source]
        text, behind = ban.what, None
        if named:
            own = next((each for each in named if self._is_dependent(each)), None)
            partner = own.primary if own else named[0].dependent
            text = self._colocation_text(own or named[0], partner)
            behind = self._behind(partner)
        failed = _fails(Subject.COLOCATION, text, ban.rule, ban.source)
        return replace(failed, behind=behind)

    def _is_dependent(self, colocation: Colocation) -> bool:
        dependent = colocation.dependent
        return dependent is self.leaf or dependent.is_ancestor_of(self.leaf)

    def _colocation_text(self, colocation: Colocation, partner: Resource) -> str:
        name = self.describer.name(partner)
        if colocation.score < 0:
            return f"must not run with {name}, which is placed on that node"
        places = dict.fromkeys(each.name for each in assigned_nodes(partner))
        if not places:
            return f"must run with {name}, which cannot run on any node"
        return f"must run with {name}, which is placed on {', '.join(places)}"

    def _behind(self, partner: Resource) -> Check | None:
        """Return the check that keeps the colocation partner off this node, if any."""
        if partner in self.visited:
            return None
        visited = self.visited | {self.leaf, partner}
        for leaf in partner.leaves():
            if leaf in self.visited or leaf is self.leaf:
                continue
            found = replace(self, leaf=leaf, visited=visited).blocking()
            if found is not None:
                return found
        return None

    def _order(self) -> Check:
        start = next((a for a in self.leaf.actions[::-1] if a.task == "start"), None)
        if start is not None and not start.runnable:
            for why in self.describer.reasons(start):
                if why.rule.startswith("ORD") or why.rule == "ACT-6":
                    return _fails(Subject.ORDER, why.text, why.rule, why.source)
        return _passes(Subject.ORDER, "no order constraint blocks it")

    def _score(self) -> Check:
        subject, leaf, chosen = Subject.SCORE, self.leaf, self.leaf.assigned_node
        own = leaf.table.scores.get(self.node, -INFINITY)
        if chosen is self.node and leaf.next_role is not Role.STOPPED:
            return _passes(subject, f"this node has the highest score (score {own:+d})")
        if own < 0:
            return _fails(
                subject, f"its score on this node is negative ({own:+d})", "PLC-39"
            )
        if chosen is None or chosen is self.node:
            return _fails(subject, "it cannot run on any node now", "PLC-32")
        best = leaf.table.scores.get(chosen, 0)
        if best > own:
            text = f"{chosen.name} scores higher ({best:+d} vs {own:+d})"
            if request := self.describer.request(leaf, self.node, chosen):
                return _fails(subject, request.text, request.rule, request.source)
            return _fails(subject, text, "PLC-33")
        stays = "already runs it" if chosen in leaf.active else "has fewer resources"
        text = f"{chosen.name} has the same score ({best:+d}) and {stays}"
        return _fails(subject, text, "PLC-37")

    def _banned(self, subject: Subject, otherwise: str) -> Check:
        """Return a check that fails if a score component of `subject` bans the node."""
        ban = ban_of(self.leaf, self.node, subject)
        if ban is None:
            return _passes(subject, otherwise)
        part = self.describer.part(self.node, ban)
        return _fails(subject, part.what, part.rule, part.source)


def _passes(subject: Subject, text: str) -> Check:
    return Check(subject=subject, passed=True, text=text)


def _fails(subject: Subject, text: str, rule: str, source: str = "") -> Check:
    return Check(subject=subject, passed=False, text=text, rule=rule, source=source)
