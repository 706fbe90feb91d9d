"""The storm's checks have neither false positives nor false negatives."""

from clusterd.state.documents import HistoryDocument
from scripts.lab.storm.faults import BY_NAME
from scripts.lab.storm.results import Round, outages, wrongly_fenced, wrongly_lost
from scripts.lab.storm.schedule import Injection


def injection(name: str, node: str) -> Injection:
    """Return a fault injection that lasts one second."""
    return Injection(fault=BY_NAME[name], node=node, begin=0.0, end=1.0)


def node_lost(node: str) -> HistoryDocument:
    """Return the history entry for a lost node."""
    return {
        "index": 1,
        "at_wall": 0.0,
        "kind": "node-lost",
        "text": "",
        "node": node,
        "resource": "",
        "author": "",
        "cause": "",
        "transition": "",
        "duration": 0.0,
    }


def test_loss_of_a_node_that_stayed_reachable_is_a_violation() -> None:
    injections = [injection("haproxy-killed", "n1"), injection("power-cut", "n2")]

    assert wrongly_lost([node_lost("n1"), node_lost("n2")], injections, 3) == ["n1"]


def test_loss_of_a_healthy_node_is_allowed_without_a_majority() -> None:
    injections = [injection("power-cut", "n1"), injection("black-hole", "n2")]

    assert wrongly_lost([node_lost("n3")], injections, 3) == []


def test_fencing_the_last_healthy_node_is_a_violation() -> None:
    injections = [injection("power-cut", "n1"), injection("black-hole", "n2")]

    assert wrongly_fenced(["n2", "n3"], injections) == ["n3"]


def test_outage_per_fault_counts_only_rounds_with_that_fault_alone() -> None:

    def played(outage: float, *injections: Injection) -> Round:
        return Round(
            number=1,
            injections=injections,
            outage_s=outage,
            healed_s=0.0,
            violations=(),
        )

    cut, mute = injection("power-cut", "n1"), injection("mute", "n2")

    rows = outages([played(1.0, cut), played(3.0, cut), played(9.0, cut, mute)])

    assert rows == [("power-cut", 2, 2.0, 3.0), ("all rounds", 3, 3.0, 9.0)]
