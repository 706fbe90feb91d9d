"""Whatever is proposed, the log admits no promotion that loses an acknowledged commit.

The model is a database with quorum commit. Its agent fails a promotion if another
running instance is ahead, and only the primary's agent updates the scores.
"""

import random
from itertools import count

import pytest

from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.membership import MemberState, Proof
from clusterd.model.result import ExitCode, OperationResult
from clusterd.model.status import Operation
from clusterd.state import command as commands
from clusterd.state.activity import is_active
from tests.fakes.backend import FakeBackend

TEXT = """\
resources: {db: {agent: clusterd:Stateful}}
clones: {dbs: {resource: db, promotable: true%s}}
"""
STEPS = 150
SEEDS = range(12)


class Database:
    """Each server's log is a list of commits, which are (timeline, number) pairs."""

    def __init__(self, seed, servers, synchronous, *, is_declared=True):
        self.random = random.Random(seed)  # noqa: S311  # It must be reproducible.
        self.synchronous = synchronous
        self.nodes = [f"n{number + 1}" for number in range(servers)]
        option = f", synchronous-replicas: {synchronous}" * is_declared
        self.cluster = FakeBackend.with_nodes(*self.nodes, text=TEXT % option)
        self.cluster.rate("db", n1=1)
        self.logs = {node: [] for node in self.nodes}
        self.running, self.primary = set(self.nodes), "n1"
        self.acknowledged, self.lost = [], set()
        self.timeline, self.takeovers, self.numbers = 0, 0, count()
        self.last_primary = "n1"

    def play(self):
        weights = {
            self.write: 6,
            self.rate: 4,
            self.start: 8,
            self.promote: 8,
            self.demote: 1,
            self.stop: 1,
            self.lose: 1,
            self.lose_primary: 1,
            self.remove: 0.2,
        }
        for step in self.random.choices([*weights], weights.values(), k=STEPS):
            step(self.random.choice(self.nodes))
        return self

    def write(self, _node):
        """Send a commit to some replicas; the others lag."""
        if self.primary is None:
            return
        log = self.logs[self.primary]
        log.append((self.timeline, next(self.numbers)))
        reached = [each for each in self._connected() if self.random.random() < 0.6]
        for each in reached:
            self.logs[each] = [*log]
        if len(reached) >= self.synchronous:
            self.acknowledged.append(log[-1])

    def rate(self, _node):
        if self.primary is None:
            return
        good = (self.primary, *self._connected())
        changes = tuple(
            AttributeChange(
                node=node,
                name="master-db",
                kind=AttributeKind.PERMANENT,
                value="1000" if node in good else "-1000",
            )
            for node in self.nodes
        )
        self.cluster.commit(commands.SetAttributes(changes=changes))

    def start(self, node):
        """Boot the node if it is off, and perhaps copy the primary's data first."""
        if node in self.running:
            return
        if self.cluster.state().member(node).state is not MemberState.ONLINE:
            self.cluster.commit(commands.Admit(node=node, boot=f"{next(self.numbers)}"))
            self._run(node, "monitor", ExitCode.NOT_RUNNING)
        if self.primary and self.random.random() < 0.7:
            self.logs[node] = [*self.logs[self.primary]]
        operation = self._dispatch(node, "start")
        self.running.add(node)
        if self.random.random() < 0.2:  # The node is lost before the result is known.
            self.write(node)
            self.lose(node)
        else:
            self._finish(operation, ExitCode.SUCCESS)

    def promote(self, node):
        if self.primary is not None or node not in self.running:
            return
        if (operation := self._dispatch(node, "promote")) is None:
            return
        if any(self.logs[e][-1:] > self.logs[node][-1:] for e in self.running):
            self._finish(operation, ExitCode.GENERIC_ERROR)
            self.stop(node)
            return
        self._finish(operation, ExitCode.SUCCESS)
        self.lost |= set(self.acknowledged) - set(self.logs[node])
        self.takeovers += node != self.last_primary
        self.primary = self.last_primary = node
        self.timeline += 1
        self.logs[node].append((self.timeline, next(self.numbers)))

    def demote(self, _node):
        if self.primary is not None:
            self._run(self.primary, "demote")
            self.primary = None

    def stop(self, node):
        if node in self.running:
            self._run(node, "stop")
            self._end(node)

    def lose(self, node):
        member = self.cluster.state().member(node)
        if member.state is MemberState.ONLINE:
            self.cluster.lose(node)
            self.cluster.commit(
                commands.Release(node=node, session=member.session, proof=Proof.FENCED)
            )
            self._end(node)

    def lose_primary(self, node):
        self.lose(self.primary or node)

    def remove(self, node):
        if len(self.nodes) > self.synchronous + 1:
            self.lose(node)
            self.cluster.commit(commands.RemoveMember(node=node))
            self.nodes.remove(node)

    def _end(self, node):
        assert not is_active(self.cluster.state().status.of(node, "db"))
        self.running.discard(node)
        if node == self.primary:
            self.primary = None

    def _connected(self):
        """Return the running replicas whose log has not diverged from the primary's."""
        log = self.logs[self.primary]
        replicas = sorted(self.running - {self.primary})
        return [e for e in replicas if self.logs[e] == log[: len(self.logs[e])]]

    def _dispatch(self, node, action):
        """Return the operation, or None if the log rejects it."""
        state = self.cluster.state()
        operation = Operation(
            operation_id=f"9.{next(self.numbers)}",
            node=node,
            session=state.member(node).session,
            instance="db:0",
            operation=action,
        )
        intend = commands.Intend(operations=(operation,), planned_at=state.index)
        return operation if self.cluster.commit(intend).detail else None

    def _finish(self, operation, code):
        result = OperationResult(
            operation_id=operation.operation_id,
            node=operation.node,
            instance=operation.instance,
            operation=operation.operation,
            code=code,
        )
        self.cluster.commit(commands.Record(results=(result,)))

    def _run(self, node, action, code=ExitCode.SUCCESS):
        self._finish(self._dispatch(node, action), code)


@pytest.mark.parametrize(("servers", "synchronous"), [(2, 1), (3, 1), (4, 1), (5, 2)])
def test_no_acknowledged_commit_is_lost(servers, synchronous):
    played = {seed: Database(seed, servers, synchronous).play() for seed in SEEDS}

    assert [seed for seed, each in played.items() if each.lost] == []
    assert sum(each.takeovers for each in played.values()) >= len(SEEDS)


def test_commits_are_lost_without_the_option():
    assert any(Database(seed, 3, 1, is_declared=False).play().lost for seed in SEEDS)
