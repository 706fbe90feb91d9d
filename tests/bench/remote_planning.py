"""Measure the CPU time of scheduling with up to 1,000 remote members.

The real coordinator, log and planner run in one process, with fake agents.
"""

import pickle
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from statistics import median

from clusterd.analysis.explanation import explain_resource
from clusterd.analysis.scenario import LiveScenario
from clusterd.coordinator.effects import Effect, Plan
from clusterd.coordinator.machine import CoordinatorMachine
from clusterd.coordinator.membership import Context
from clusterd.model.names import NodeName
from clusterd.model.transition import Transition
from clusterd.policy.plan import plan
from clusterd.policy.remotes.sampling import sampled
from clusterd.state.command import Command
from tests.unit.coordinator.site import Site
from tests.unit.state.log import N2

SIZES = (0, 250, 1000)
CONTROL_CLONES = 15
ROUNDS = 3

_times: dict[str, list[float]] = defaultdict(list)


@contextmanager
def _timed(what: str) -> Iterator[None]:
    began = time.process_time()
    yield
    _times[what].append(1000 * (time.process_time() - began))


class _TimedCoordinator(CoordinatorMachine):
    def applied(self, command: Command, context: Context) -> list[Effect]:
        with _timed("coordinator"):
            return super().applied(command, context)

    def planned(
        self, correlation_id: int, transition: Transition, context: Context
    ) -> list[Effect]:
        with _timed("coordinator"):
            return super().planned(correlation_id, transition, context)


class _TimedSite(Site):
    coordinator: type[CoordinatorMachine] = _TimedCoordinator


def _planner(request: Plan) -> Transition:
    """Plan, and time what the daemon's loop would do for it."""
    scope = request.state.scope
    with _timed("batch" if scope and scope.is_batch else "main"):
        transition = plan(request.state)
    response = pickle.dumps(transition)
    with _timed("pickle"):
        pickle.dumps(request.state)
        pickle.loads(response)  # noqa: S301  # Just written.
    return transition


def _text() -> str:
    agent = "{agent: 'ocf:test:Dummy', operations: {monitor: {interval: 10s}}}"
    control = [f"api{number}" for number in range(CONTROL_CLONES)]
    names = [*control, "ovs", "nova"]
    return f"""
nodes: {{n1: {{}}, n2: {{}}, n3: {{}}}}
resources: {{{", ".join(f"{name}: {agent}" for name in names)}}}
clones: {{{", ".join(f"{name}s: {{resource: {name}}}" for name in names)}}}
tags: {{compute: [ovss, novas]}}
load-balancers:
  web:
    address: 203.0.113.10
    listeners: {{http: {{port: 80, members: [{{resource: api0s, port: 8080}}]}}}}
constraints:
  location:
    - {{resource: web, prefers: n2}}
    - {{resource: compute, when: {{attribute: "#kind", value: remote}}, score: 0}}
  colocation: [{{resource: novas, with: ovss}}]
  order:
    - {{first: ovss, then: novas}}
    - {{first: api0s, then: novas, kind: optional}}
"""


def _report(title: str) -> None:
    _print(f"  {title}")
    for what, times in sorted(_times.items()):
        _print(
            f"    {what:12} {len(times):6} calls  median {median(times):7.2f} ms"
            f"  max {max(times):7.1f} ms  total {sum(times) / 1000:6.2f} s"
        )
    _times.clear()


def _failover(site: Site, meanwhile: Callable[[], None]) -> None:
    """Time the first plan after the loss of the node that has the virtual IP."""
    found: list[float] = []
    for _ in range(ROUNDS):
        site.admit(N2)
        site.settle()
        meanwhile()
        _times.clear()
        site.lose(N2)
        while "main" not in _times:
            site.step()
        found.append(sum(map(sum, _times.values())))
        site.release()
        site.settle()
    _times.clear()
    _times["first plan"] = found


def _measure(count: int) -> None:
    _print(f"{count} remote members")
    site = _TimedSite(_text(), count)
    site.planner = _planner
    site.settle()
    _times.clear()
    site.admit(*site.remotes)
    site.settle()
    assert len(site.places("nova")) == 3 + count
    _report("all come online")
    site.take_over()
    site.settle()
    _report("a new coordinator")
    view = site.log.state.view(has_quorum=True, now_wall=site.context.wall)
    with _timed("sampling"):
        sample = sampled(view)
    with _timed("preview"):
        plan(sample)
    with _timed("explain"):
        scenario = LiveScenario(title="", state=view).with_sample()
        explain_resource(scenario, "novas", None, with_what_if=True)
    _report("queries")
    site.lose(N2)
    site.release()
    _failover(site, lambda: None)
    _report("a voter is lost: coordinator, planner and pickling")
    groups = (
        site.remotes[at : at + count // 10] for at in range(0, count, count // 10 or 1)
    )

    def vanish() -> None:
        nodes: list[NodeName] = next(groups, [])
        site.lose(*nodes)

    _failover(site, vanish)
    _report("a voter is lost just after a tenth of the remote members")


def _print(text: str) -> None:
    sys.stdout.write(text + "\n")
    sys.stdout.flush()


def main() -> None:
    """Print the times for each cluster size."""
    for count in SIZES:
        _measure(count)
