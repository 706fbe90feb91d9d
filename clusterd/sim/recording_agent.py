"""The agent of `recorded_database`, which takes the steps of `clusterd:PostgreSQL`.

Each action is a generator of pauses. At any pause the agent can be killed or frozen,
and clients commit.
"""

from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import replace

from clusterd.model.names import NodeName
from clusterd.model.replication import ReplicationRecord
from clusterd.model.result import ExitCode
from clusterd.ocf.faults import Failed
from clusterd.ocf.replication import Nodes, Record, Step, steps_to
from clusterd.sim.agents import SERVICE, AgentCall
from clusterd.sim.computer import Computer
from clusterd.sim.ground_truth import promoted_role
from clusterd.sim.promotable_clone import DB, DBS
from clusterd.sim.recorded_database import NOBODY, RecordedDatabase, record_in
from clusterd.sim.workload import Workload
from clusterd.state.command import ReportReplication
from clusterd.state.reply import Accepted, Reply

_PAUSE_MAX = 0.05


class RecordingAgent:
    """One run of the agent."""

    def __init__(
        self,
        database: RecordedDatabase,
        computer: Computer,
        workload: Workload,
        call: AgentCall,
    ) -> None:
        self._database = database
        self._computer = computer
        self._workload = workload
        self._call = call
        self._node, self._loop = computer.name, computer.loop
        self._server = database.servers[computer.name]
        self._rng, self._pace = database.rng, database.scenario.pace
        self._record = Record()

    def steps(self) -> Iterator[float] | None:
        """Return the action's steps; None if it does not concern the record."""
        if self._call.action == "promote":
            return self._promote()
        if not self._is_primary():
            return None
        if self._call.action == "demote":
            return self._demote()
        return self._monitor() if self._call.action == "monitor" else None

    def _promote(self) -> Iterator[float]:
        try:
            self._read()
            is_successor = self._record.primary != self._node
            if is_successor and self._record.revision:
                self._server.is_replica = True
                yield from self._catch_up()
                yield from self._store(self._record)  # It reserves a timeline.
            if not self._is_primary():
                self._server.setting = self._server.in_force = NOBODY
            self._call.act()
            self._require_primary()
            self._server.is_replica = False
            yield from self._pause()
            if is_successor:
                yield from self._claim()
            with suppress(Failed):  # The monitor repeats it.
                yield from self._update_replicas()
        except Failed as error:
            self._computer.log(f"the promotion fails: {error}")
            self._call.status = ExitCode.GENERIC_ERROR.value

    def _catch_up(self) -> Iterator[float]:
        yield from self._wait(self._is_covered, "the synchronous replicas")
        best = max(self._database.servers[each].commits for each in self._compared())
        yield from self._pause()
        self._server.commits = max(self._server.commits, best)

    def _compared(self) -> Nodes:
        record = self._record
        replicas = self._database.replicas(self._node) & record.available
        return replicas & {record.primary, *record.synchronous} | {self._node}

    def _is_covered(self) -> bool:
        return self._record.is_covered_by(self._compared())

    def _claim(self) -> Iterator[float]:
        nodes = self._complete(self._compared() - {self._node})
        claimed = replace(self._record, synchronous=nodes, copies=1)
        return self._store(replace(claimed, primary=self._node))

    def _demote(self) -> Iterator[float]:
        self._call.act()
        yield from self._pause()
        with suppress(Failed):  # The record is still true.
            self._read()
            record = self._record
            asked = self._database.replicas(self._node) & record.connected
            nodes = self._complete(asked & record.available)
            if nodes and record.primary == self._node:
                new = replace(record, synchronous=nodes, copies=len(nodes))
                yield from self._store(new)

    def _complete(self, nodes: Nodes) -> Nodes:
        servers, own = self._database.servers, self._server.commits
        return frozenset(each for each in nodes if servers[each].commits >= own)

    def _monitor(self) -> Iterator[float]:
        with suppress(Failed):  # The next monitor continues.
            self._read()
            if self._record.primary != self._node:
                self._computer.log("it runs as a primary, but is not recorded as one")
                self._call.status = ExitCode.PROMOTED_FAILED.value
                return
            for pause in self._update_replicas():
                yield pause
                if self._database.has_fault(0.02):
                    return  # As if the monitor was cancelled.

    def _update_replicas(self) -> Iterator[float]:
        self._require_primary()
        streaming = self._database.streaming(self._node)
        required = int(not self._database.scenario.writes_alone)

        def updated(nodes: Nodes) -> Record:
            new = replace(self._record, connected=streaming, required=required)
            return replace(new, synchronous=nodes, copies=1)

        for step, nodes in self._steps_to(self._wanted(streaming)):
            yield from self._pause()
            if step is Step.RECORD:
                yield from self._store(updated(nodes))
            elif step is Step.CONFIGURE:
                self._configure(nodes)
            elif not nodes <= streaming:
                break
            else:
                try:
                    yield from self._await_setting(nodes)
                    yield from self._await_replica(nodes)
                except Failed:
                    break
        if (last := updated(self._record.synchronous)) != self._record:
            yield from self._store(last)

    def _wanted(self, streaming: Nodes) -> Nodes:
        servers, due = self._database.servers, self._loop.now - 2.0 * self._pace
        present = streaming & self._record.available
        prompt = frozenset(each for each in present if servers[each].received_at > due)
        if prompt or self._database.scenario.writes_alone:
            return prompt
        peers = frozenset(servers) - {self._node}
        return streaming or self._record.synchronous or peers

    def _steps_to(self, wanted: Nodes) -> list[tuple[Step, Nodes]]:
        # PostgreSQL shows a setting before all of its processes have loaded it.
        is_configured = self._server.setting == wanted
        recorded = self._record.synchronous
        return steps_to(wanted, recorded=recorded, is_configured=is_configured)

    def _configure(self, nodes: Nodes) -> None:
        self._require_primary()
        self._computer.log(f"commits are to wait for [{' '.join(sorted(nodes))}]")
        longest = 5.0 * self._pace if self._database.has_fault(0.2) else _PAUSE_MAX
        self._server.setting = nodes
        self._server.reload_at = self._loop.now + self._rng.between(0.0, longest)

    def _await_setting(self, nodes: Nodes) -> Iterator[float]:
        return self._wait(lambda: self._server.in_force == nodes, "the setting")

    def _await_replica(self, nodes: Nodes) -> Iterator[float]:
        database, written = self._database, self._server.commits

        def has_caught_up() -> bool:
            asked = nodes & database.streaming(self._node)
            return any(database.servers[each].commits >= written for each in asked)

        return self._wait(has_caught_up, "a replica")

    def _read(self) -> None:
        machine, daemon = self._computer.machine, self._computer.daemon
        if machine is None or daemon is None or daemon.is_paused:
            raise Failed("the daemon does not answer")
        self._record = record_in(machine.state)

    def _store(self, record: Record) -> Iterator[float]:
        """Commit the next revision. The request may arrive long after its timeout."""
        stored = ReplicationRecord(
            clone=DBS,
            agent=SERVICE,
            revision=record.revision + 1,
            primary=NodeName(record.primary),
            synchronous=tuple(map(NodeName, sorted(record.synchronous))),
            copies=record.copies,
            connected=tuple(map(NodeName, sorted(record.connected))),
            required=record.required,
        )
        node, daemon = self._node, self._computer.daemon
        wall = self._computer.clock.wall(self._loop.now)
        command = ReportReplication(node=node, record=stored, wall=wall)
        replies: list[Reply] = []

        def submit() -> None:
            if daemon is not None and not daemon.is_dead:
                self._workload.submit(
                    node, command, lambda _n, _c, e: replies.append(e)
                )

        longest = 15.0 * self._pace if self._database.has_fault(0.1) else 0.0
        self._loop.after(self._rng.between(0.0, longest), submit)
        yield from self._wait(lambda: bool(replies), "the log")
        if not isinstance(replies[0], Accepted):
            raise Failed("the log has refused the record")
        self._record = replace(record, revision=stored.revision)

    def _wait(self, is_done: Callable[[], bool], what: str) -> Iterator[float]:
        limit = self._loop.now + min(2.0, max(0.5, self._pace))
        while not is_done():
            if self._loop.now > limit:
                raise Failed(f"timed out waiting for {what}")
            yield from self._pause()

    def _pause(self) -> Iterator[float]:
        if self._loop.now + _PAUSE_MAX >= self._call.deadline:
            raise Failed("the operation is about to time out")
        yield self._rng.between(0.0, _PAUSE_MAX)
        self._database.write()

    def _is_primary(self) -> bool:
        return self._computer.truth.is_active(promoted_role(DB), self._node)

    def _require_primary(self) -> None:
        if not self._is_primary():
            raise Failed("the server has exited")
