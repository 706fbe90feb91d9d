"""Generate the fault schedule of a storm round from a seed."""

import random
from collections.abc import Sequence
from dataclasses import dataclass

from scripts.lab.storm.faults import Fault

AT_ONCE = 3
SPREAD = 2.0
"""Seconds within which all faults of a round begin."""
DURATION = (0.5, 8.0)


@dataclass(frozen=True, slots=True, kw_only=True)
class Injection:
    """One fault on one node, with its start and end in seconds into the round."""

    fault: Fault
    node: str
    begin: float
    end: float


def draw(
    rng: random.Random, faults: Sequence[Fault], nodes: Sequence[str]
) -> tuple[Injection, ...]:
    """Return one to three faults on different nodes, the first at time 0."""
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
    """Return a schedule with the same fault on every node for `seconds`."""
    return tuple(Injection(fault=fault, node=e, begin=0.0, end=seconds) for e in nodes)
