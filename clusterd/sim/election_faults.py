"""Attacks on elections: leaders that fall as they rise, a voter that starts anew.

What a log must survive takes several of them in a row (raft paper, figure 8).
"""

from collections.abc import Mapping

from clusterd.model.names import NodeName
from clusterd.node.inputs import LeadershipRequested
from clusterd.sim.computer import Computer
from clusterd.sim.event_loop import EventLoop
from clusterd.sim.fault import Fault, Heal
from clusterd.sim.network import Network, between
from clusterd.sim.rng import SeededRandom

POLL_INTERVAL = 0.01
"""Loss times between two looks who leads."""
MAX_LEADER_TRIPS = 6.0
"""Trips of a message that a leader has at most: some of its entries reach nobody, some
one or two; some it commits, and nobody hears of that."""
TRANSFER_TIMEOUT = 0.3
"""Seconds a stopping coordinator waits at most for another one (`daemon.departure`)."""
MAX_RESTART_TIME = 1.0
"""Seconds until a daemon is back at the latest."""
DURATION = 8.0
"""Loss times it goes on: about as many leaders."""


class LeaderFaults:
    """Each leader falls soon after it was elected; the one before comes back then.

    It is killed, or cut off, or all its words are held up until others lead.
    """

    def __init__(
        self,
        loop: EventLoop,
        network: Network,
        computers: dict[NodeName, Computer],
        rng: SeededRandom,
        loss: float,
    ) -> None:
        """Begin nothing yet; `loss` in seconds."""
        self._loop = loop
        self._network = network
        self._computers = computers
        self._rng = rng
        self._loss = loss
        self._trip = rng.between(0.03, 0.08) * loss
        self._victim: NodeName | None = None
        self._heal_victim: Heal = _nothing
        self._is_over = False

    def begin(self) -> Fault:
        """Slow every word down, and see to each leader from now on."""
        self._slow_down(self._trip)
        self._poll_leader()
        length = DURATION * self._loss
        return Fault(text="each new leader falls", heal=self._end, at_least=length)

    def _end(self) -> None:
        """Let everybody live in peace."""
        self._is_over = True
        self._heal_victim()
        self._heal_victim = _nothing
        self._slow_down(0.0)

    def _slow_down(self, trip: float) -> None:
        self._network.lag(between(self._computers, self._computers), trip)

    def _poll_leader(self) -> None:
        """Look who leads, and again soon."""
        if self._is_over:
            return
        for name, each in self._computers.items():
            machine = each.machine
            if machine is None or name == self._victim:
                continue
            if machine.facts(0.0).is_leader:
                self._victim = name
                falls_at_once = self._rng.chance(0.5)
                reign = (
                    0.0 if falls_at_once else self._rng.between(0.0, MAX_LEADER_TRIPS)
                )
                self._loop.after(reign * self._trip, self._fail_leader)
                break
        self._loop.after(POLL_INTERVAL * self._loss, self._poll_leader)

    def _fail_leader(self) -> None:
        if self._is_over or self._victim is None:
            return
        self._heal_victim()  # The one before comes back, with what it had.
        victim = self._computers[self._victim]
        others = [each for each in self._computers if each != victim.name]
        ways_to_fall = (self._cut, self._kill, self._delay)
        self._heal_victim = self._rng.pick(ways_to_fall)(victim, others)

    def _kill(self, victim: Computer, others: list[NodeName]) -> Heal:
        """Kill its daemon, and its last words too."""
        mend = self._cut(victim, others)
        victim.kill_daemon()

        def heal() -> None:
            mend()
            victim.start_daemon()

        return heal

    def _cut(self, victim: Computer, others: list[NodeName]) -> Heal:
        links = between([victim.name], others)
        self._network.cut(links)
        return lambda: self._network.reconnect(links)

    def _delay(self, victim: Computer, others: list[NodeName]) -> Heal:
        links = [(victim.name, each) for each in others]
        self._network.lag(links, self._rng.between(1.0, 3.0) * self._loss)
        return lambda: self._network.lag(links, self._trip)


def restart(
    victim: Computer, computers: Mapping[NodeName, Computer], rng: SeededRandom
) -> Fault:
    """Stop a daemon as its service manager does: first another one shall lead."""
    heirs = [each for each in computers.values() if each is not victim and each.is_on]
    if heirs and not victim.settings.is_witness:
        rng.pick(heirs).feed(LeadershipRequested())

    def stop() -> None:
        victim.kill_daemon()
        victim.loop.after(rng.between(0.0, MAX_RESTART_TIME), victim.start_daemon)

    victim.loop.after(rng.between(0.0, TRANSFER_TIMEOUT), stop)
    return Fault(text=f"daemon of {victim.name} is restarted", heal=victim.start_daemon)


def restart_often(victim: Computer, rng: SeededRandom, longest: float) -> Heal:
    """Kill a daemon and start it at once, again and again, until healed.

    `longest`: seconds between two times.
    """
    is_over = [False]

    def strike() -> None:
        if not is_over[0]:
            if victim.daemon is not None:
                victim.kill_daemon()
                victim.start_daemon()
            victim.loop.after(rng.between(0.0, longest), strike)

    def heal() -> None:
        is_over[0] = True

    strike()
    return heal


def _nothing() -> None:
    """Nobody has fallen yet."""
