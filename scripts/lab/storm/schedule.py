"""Draw the command and the faults of a round from the seed and the round's number."""

import random
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from scripts.lab.storm.commands import COMMANDS
from scripts.lab.storm.faults import FAULTS, PAIR_FAULTS, Reach
from scripts.lab.storm.workload import NODES, VOTERS

ROLES = ("coordinator", "office", "web", "dbs")
"""The coordinator, and the nodes of the group, the load balancer and the promoted
instance. The roles `voter` and `any` stand for a random node."""
Placement = Mapping[str, str]
"""The node of each of `ROLES`."""


@dataclass(frozen=True, slots=True)
class Scenario:
    """The role of a scenario's node, and the faults of which one isolates that node."""

    subject: str
    losses: tuple[str, ...] = ()


_ISOLATIONS = ("black-hole", "cable-pulled")
ADMINISTRATOR = "administrator"
DATABASE_ACTS = ("replica-restored", "secret-changed", "connections-full")
SCENARIOS = {
    "stop-overruns-isolated": Scenario("voter", _ISOLATIONS),
    "replica-lags-alone": Scenario("pg", ("power-cut", *_ISOLATIONS)),
    "data-disk-full": Scenario("pg"),
    "stop-overruns": Scenario("voter"),
    "replica-lags": Scenario("pg", ("power-cut", *_ISOLATIONS)),
    ADMINISTRATOR: Scenario("voter"),
    **dict.fromkeys(DATABASE_ACTS, Scenario("pg", ("power-cut",))),
}
"""The faults of `scenarios.py`. They take turns, because chance would skip some."""
FIRST_SCENARIO_ROUND, SCENARIO_PERIOD = 5, 3


def default_faults(has_postgres: bool) -> tuple[str, ...]:  # noqa: FBT001
    """Return the faults and scenarios that a storm can use."""
    possible = (k for k, v in SCENARIOS.items() if has_postgres or v.subject != "pg")
    return (*(each for each in FAULTS if each not in PAIR_FAULTS), *possible)


@dataclass(frozen=True, slots=True, kw_only=True)
class Injection:
    """One fault on one node.

    `delay` counts from the moment when the command connects to its daemon; if it is
    negative, the fault comes before the command. Without a `duration`, the fault
    lasts until the cluster has recovered from it.
    """

    fault: str
    node: str
    peer: str
    delay: float
    duration: float | None

    def __str__(self) -> str:
        """Describe it for a report."""
        fault = FAULTS[self.fault]
        peer = f" ({self.peer})" if fault.reach is Reach.LINK else ""
        time = "before" if self.delay < 0 else f"at {self.delay:.2f} s"
        length = ", lasting" if self.duration is None else f" for {self.duration:.1f} s"
        return (
            f"{self.node} {self.fault}{peer} {time}{'' if fault.is_instant else length}"
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """A round: `command` concerns `node` and `other`, and is typed on `client`.

    `position`, from 0 to 1, selects the step that the faults hit. In a scenario,
    `command` is its name, and `position` selects a variant.
    """

    command: str
    node: str
    other: str
    client: str
    position: float
    injections: tuple[Injection, ...] = ()

    def __str__(self) -> str:
        """Describe it for a report."""
        where = f" on {self.node}" if self.command in SCENARIOS else ""
        return "; ".join([f"{self.command}{where}", *map(str, self.injections)])


def draw(
    seed: int,
    number: int,
    placement: Placement,
    commands: Sequence[str],
    faults: Sequence[str],
    *,
    nodes: Sequence[str] = NODES,
) -> Plan:
    """Return a round. The placement decides only which nodes have the drawn roles."""
    rng = random.Random(f"{seed}/{number}")  # noqa: S311
    voters = [each for each in nodes if each in VOTERS]

    def pick(among: Sequence[str]) -> str:
        return among[int(rng.random() * len(among))]

    def node_of(role: str) -> str:
        return placement.get(role, pick(nodes if role == "any" else voters))

    scenario = _scenario_of(number, faults)
    command = scenario or rng.choice(commands)
    node = node_of((SCENARIOS[command] if scenario else COMMANDS[command]).subject)
    other = pick([each for each in voters if each != node])
    client, position = pick(voters), rng.random()
    plan = Plan(
        command=command, node=node, other=other, client=client, position=position
    )
    if scenario:
        if not (losses := SCENARIOS[scenario].losses):
            return plan
        loss = Injection(
            fault=rng.choice(losses), node=node, peer=other, delay=0.0, duration=None
        )
        return replace(plan, injections=(loss,))
    faults = [each for each in faults if each in FAULTS]
    names = [rng.choice(faults) for _ in range(rng.choice((1, 1, 1, 2)))]
    # Faults with a fixed role choose their nodes first.
    names.sort(key=lambda name: not FAULTS[name].role)
    # A fault can last only while a majority works.
    may_last = sum(FAULTS[name].reach is not Reach.NONE for name in names) < 2
    may_last &= all(FAULTS[name].reach is not Reach.ALL for name in names)
    injections: list[Injection] = []
    for name in names:
        fault = FAULTS[name]
        targets = (node, node, node, other, node_of("coordinator"), node_of("any"))
        target = node_of(fault.role) if fault.role else rng.choice(targets)
        spare = pick([e for e in voters if e not in (i.node for i in injections)])
        if any(each.node == target for each in injections):
            target = spare
        delay = -1.0 if rng.random() < 0.25 else 2.0 * rng.random() ** 2
        duration = 0.0 if fault.is_instant else rng.uniform(0.3, 5.0)
        lasts = rng.random() < 0.5 and may_last and not fault.is_instant
        injections.append(
            Injection(
                fault=name,
                node=target,
                peer=pick([each for each in voters if each != target]),
                delay=delay,
                duration=None if lasts else duration,
            )
        )
    return replace(plan, injections=tuple(injections))


def _scenario_of(number: int, faults: Sequence[str]) -> str | None:
    """Return the scenario whose turn it is in this round, if it is among `faults`."""
    if SCENARIOS.keys() >= set(faults):
        return faults[(number - 1) % len(faults)]
    if act := database_act(number, faults):
        return act
    turn, offset = divmod(number - FIRST_SCENARIO_ROUND, SCENARIO_PERIOD)
    others = [each for each in SCENARIOS if each not in DATABASE_ACTS]
    name = others[turn % len(others)]
    return name if turn >= 0 and not offset and name in faults else None


def database_act(number: int, faults: Sequence[str]) -> str | None:
    """Return the act of this round. They have every third, between the scenarios."""
    acts = [each for each in DATABASE_ACTS if each in faults]
    if acts and set(acts) == set(faults):
        return acts[(number - 1) % len(acts)]
    turn, offset = divmod(number - 1, SCENARIO_PERIOD)
    return acts[turn % len(acts)] if acts and not offset else None


def siege(seconds: float) -> Plan:
    """Return a round that starves all nodes of CPU time."""
    injections = tuple(
        Injection(fault="cpu-starved", node=e, peer=e, delay=-1.0, duration=seconds)
        for e in NODES
    )
    first, second, _ = VOTERS
    return Plan(
        command="attribute",
        node=first,
        other=second,
        client=first,
        position=0.0,
        injections=injections,
    )


def silenced_nodes(injections: Sequence[Injection]) -> set[str]:
    """Return the nodes that the cluster may declare lost."""
    if any(FAULTS[each.fault].reach is Reach.ALL for each in injections):
        return set(NODES)
    return {
        *(e.node for e in injections if FAULTS[e.fault].reach is not Reach.NONE),
        *(e.peer for e in injections if FAULTS[e.fault].reach is Reach.LINK),
    }
