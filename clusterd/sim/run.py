"""One seed: a cluster from its founding to its rest, and the verdict."""

import functools
import gc
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from clusterd.model.names import NodeName
from clusterd.node.inputs import Input
from clusterd.node.machine import NodeMachine
from clusterd.node.settings import NodeSettings
from clusterd.sim.agents import Agents
from clusterd.sim.ballots import Ballots
from clusterd.sim.calm import disturb
from clusterd.sim.checkers import LawBroken
from clusterd.sim.codec import SharedCodec
from clusterd.sim.computers import Computer
from clusterd.sim.court import Court
from clusterd.sim.dice import SeededDice
from clusterd.sim.disk import DiskHabits
from clusterd.sim.founding import (
    first_state,
    founder_settings,
    joiner_settings,
)
from clusterd.sim.guard import REAL_GUARD, GuardBuild
from clusterd.sim.losses import NeedlessLoss
from clusterd.sim.nemesis import Nemesis, Targets
from clusterd.sim.network import Network
from clusterd.sim.power import Power
from clusterd.sim.reality import Reality
from clusterd.sim.rest import check_end, unrest
from clusterd.sim.scenario import STOP_TIMEOUTS, Focus, Scenario, Theme
from clusterd.sim.story import Story
from clusterd.sim.swaps import Swaps
from clusterd.sim.universe import Build, Universe
from clusterd.sim.workload import Workload
from clusterd.sim.world import World
from clusterd.state.replicated import Replicated

