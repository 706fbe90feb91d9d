"""Machines that leave for good, broken or in peace, and come back as new ones."""

from collections.abc import Callable, Iterable

from clusterd.membership.heartbeat import Saved
from clusterd.model.membership import MemberState, Proof
from clusterd.model.names import NodeName
from clusterd.model.status import Hold, HoldKind
from clusterd.node.inputs import RecoveryRequested, ReleaseRequested
from clusterd.node.raft_driver import saved_position
from clusterd.raft.machine import Restored
from clusterd.sim.bootstrap import join_command, token
from clusterd.sim.checkers import InvariantError
from clusterd.sim.clocks import WALL_EPOCH
from clusterd.sim.computer import Computer
from clusterd.sim.event_loop import EventLoop
from clusterd.sim.rng import SeededRandom
from clusterd.sim.trace import Trace
from clusterd.sim.workload import Workload
from clusterd.state.activity import may_be_active
from clusterd.state.command import Command, Release, RemoveMember, SetHold
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Refused, Reply
from clusterd.state.resource_state import in_standby

POLL_INTERVAL = 0.5
RESPONSE_TIMEOUT = 35.0
"""Seconds after which no answer will come any more: petitions are given up before."""
MAX_OPERATOR_DELAY = 10.0
"""Loss times a machine that cannot read its log waits at most for somebody."""
ROLLBACK_POLL_INTERVAL = 0.05
"""Seconds between two looks whether a machine with an old disk has stopped."""
NewComputer = Callable[[NodeName, int, Replicated], None]


