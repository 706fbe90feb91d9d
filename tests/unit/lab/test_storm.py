"""The judge of the storm: it must neither convict the innocent nor be blind."""

from clusterd.state.documents import HistoryDocument
from scripts.lab.storm.faults import BY_NAME
from scripts.lab.storm.results import Round, outages, wrongly_fenced, wrongly_lost
from scripts.lab.storm.schedule import Injection


def injection(name: str, node: str) -> Injection:
    """Return a strike of a second."""
    return Injection(fault=BY_NAME[name], node=node, begin=0.0, end=1.0)


def node_lost(node: str) -> HistoryDocument:
    """Return what the history says of a lost node."""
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


def test_who_was_not_silenced_must_not_be_lost() -> None:
    """A killed HAProxy silences nobody."""
    injections = [injection("haproxy-killed", "n1"), injection("power-cut", "n2")]

    assert wrongly_lost([node_lost("n1"), node_lost("n2")], injections, 3) == ["n1"]


def test_without_a_majority_nobody_is_to_blame() -> None:
    """Two of three are silent: the third has no lease either."""
    injections = [injection("power-cut", "n1"), injection("black-hole", "n2")]

    assert wrongly_lost([node_lost("n3")], injections, 3) == []


def test_the_last_healthy_node_must_not_be_fenced() -> None:
    """It may be lost with its lease, but it keeps its power."""
    injections = [injection("power-cut", "n1"), injection("black-hole", "n2")]

    assert wrongly_fenced(["n2", "n3"], injections) == ["n3"]


def test_a_kind_of_blow_is_measured_where_it_struck_alone() -> None:
    """What two did together says nothing of one."""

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
