"""The faults of the benchmark. Each function returns when its fault has ended."""

import contextlib
import time
from collections.abc import Callable
from dataclasses import dataclass

from scripts.lab.switch import paths_among, paths_of
from tests.bench.network.services import ADDRESS, PROCESS

LOSS_PERCENT = 5.0
DELAY, JITTER = 0.15, 0.03
"""Seconds in each direction."""
MTU, CHANGE_BYTES = 1400, 2000
LEAD_TIME = 5.0
"""Seconds for TCP to adapt to a delay or an MTU before a gap is added."""
SHORT_GAPS = (0.5, 1.0, 1.5, 2.0, 2.5)


def _gap(trial, seconds):
    trial.switch.start_gap(trial.hosts, seconds)
    time.sleep(seconds)


def _holder_gap(trial, seconds):
    trial.switch.start_gap([trial.holder], seconds)
    time.sleep(seconds)


def _distant_holder_gap(trial, seconds):
    with _until_end(trial.switch.delay(paths_of(trial.holder, trial.hosts), DELAY)):
        time.sleep(LEAD_TIME)
        _holder_gap(trial, seconds)
        time.sleep(LEAD_TIME)


def _loss(trial, seconds):
    with _until_end(trial.switch.drop_randomly(paths_among(trial.hosts), LOSS_PERCENT)):
        time.sleep(seconds)


def _distant_voter(trial, seconds):
    paths = paths_of(trial.bystander, trial.hosts)
    with _until_end(trial.switch.delay(paths, DELAY, JITTER)):
        time.sleep(seconds)


def _mtu_one_path(trial, seconds):
    _change_with_small_mtu(trial, paths_among([trial.holder, trial.peer]), seconds)


def _mtu_all_paths(trial, seconds):
    _change_with_small_mtu(trial, paths_among(trial.hosts), seconds)


def _change_with_small_mtu(trial, paths, seconds):
    """Change the configuration too: heartbeats alone fit into any MTU."""
    peer, end = trial.peer, time.monotonic() + seconds
    with _until_end(trial.switch.limit_mtu(paths, MTU)):
        if not trial.product.change(peer, CHANGE_BYTES):
            trial.remarks.append("the configuration change failed")
        time.sleep(max(0.0, end - time.monotonic()))


def _mtu_gap(trial, seconds):
    with _until_end(trial.switch.limit_mtu(paths_among(trial.hosts), MTU)):
        time.sleep(LEAD_TIME)
        _gap(trial, seconds)
        time.sleep(3 * LEAD_TIME)


def _power_cut(trial, _):
    trial.power_off(trial.holder)


@contextlib.contextmanager
def _until_end(heal):
    try:
        yield
    finally:
        heal()


@dataclass(frozen=True)
class Kind:
    """A kind of fault, with its default number of runs for each default length."""

    function: Callable
    about: str
    runs: dict[float | None, int]
    services: tuple[str, ...] = (PROCESS,)


KINDS = {
    "gap": Kind(
        _gap, "a gap on all links", dict.fromkeys(SHORT_GAPS, 20) | {5.0: 6, 10.0: 6}
    ),
    "holder-gap": Kind(
        _holder_gap, "a gap on the holder's link", dict.fromkeys(SHORT_GAPS, 20)
    ),
    "distant-holder-gap": Kind(
        _distant_holder_gap,
        f"the same, at a round trip of {2000 * DELAY:g} ms to the holder",
        {1.0: 6, 2.5: 6},
    ),
    "loss": Kind(_loss, f"{LOSS_PERCENT:g} % loss between the nodes", {1200.0: 1}),
    "distant-voter": Kind(
        _distant_voter,
        f"{1000 * DELAY:g} ± {1000 * JITTER:g} ms each way to one node",
        {120.0: 2},
    ),
    "mtu-one-path": Kind(
        _mtu_one_path, f"MTU {MTU} on a path of the holder, and a change", {30.0: 2}
    ),
    "mtu-all-paths": Kind(_mtu_all_paths, "the same on all paths", {30.0: 2}),
    "mtu-gap": Kind(_mtu_gap, f"a gap on all links, at MTU {MTU}", {1.5: 2}),
    "power-cut": Kind(
        _power_cut, "the holder loses power", {None: 6}, (ADDRESS, PROCESS)
    ),
}


@dataclass(frozen=True)
class Fault:
    """A kind of fault and its length in seconds; a power cut has none."""

    name: str
    seconds: float | None

    def __str__(self):
        return self.name if self.seconds is None else f"{self.name}:{self.seconds:g}"

    @property
    def kind(self):
        return KINDS[self.name]

    @property
    def default_runs(self):
        return self.kind.runs.get(self.seconds, min(self.kind.runs.values()))

    def inject(self, trial):
        self.kind.function(trial, self.seconds)


def parse_faults(text):
    """Return the fault `KIND:SECONDS`, or all lengths of `KIND`. Raises ValueError."""
    name, has_length, length = text.partition(":")
    if name not in KINDS:
        raise ValueError(f"unknown fault `{name}`; choose from {', '.join(KINDS)}")
    if not has_length:
        return [Fault(name, each) for each in KINDS[name].runs]
    if None in KINDS[name].runs:
        raise ValueError(f"`{name}` has no length")
    with contextlib.suppress(ValueError):
        if 0.001 <= (seconds := float(length)) < float("inf"):
            return [Fault(name, seconds)]
    raise ValueError(f"the length in `{text}` must be a positive number of seconds")
