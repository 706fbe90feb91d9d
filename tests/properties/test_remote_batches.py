"""Planning remote members in batches has the same outcome as one plan for all nodes.

Two random clusters get the same events. One has the coordinator; the other executes
whole plans. They must agree on what runs where, and on what was started and stopped.
"""

from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from random import Random

import pytest

from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.result import ExitCode
from clusterd.model.status import Hold, HoldKind, Operation
from clusterd.model.transition import Action, ActionKind
from clusterd.state import command as commands
from tests.unit.coordinator.site import Site

REMOTES = 4
NODES = tuple(map(NodeName, ("n2", "n3", "c1", "c2", "c3", "c4")))
Event = Callable[[Site], object]


class WholePlans(Site):
    """A cluster that executes the plans for all nodes, action by action."""

    def commit(self, command: commands.Command) -> None:
        """Apply a command."""
        self.log.put(command)

    def settle(self, seconds: float = 3.0) -> Site:
        """Execute plans until one changes nothing."""
        self.now += seconds
        for _ in range(100):
            before, transition = self.log.state.status, self.full_plan()
            self.commit(commands.SetRollouts(rollouts=transition.rollouts))
            done: set[int] = set()
            for action in transition.actions:
                if done.issuperset(action.after) and self._execute(action):
                    done.add(action.number)
            if self.log.state.status == before:
                return self
        raise AssertionError("the plans do not converge")

    def _execute(self, action: Action) -> bool:
        if action.kind is ActionKind.FORGET and action.instance:
            self.commit(commands.Forget(node=action.node, instance=action.instance))
        if action.operation is None:
            return action.kind is not ActionKind.FENCE
        if action.kind is ActionKind.CANCEL:
            self.commit(commands.Intend(cancels=(action.operation,)))
            return True
        operation = replace(
            action.operation,
            operation_id=str(self.log.state.index),
            session=self.log.member(action.node).session,
        )
        self.commit(commands.Intend(operations=(operation,)))
        assert self.log.is_ordered(operation), operation
        self.run(operation)
        return self.fault(operation) is None