LOOK_EVERY = 1.0
"""Seconds between two looks whether the cluster has come to rest."""
AGENTS_DONE = max(STOP_TIMEOUTS) + 1.0
"""Seconds, more than any limit of an operation."""
TIDY_EVERY = 15.0
"""Seconds after which the operator tidies up once more while it has not, and has been
answered: where all is slow, questions upon questions would be all there is to do."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Broken:
    """A law that was broken, and how."""

    law: str
    text: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Verdict:
    """What came of a seed. `broken` None: nothing wrong. Times in seconds."""

    seed: int
    broken: Broken | None
    fingerprint: str
    lines: tuple[str, ...]
    simulated: float
    settled_in: float
    """From the end of all faults to rest."""
    faults: int
    wishes: int
    asked: int
    acknowledged: int
    entries: int
    happenings: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Product:
    """What is put on trial: the product, or one with a deliberate bug."""

    build: Build = NodeMachine
    disk: DiskHabits | None = None
    guard: GuardBuild = REAL_GUARD
    nodes: int = 0
    """In how large a cluster its bug can show; 0: in any."""
    theme: Theme | None = None
    """What a seed must be about for its bug to show; None: anything."""
    focus: Focus | None = None
    needs: Callable[[Scenario], bool] | None = None
    """Whether its bug can show in a scenario; other seeds are skipped."""


class Run:
    """Everything of one run; `verdict` plays it."""

    def __init__(self, scenario: Scenario, product: Product) -> None:
        self._scenario = scenario
        self._product = product
        self._story = Story()
        self._world = World()
        self._reality = Reality()
        self._codec = SharedCodec()
        losses = NeedlessLoss(self._world, scenario.timing)
        self._court = Court(
            self._reality, scenario.exclusive, scenario.writers, self._codec, losses
        )
        self._computers: dict[NodeName, Computer] = {}
        self._network = Network(
            self._world,
            SeededDice(scenario.seed, "network"),
            self._deliver,
            scenario.pace,
        )
        self._agents = Agents(SeededDice(scenario.seed, "agents"))
        dice = SeededDice(scenario.seed, "power")
        self._power = Power(self._world, dice, self._computers, self._story)
        self._workload = Workload(
            scenario, self._world, self._computers, self._story, self._court.answered
        )
        self._swaps = Swaps(
            self._world,
            self._computers,
            self._workload,
            self._story,
            self._install,
            scenario.witness,
        )
        self._workload.on_removed = self._swaps.removed
        self._swaps.applied = lambda: self._court.log.last
        self._ballots = Ballots(scenario, self._world, self._workload, self._swaps)
        targets = Targets(
            swaps=self._swaps,
            workload=self._workload,
            world=self._world,
            network=self._network,
            agents=self._agents,
            computers=self._computers,
            story=self._story,
        )
        self._nemesis = Nemesis(scenario, targets)
        self._settled_in = 0.0
        self._machines_made = 0

    def verdict(self) -> Verdict:
        """Play the run to its end and judge it."""
        broken = None
        try:
            self._play()
        except LawBroken as fault:
            broken = Broken(law=fault.law, text=fault.text)
        except Exception as fault:  # noqa: BLE001  # A bug of the product.
            where = traceback.extract_tb(fault.__traceback__)[-1]
            text = f"{fault!r} in {where.name}, line {where.lineno} of {where.filename}"
            broken = Broken(law="no-exception", text=text)
        if broken is not None:
            self._tell(f"!!! {broken.law}: {broken.text}")
        return Verdict(
            seed=self._scenario.seed,
            broken=broken,
            fingerprint=self._story.fingerprint,
            lines=tuple(self._story.lines()),
            simulated=self._world.now,
            settled_in=self._settled_in,
            faults=self._nemesis.count,
            wishes=self._workload.wishes,
            asked=self._workload.count,
            acknowledged=self._court.acknowledged.count,
            entries=self._court.log.last,
            happenings=self._world.count,
        )

    def _play(self) -> None:
        self._tell(f"seed {self._scenario.seed}: {_words(self._scenario)}")
        self._found()
        self._workload.begin()
        self._nemesis.begin()
        self._ballots.begin()
        self._world.run(self._scenario.activity)
        self._nemesis.end()
        self._ballots.end()
        self._workload.end()
        self._swaps.mend(self._scenario.nodes)
        self._tell("all is healed; the cluster shall come to rest")
        self._rest()
        self._workload.hush()
        # A monitor that began to hang before all was healed is still to fail, and a
        # node may still have to say that its lease has ended.
        self._world.run(self._world.now + AGENTS_DONE + self._scenario.timing.loss)
        self._rest()
        states = [each.state for each in self._machines().values()]
        if not any(state.status.holds for state in states):
            # What ends by itself would move something, and rightly.
            disturb(
                self._scenario,
                self._world,
                self._computers,
                self._reality,
                self._court,
            )
            self._rest()
        machines = self._machines()
        check_end(machines, self._court.log, self._court.acknowledged, self._codec)
        self._workload.register.check()

    def _found(self) -> None:
        scenario = self._scenario
        state = first_state(scenario)
        data = self._codec.state_to_bytes(state)
        voters = tuple(member.raft_id for member in state.members)
        for member in state.members:
            computer = self._new(founder_settings(scenario, member))
            computer.disk.begin(data, voters)
        for computer in list(self._computers.values()):
            computer.boot()
        for place, node in enumerate(scenario.nodes[scenario.founders :]):
            begin = functools.partial(self._swaps.join, node)
            self._world.after(2.0 + 3.0 * place, begin)

    def _install(self, node: NodeName, raft_id: int, state: Replicated) -> None:
        """Set up a machine that was just let in."""
        settings = joiner_settings(self._scenario, node, raft_id, state.members)
        self._new(settings).boot()
        self._network.repeat_last_words(node)

    def _new(self, settings: NodeSettings) -> Computer:
        scenario = self._scenario
        universe = Universe(
            seed=scenario.seed,
            pace=scenario.pace,
            world=self._world,
            network=self._network,
            reality=self._reality,
            agents=self._agents,
            power=self._power,
            story=self._story,
            codec=self._codec,
            build=self._product.build,
            guard=self._product.guard,
            kinds=scenario.kinds,
            watchdog=scenario.watchdog,
            judge=self._court,
            on_answer=self._workload.answered,
        )
        self._machines_made += 1
        computer = Computer(
            universe,
            settings,
            has_filter=scenario.has_filter,
            serial=self._machines_made,
        )
        if self._product.disk is not None:
            computer.disk.habits = self._product.disk
        self._computers[settings.name] = computer
        return computer

    def _rest(self) -> None:
        """Wait until the cluster is at rest. Raises LawBroken after its patience."""
        began = self._world.now
        next_tidy = began + TIDY_EVERY
        while True:
            self._world.run(self._world.now + LOOK_EVERY)
            computers = self._computers.items()
            walls = {n: each.clock.wall(self._world.now) for n, each in computers}
            found = (
                self._swaps.unrest()
                or self._workload.unrest()
                or unrest(self._scenario, self._machines(), self._reality, walls)
            )
            took = self._world.now - began
            self._settled_in = max(self._settled_in, took)
            if not found:
                self._tell(f"at rest after {took:.0f} s")
                return
            if took >= self._scenario.patience:
                raise LawBroken("comes-to-rest", "; ".join(found))
            if self._world.now >= next_tidy and not self._workload.unrest():
                next_tidy = self._world.now + TIDY_EVERY
                self._workload.end()
                self._swaps.mend(self._scenario.nodes)

    def _machines(self) -> dict[NodeName, NodeMachine]:
        pairs = ((name, each.machine) for name, each in self._computers.items())
        return {name: machine for name, machine in pairs if machine is not None}

    def _deliver(self, to: NodeName, what: Input) -> None:
        computer = self._computers.get(to)
        if computer is not None:
            computer.feed(what)

    def _tell(self, text: str) -> None:
        self._story.tell(self._world.now, "", text)


def _words(scenario: Scenario) -> str:
    return (
        f"{scenario.theme.value}, {len(scenario.nodes)} nodes"
        f"{', one a witness' if scenario.witness else ''}"
        f" ({scenario.founders} founders), timing {scenario.timing.name},"
        f" {'with' if scenario.has_filter else 'no'} filter, {len(scenario.apps)} apps,"
        f" snapshot every {scenario.snapshot_every}, without quorum"
        f" {scenario.policy.value}, watchdog {scenario.watchdog} s,"
        f" format {scenario.format}"
        + "".join([f", {n} is a {scenario.kinds[n].value}" for n in scenario.apps])
    )


def try_seed(scenario: Scenario, product: Product | None = None) -> Verdict:
    """Play one scenario and return the verdict."""
    with _collecting_later():
        return Run(scenario, product or Product()).verdict()


@contextmanager
def _collecting_later() -> Iterator[None]:
    """Look for cycles after a run, not during it: that was a third of its time."""
    was_on = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_on:
            gc.enable()
        gc.collect()