class NodeReplacement:
    """The operator at the rack. `install` makes a new machine of that name."""

    def __init__(
        self,
        loop: EventLoop,
        computers: dict[NodeName, Computer],
        workload: Workload,
        trace: Trace,
        install: NewComputer,
        witness: NodeName | None,
    ) -> None:
        """Swap nothing yet; `witness` is the node that joins as one."""
        self._loop = loop
        self._computers = computers
        self._workload = workload
        self._trace = trace
        self._install = install
        self._witness = witness
        self._busy: set[NodeName] = set()
        self._generation = 0
        self._backups: dict[Computer, Restored] = {}
        self.applied: Callable[[], int] = lambda: 0
        """The last index ever applied: a daemon that began anew may not know it yet."""
        self.are_all_needed = False
        """One of them has no vote for now (`ballots`)."""

    @property
    def is_busy(self) -> bool:
        """Tell whether a machine is on its way out or in: one at a time."""
        return bool(self._busy)

    def unfinished(self) -> list[str]:
        """Return what is under way, as `rest.unrest` does."""
        return [f"{each} is being replaced" for each in sorted(self._busy)]

    def back_up(self) -> None:
        """Keep what every disk has now."""
        for computer in self._computers.values():
            self._backups[computer] = computer.disk.restored()

    def replace(self, node: NodeName, rng: SeededRandom) -> str:
        """Let a machine need another disk, if the others can spare it; say what was.

        At times an operator puts an old one in first, or all but one are lost.
        """
        if rng.chance(0.15):
            last = self.lose_all_but_one()
            return f"only {last} is left" if last else "enough are left"
        if rng.chance(0.2):
            is_spoilt = self.corrupt_log(node, rng)
            return f"the log of {node} is damaged" if is_spoilt else "no log is damaged"
        backup = self._backups.get(self._computers[node])
        if backup is not None and rng.chance(0.5):
            is_old = self.restore_backup(node, backup)
            return (
                f"{node} is restored from a backup" if is_old else "nobody is restored"
            )
        return f"{node} and its disk are lost" if self.lose(node) else "nobody is lost"

    def lose(self, node: NodeName) -> bool:
        """Let a machine and its disk be gone; a new one takes its place."""
        if not self.can_spare:
            return False
        self._busy.add(node)
        self._computers[node].decommission()
        self._remove(node, self._raft_id(node))
        return True

    def corrupt_log(self, node: NodeName, rng: SeededRandom) -> bool:
        """Let a daemon die and find its log damaged; its machine is set up anew.

        Until somebody does that, runner and guard are alone with what runs there.
        """
        if not self.can_spare:
            return False
        self._busy.add(node)
        computer, raft_id = self._computers[node], self._raft_id(node)
        computer.kill_daemon()
        computer.disk.is_corrupt = True
        computer.start_daemon()

        def replace() -> None:
            computer.decommission()
            self._remove(node, raft_id)

        patience = rng.between(0.0, MAX_OPERATOR_DELAY) * computer.settings.timing.loss
        self._loop.after(patience, replace)
        return True

    def lose_all_but_one(self) -> NodeName | None:
        """Let only one machine be left, and go on alone (`clusterctl cluster recover`).

        One that has all that was ever applied: else changes would be lost, of which
        the command warns.
        """
        if not self.can_spare:
            return None
        newest = max(self._newest().index, self.applied())
        heirs = [
            name
            for name, each in self._computers.items()
            if each.machine is not None
            and each.machine.state.index == newest
            and not each.settings.is_witness
        ]
        if not heirs:  # No host has the newest, or knows that it has.
            return None
        last = heirs[0]
        lost = [each for each in self._computers if each != last]
        for each in lost:
            self._busy.add(each)
            self._computers[each].decommission()
        self._recover(last, lost)
        return last

    def _recover(self, last: NodeName, lost: list[NodeName]) -> None:
        """Ask until it is done: at first it still waits for the others."""
        machine = self._computers[last].machine
        if machine is not None and len(machine.state.members) == 1:
            for each in lost:
                self._removed(each)
            return
        self._computers[last].feed(RecoveryRequested(correlation_id=0, author="rack"))
        pause = self._computers[last].settings.timing.heartbeat
        self._loop.after(pause, lambda: self._recover(last, lost))

    def restore_backup(self, node: NodeName, backup: Restored) -> bool:
        """Restore a machine from a backup; then do as it says: let it join anew.

        Only if all others know better: nobody could notice it else. And not to a day
        when there were no others: whom it does not know it cannot ask, and until they
        are heard it goes on.
        """
        computer = self._computers[node]
        then = saved_position(computer.settings.raft_id, backup)
        snapshot = backup.snapshot
        was_alone = snapshot is not None and len(snapshot.conf_state.voters) == 1
        if (
            not self.can_spare
            or was_alone
            or not self._is_rollback_detectable(node, then)
        ):
            return False
        self._busy.add(node)
        computer.power_off()
        computer.disk.restore_backup(backup)
        computer.boot()
        self._replace(node, then)
        return True

    def _is_rollback_detectable(self, node: NodeName, then: Saved) -> bool:
        """Tell whether all others run, and remember more of `node` than its disk."""
        others = [each for name, each in self._computers.items() if name != node]
        machines = [each.machine for each in others]
        memories = [each.saved_position_of(node) if each else None for each in machines]
        return all(each and then.is_older_than(each) for each in memories)

    def _replace(self, node: NodeName, then: Saved) -> None:
        """Take the machine away as soon as it refuses to go on.

        Or before the others have begun anew: then nobody can notice any more. It may
        take a while until it hears them; but never may it take part.
        """
        machine = self._computers[node].machine
        if machine is None or not self._is_rollback_detectable(node, then):
            self._computers[node].decommission()
            self._remove(node, self._raft_id(node))
        elif machine.is_log_verified:
            text = f"{node} goes on with the disk of an earlier day"
            raise InvariantError("committed-stays", text)
        else:
            self._loop.after(ROLLBACK_POLL_INTERVAL, lambda: self._replace(node, then))

    def leave(self, node: NodeName) -> bool:
        """Let a machine leave as `clusterctl cluster leave` does, and come again."""
        if not self.can_spare:
            return False
        self._busy.add(node)
        self._stand_by(node, self._raft_id(node))
        return True

    def _stand_by(self, node: NodeName, raft_id: int) -> None:
        """Have everything on a node stopped, then let it go."""
        hold = Hold(
            kind=HoldKind.STANDBY,
            node=node,
            author="leaving",
            since_wall=WALL_EPOCH + self._loop.now,
        )
        self._workload.submit_until_done(
            SetHold(hold=hold),
            lambda *_: self._drain(node, raft_id),
            lambda *_: self._remove(node, raft_id),  # Somebody has removed it.
        )

    def removed(self, node: NodeName) -> None:
        """Hear that an operator has removed a member: its machine must join anew."""
        computer = self._computers[node]

        def follow() -> None:
            # `mend` may have been quicker.
            if self._computers[node] is computer and node not in self._busy:
                self._removed(node)

        if node not in self._busy:
            # Its vote may be needed for that very decision.
            self._loop.after(computer.settings.timing.removal_grace, follow)

    def rejoin_missing(self, nodes: Iterable[NodeName]) -> None:
        """Let everybody in again who is no member, though nobody was told."""
        state = self._newest()
        for node in nodes:
            computer = self._computers.get(node)
            if computer is None or not state.members or self.is_busy:
                continue
            if not self._is_member(node, computer.settings.raft_id):
                self._busy.add(node)
                self._removed(node)

    def join(self, node: NodeName) -> None:
        """Let a new machine of that name in, as the enrolment does."""
        self._busy.add(node)
        self._generation += 1
        secret = f"{node}-{self._generation}"

        def allowed(*_: object) -> None:
            self._workload.submit_until_done(
                join_command(self._witness, node, secret), joined, taken
            )

        def joined(member: NodeName, _: Command, reply: Reply) -> None:
            assert isinstance(reply, Accepted)
            machine = self._computers[member].machine
            state = machine.state if machine is not None else self._newest()
            self._busy.discard(node)
            self._install(node, reply.detail, state)

        def taken(*_: object) -> None:
            # An earlier request was heard late, and let in who is gone.
            self._remove(node, self._newest_id(node))

        self._workload.submit_until_done(token(secret), allowed)

    def _drain(self, node: NodeName, raft_id: int) -> None:
        """Wait until nothing runs there, then go."""
        machine = self._computers[node].machine
        own = machine.state if machine is not None else None
        histories = own.status.history.values() if own is not None else ()
        here = [each for each in histories if each.node == node]
        is_busy = own is None or any(may_be_active(each) for each in here)
        if is_busy and self._is_member(node, raft_id):
            # Somebody may have let it run things again.
            is_held = own is None or in_standby(node, own)
            again = self._drain if is_held else self._stand_by
            self._loop.after(POLL_INTERVAL, lambda: again(node, raft_id))
            return
        self._computers[node].feed(ReleaseRequested())
        self._remove(node, raft_id)

    def _remove(self, node: NodeName, raft_id: int) -> None:
        """Ask one node at a time to remove a member, until that is done."""
        if not self._is_member(node, raft_id):
            farewell = self._computers[node].settings.timing.removal_grace
            self._loop.after(farewell, lambda: self._removed(node))
            return
        answers: list[Reply] = []

        def heard(_: NodeName, __: Command, reply: Reply) -> None:
            answers.append(reply)

        others = [each for each in self._computers if each != node]
        command = self._next_step(node)
        self._workload.submit(self._workload.pick_node(others), command, heard)
        asked_at = self._loop.now

        def look() -> None:
            is_refused = bool(answers) and isinstance(answers[0], Refused)
            is_back = self._computers[node].is_on and self._is_member(node, raft_id)
            if is_refused and is_back:
                self._stand_by(node, raft_id)  # Somebody let it run things again.
            elif answers or self._loop.now - asked_at > RESPONSE_TIMEOUT:
                self._remove(node, raft_id)
            else:
                self._loop.after(POLL_INTERVAL, look)

        self._loop.after(POLL_INTERVAL, look)

    def _next_step(self, node: NodeName) -> Command:
        """Vouch first for a machine that is gone: it may hold what no lease ends."""
        member = self._newest().member(node)
        is_lost = member is not None and member.state is MemberState.LOST
        if member is None or not is_lost or self._computers[node].is_on:
            return RemoveMember(node=node, author="rack")
        return Release(
            node=node, session=member.session, proof=Proof.CONFIRMED, author="rack"
        )

    def _removed(self, node: NodeName) -> None:
        self._trace.add(self._loop.now, node, "is no member any more")
        self._computers[node].decommission()
        self.join(node)

    @property
    def can_spare(self) -> bool:
        """Tell whether all are voters and up: an operator must not lose a majority."""
        computers = self._computers.values()
        members = {each.raft_id for each in self._newest().members}
        machines = [each.machine for each in computers if each.machine is not None]
        return (
            not self.are_all_needed
            and not self.is_busy
            and len(self._computers) >= 3
            and len(machines) == len(computers)
            and members == {each.settings.raft_id for each in computers}
            and all(e.has_single_voter_set and e.voters == members for e in machines)
        )

    def _raft_id(self, node: NodeName) -> int:
        return self._computers[node].settings.raft_id

    def _newest_id(self, node: NodeName) -> int:
        member = self._newest().member(node)
        return member.raft_id if member is not None else 0

    def _is_member(self, node: NodeName, raft_id: int) -> bool:
        newest = self._newest()
        member = newest.member(node)
        if not newest.members:
            return True  # Nobody is up to be asked.
        return member is not None and member.raft_id == raft_id

    def _newest(self) -> Replicated:
        machines = [each.machine for each in self._computers.values()]
        states = [each.state for each in machines if each is not None]
        return max(states, key=lambda state: state.index, default=Replicated())