class Scenario:
    """A random configuration, and events that suit the state of a cluster."""

    def __init__(self, seed: int) -> None:
        self.random = pick = Random(seed)  # noqa: S311  # Seeded.
        self.version = 0
        self.roles = {f"c{n + 1}": pick.choice("xxxy") for n in range(REMOTES)}
        self.symmetric = pick.random() < 0.5
        self.limits = pick.choice(["", "", "", ", notify: true", ", ordered: true"])
        self.interleave = pick.random() < 0.7
        self.orders = pick.sample(["ovs nova", "db nova", "db ovs"], pick.randrange(3))
        kinds = ["mandatory", "mandatory", "optional"]
        self.kinds = {each: pick.choice(kinds) for each in self.orders}
        if pick.random() < 0.4:
            self.kinds["api nova"] = "optional"
        self.colocated = pick.sample(["nova ovs", "db ovs"], pick.randrange(3))
        place = (pick.choice(NODES), pick.choice(["ovs", "nova"]))
        self.broken = {place} if pick.random() < 0.3 else set()

    def text(self) -> str:
        """Return the configuration."""
        agent = "agent: 'ocf:test:Dummy', operations: {monitor: {interval: 10s}}"
        nodes = [f"{n}: {{attributes: {{role: {r}}}}}" for n, r in self.roles.items()]
        nodes += [f"n{n}: {{attributes: {{role: control}}}}" for n in (1, 2, 3)]
        tops = {"ovs": "switches", "nova": "computes", "api": "apis", "db": "db"}
        orders = [
            f"{{first: {tops[pair.split()[0]]}, then: {tops[pair.split()[1]]},"
            f" kind: {kind}}}"
            for pair, kind in self.kinds.items()
            if pair != "db ovs" or pair not in self.colocated
        ]
        colocations = [
            f"{{resource: {tops[pair.split()[0]]}, with: switches}}"
            for pair in self.colocated
        ]
        return f"""
cluster: {{properties: {{symmetric: {self.symmetric}, failure-retry: false}}}}
nodes: {{{", ".join(nodes)}}}
resources:
  db: {{{agent}}}
  api: {{{agent}}}
  ovs: {{{agent}}}
  nova: {{{agent}, params: {{version: v{self.version}}}}}
clones:
  apis: {{resource: api}}
  switches: {{resource: ovs{self.limits}}}
  computes: {{resource: nova, interleave: {self.interleave}}}
constraints:
  location:
    - {{resource: db, prefers: n2, score: 5000}}
    - {{resource: db, prefers: n1, score: 2000}}
    - {{resource: apis, when: {{attribute: role, value: control}}, score: 0}}
    - {{resource: switches, when: {{attribute: role, test: defined}}, score: 0}}
    - {{resource: computes, when: {{attribute: role, value: x}}, score: 0}}
  order: [{", ".join(orders)}]
  colocation: [{", ".join(colocations)}]
"""

    def fault(self, operation: Operation) -> ExitCode | None:
        """Fail the first version's start of one primitive on one node."""
        place = (operation.node, history_name(operation.instance))
        is_first = operation.operation == "start" and not self.version
        return ExitCode.GENERIC_ERROR if is_first and place in self.broken else None

    def event(self, site: Site) -> tuple[str, Event]:
        """Return a description and an event."""
        pick, node = self.random, self.random.choice(NODES)
        name = ResourceName(pick.choice(["db", "ovs", "nova", "api"]))
        if site.log.member(node).state is not MemberState.ONLINE:
            return f"admit {node}", lambda each: each.admit(node)
        kind = pick.choice(["lose", "fail", "hold", "hold", "restart", "label", "roll"])
        label = f"{kind} {name} {node}"
        if kind == "lose":
            return label, lambda each: (each.lose(node), each.settle(), each.release())
        if kind == "fail" and (node, name) in site.running:
            return label, lambda each: each.report(node, name, ExitCode.NOT_RUNNING)
        if kind in ("label", "roll"):
            if kind == "roll":
                self.version += 1
            elif node in self.roles:
                self.roles[node] = "y" if self.roles[node] == "x" else "x"
            return label, lambda each: each.configure(self.text())
        command: commands.Command = commands.Restart(resource=name)
        if kind == "hold" and (holds := site.log.state.status.holds):
            hold = holds[0]
            command = commands.ClearHold(node=hold.node, resource=hold.resource)
        elif kind == "hold":
            ban = Hold(kind=HoldKind.BAN, node=node, resource=name)
            standby = Hold(kind=HoldKind.STANDBY, node=node)
            command = commands.SetHold(hold=pick.choice([ban, standby]))
        return str(command), lambda each: each.commit(command)


def check(seed: int) -> None:
    scenario = Scenario(seed)
    batched = Site(scenario.text(), REMOTES, seed)
    whole = WholePlans(scenario.text(), REMOTES)
    batched.fault = whole.fault = scenario.fault
    label: str = "start"
    event: Event = lambda each: each.admit(*each.remotes)  # noqa: E731
    for _ in range(6):
        for each in (batched, whole):
            event(each)
            each.settle()
        context = f"{label}\n{scenario.text()}"
        assert batched.running == whole.running, context
        assert not batched.full_plan().actions, context
        assert batched.machine.is_settled, context
        ours, theirs = Counter(batched.changes()), Counter(whole.changes())
        # After a failure, the number of attempts depends on when the results arrive.
        if not whole.log.state.status.fail_counts:
            assert ours == theirs, context
        if scenario.random.random() < 0.2:
            batched.take_over()
        label, event = scenario.event(whole)


@pytest.mark.parametrize("seed", [2])
def test_batches_agree_with_whole_plans(seed: int) -> None:
    check(seed)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(3, 60))
def test_batches_agree_with_whole_plans_for_more_seeds(seed: int) -> None:
    check(seed)
