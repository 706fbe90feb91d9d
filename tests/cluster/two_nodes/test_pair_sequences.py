"""Every short sequence of shutdowns, power cuts, boots and partitions in a pair.

Each must keep one holder, fail over if `status` has promised that, leave a single node
a command that leads to service, and end in a whole pair once everything is repaired.
Every change of a node's mode must be one that the model in `tests/model` has.
"""

import pytest

from tests.cluster.pair_site import NODES, PairSite
from tests.cluster.pairs import KINDS, other, problems
from tests.model.table import TRANSITIONS

pytestmark = pytest.mark.variation_except_first

LENGTHS = range(1, 5)
SITES = (*KINDS, "witness")
MODELLED = {tuple(each.split()) for each in TRANSITIONS.read_text().splitlines()}


class ObservedSite(PairSite):
    """Checks each node's mode after every input."""

    def __init__(self, kind):
        super().__init__(kind)
        self._modes = {each: self.mode(each) for each in NODES}

    def check(self):
        super().check()
        running = self.running()
        for node, old in self._modes.items():
            self._modes[node] = new = self.mode(node) if node in running else "off"
            assert old == new or (old, new) in MODELLED, f"{node}: {old} -> {new}"

    def boot(self, node):
        self.check()
        super().boot(node)


def sequences(length, up=frozenset(NODES), *, is_partitioned=False):
    """Yield the valid sequences of that length; an event is a method and its node."""
    if not length:
        yield ()
        return
    events = [(("repair" if is_partitioned else "partition",), up, not is_partitioned)]
    for node in NODES:
        names = ("shutdown", "cut") if node in up else ("boot",)
        events += [((name, node), up ^ {node}, is_partitioned) for name in names]
    if len(up) == 1:
        events.append((("command",), up, is_partitioned))
    for event, after, is_split in events:
        for rest in sequences(length - 1, after, is_partitioned=is_split):
            yield (event, *rest)


def is_possible(site, name, node=None):
    """Tell whether an event still applies; a fence device may have cut a node."""
    if node is None:
        return name != "command" or len(site.running()) == 1
    return (node in site.running()) != (name == "boot")


def play(site, sequence, *, settles):
    world = site.world
    site.may_run_twice = site.kind == "available" and ("partition",) in sequence
    for name, *nodes in sequence:
        if not is_possible(site, name, *nodes):
            continue
        was_whole = settles and not site.is_partitioned and site.is_whole()
        is_promised = was_whole and (
            name == "shutdown"
            or (name == "cut" and "no-failover" not in problems(world, other(*nodes)))
        )
        getattr(site, name)(*nodes)
        if settles:
            site.wait(site.is_whole if name in ("boot", "repair") else lambda: False)
        assert world.holders() or not is_promised
    if len(site.running()) == 1 and not site.wait(world.holders):
        site.command()
        assert site.wait(world.holders)
    site.repair()
    for node in NODES:
        if node not in site.running():
            site.boot(node)
    site.wait(seconds=1.0)
    assert site.wait(site.is_whole, 60.0)
    if not any(name in ("cut", "partition") for name, *_ in sequence) and settles:
        assert world.state(NODES[0]).fencings == ()


SINGLE_FAULTS = [f"1-{e}-{pace}" for e in SITES for pace in ("at once", "settled")]


@pytest.mark.long_except(*SINGLE_FAULTS, "2-bare-settled", "2-tiebreaker-at once")
@pytest.mark.variation_except(*SINGLE_FAULTS)
@pytest.mark.parametrize("settles", [False, True], ids=["at once", "settled"])
@pytest.mark.parametrize("kind", SITES)
@pytest.mark.parametrize("length", LENGTHS)
def test_every_sequence(length, kind, settles):
    site = PairSite if kind == "witness" else ObservedSite
    for sequence in sequences(length):
        try:
            play(site(kind), sequence, settles=settles)
        except AssertionError as error:
            error.add_note(f"sequence: {sequence}")
            raise
