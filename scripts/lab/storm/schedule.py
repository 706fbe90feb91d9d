"""What strikes in a round, drawn from a seed."""

import random
from collections.abc import Sequence
from dataclasses import dataclass

from scripts.lab.storm.faults import Fault

AT_ONCE = 3
SPREAD = 2.0
"""Seconds within which the blows of a round strike."""
DURATION = (0.5, 8.0)


@dataclass(frozen=True, slots=True, kw_only=True)
class Injection:
    """A blow to a node, from one instant to another: seconds since the round began."""

    fault: Fault
    node: str
    begin: float
    end: float


def draw(
    rng: random.Random, faults: Sequence[Fault], nodes: Sequence[str]
) -> tuple[Injection, ...]:
    """Return one to three strikes on different nodes, the first one at 0."""
    count = rng.choice((1, 1, 2, 2, AT_ONCE))
    struck = rng.sample(list(nodes), min(count, len(nodes)))
    injections = []
    for target, node in enumerate(struck):
        begin = rng.uniform(0.0, SPREAD) if target else 0.0
        injections.append(
            Injection(
                fault=rng.choice(faults),
                node=node,
                begin=begin,
                end=begin + rng.uniform(*DURATION),
            )
        )
    return tuple(injections)


def on_all_nodes(
    fault: Fault, nodes: Sequence[str], seconds: float
) -> tuple[Injection, ...]:
    """Return the same blow to every node, for so long."""
    return tuple(Injection(fault=fault, node=e, begin=0.0, end=seconds) for e in nodes)
