"""Export the cluster status and daemon statistics as Prometheus metrics.

A state metric has one 0-or-1 series per possible state, so that no series disappears
during a failure. Outside a cluster, `clusterd_quorum` is 0.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import get_args

from prometheus_client import CollectorRegistry, ProcessCollector
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.exposition import generate_latest
from prometheus_client.registry import Collector

from clusterd import __version__
from clusterd.daemon.engine import Engine
from clusterd.host.clock import boot_time
from clusterd.state.documents import (
    Health,
    NodeStateName,
    ResourceStateName,
    StatusDocument,
)
from clusterd.state.usage import Usage

StatusSource = Callable[[], StatusDocument | None]


class Metrics:
    """The metrics registry. `get_status` returns None outside a cluster."""

    def __init__(
        self, get_status: StatusSource, engine: Callable[[], Engine | None]
    ) -> None:
        self._registry = CollectorRegistry()
        self._scrape = _ClusterCollector(get_status, engine)
        self._registry.register(self._scrape)
        ProcessCollector(registry=self._registry)

    def text(self, usage: Sequence[Usage] = ()) -> bytes:
        """Return all metrics in exposition format 0.0.4, including `usage`."""
        self._scrape.usage = usage
        return generate_latest(self._registry)


class _ClusterCollector(Collector):
    """Computes the metrics at scrape time; nothing is cached."""

    def __init__(
        self, get_status: StatusSource, engine: Callable[[], Engine | None]
    ) -> None:
        self._get_status = get_status
        self._engine = engine
        self.usage: Sequence[Usage] = ()

    def describe(self) -> Iterable[Metric]:
        """Return nothing, so that the registry does not scrape on registration."""
        return ()

    def collect(self) -> Iterable[Metric]:
        """Yield all metric families."""
        yield _labelled(
            "build_info", "Version of clusterd; always 1.", {"version": __version__}, 1
        )
        status = self._get_status()
        has_quorum = status is not None and status["quorum"]["has"]
        yield _gauge("quorum", "1 if this node has quorum.", has_quorum)
        if status is not None:
            yield from cluster_metrics(status)
        engine = self._engine()
        if engine is not None:
            yield from _node_metrics(engine)
            yield from _usage(self.usage)


def cluster_metrics(status: StatusDocument) -> Iterable[Metric]:
    """Yield the cluster-wide metrics, which agree on all nodes with quorum."""
    health = status["health"]
    yield _states(
        "health",
        "Overall cluster health; 1 for the current state.",
        get_args(Health),
        [({}, health)],
    )
    votes = status["quorum"]
    yield _gauge(
        "votes_present", "Number of voters reachable from this node.", votes["votes"]
    )
    yield _gauge("votes_expected", "Total number of voters.", votes["expected"])
    yield _gauge(
        "config_version",
        "Version of the active configuration.",
        status["config"]["version"],
    )
    changed = status["config"]["wall"] or 0.0
    yield _gauge(
        "config_last_change_timestamp_seconds",
        "Unix time of the last configuration change.",
        changed,
    )
    nodes = [({"node": each["name"]}, each["state"]) for each in status["nodes"]]
    yield _states(
        "node_state",
        "State of a node; 1 for the current state.",
        get_args(NodeStateName),
        nodes,
    )
    yield from _resources(status)
    held = _family(
        "hold",
        "1 for each active hold, such as standby, maintenance, ban or pin.",
        ("kind", "node", "resource"),
    )
    for hold in status["holds"]:
        labels = [hold["kind"], hold["node"] or "", hold["resource"] or ""]
        held.add_metric(labels, 1)
    yield held
    problems = _family(
        "problems", "Number of problems shown by clusterctl status.", ("severity",)
    )
    for severity in ("error", "warning"):
        found = sum(each["severity"] == severity for each in status["problems"])
        problems.add_metric([severity], found)
    yield problems


def _resources(status: StatusDocument) -> Iterable[Metric]:
    resources = status["resources"]
    states = [({"resource": each["name"]}, each["state"]) for each in resources]
    words = get_args(ResourceStateName)
    yield _states(
        "resource_state", "State of a resource; 1 for the current state.", words, states
    )
    running = _family("resource_running", "Number of running instances.", ("resource",))
    expected = _family(
        "resource_expected",
        "Number of instances that should be running.",
        ("resource",),
    )
    for each in resources:
        running.add_metric([each["name"]], each["running"])
        expected.add_metric([each["name"]], each["expected"])
    yield running
    yield expected
    fails = _family(
        "resource_failures", "Fail count of a resource on a node.", ("resource", "node")
    )
    for failure in status["failures"]:
        fails.add_metric([failure["resource"], failure["node"]], failure["count"])
    yield fails


def _node_metrics(engine: Engine) -> Iterable[Metric]:
    facts = engine.machine.facts(boot_time())
    yield _gauge(
        "coordinator", "1 if this node is the coordinator.", facts.is_coordinator
    )
    yield _gauge("lease_valid", "1 if this node's lease is valid.", facts.lease_valid)
    state = engine.state()
    yield _gauge("raft_term", "Raft term of the current coordinator.", state.term)
    yield _gauge(
        "raft_applied_index", "Index of the last applied Raft log entry.", state.index
    )
    connected = _family("peer_connected", "1 if the peer is connected.", ("peer",))
    rtt = _family(
        "peer_rtt_seconds", "Round-trip time of the last ping to the peer.", ("peer",)
    )
    sent = CounterMetricFamily(
        "clusterd_peer_sent_messages", "Messages sent to a peer.", labels=["peer"]
    )
    received = CounterMetricFamily(
        "clusterd_peer_received_messages",
        "Messages received from a peer.",
        labels=["peer"],
    )
    for name, numbers in engine.network.statistics().items():
        connected.add_metric([name], numbers.connected)
        if numbers.rtt is not None:
            rtt.add_metric([name], numbers.rtt)
        sent.add_metric([name], numbers.sent)
        received.add_metric([name], numbers.received)
    yield from (connected, rtt, sent, received)


def _usage(usage: Sequence[Usage]) -> Iterable[Metric]:
    cpu = CounterMetricFamily(
        "clusterd_resource_cpu_seconds",
        "CPU time used by the resource on this node.",
        labels=["resource"],
    )
    memory = _family(
        "resource_memory_bytes",
        "Memory used by the resource on this node.",
        ("resource",),
    )
    processes = _family(
        "resource_processes",
        "Number of processes of the resource on this node.",
        ("resource",),
    )
    for each in usage:
        cpu.add_metric([each.instance], each.cpu)
        memory.add_metric([each.instance], each.memory)
        processes.add_metric([each.instance], len(each.pids))
    yield from (cpu, memory, processes)


def _family(name: str, text: str, labels: Iterable[str]) -> GaugeMetricFamily:
    return GaugeMetricFamily(f"clusterd_{name}", text, labels=list(labels))


def _gauge(name: str, text: str, value: float) -> Metric:
    family = _family(name, text, ())
    family.add_metric([], float(value))
    return family


def _labelled(name: str, text: str, labels: dict[str, str], value: float) -> Metric:
    family = _family(name, text, labels)
    family.add_metric(list(labels.values()), value)
    return family


def _states(
    name: str,
    text: str,
    states: Iterable[str],
    found: Iterable[tuple[dict[str, str], str]],
) -> Metric:
    """Return one series per item and state: 1 for the current state, otherwise 0."""
    known = tuple(states)
    items = list(found)
    keys = [*(items[0][0] if items else {}), "state"]
    family = _family(name, text, keys)
    for labels, state in items:
        for word in known:
            family.add_metric([*labels.values(), word], float(word == state))
    return family
