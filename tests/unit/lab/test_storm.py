"""The judge of the storm: it must neither convict the innocent nor be blind."""

from clusterd.state.documents import HistoryDocument
from scripts.lab.storm.faults import BY_NAME
from scripts.lab.storm.results import Round, outages, wrongly_fenced, wrongly_lost
from scripts.lab.storm.schedule import Injection


def a_strike(name: str, node: str) -> Injection:
    """Return a strike of a second."""
    return Injection(fault=BY_NAME[name], node=node, begin=0.0, end=1.0)


def a_loss(node: str) -> HistoryDocument:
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
    strikes = [a_strike("haproxy-killed", "n1"), a_strike("power-cut", "n2")]

    assert wrongly_lost([a_loss("n1"), a_loss("n2")], strikes, 3) == ["n1"]


def test_without_a_majority_nobody_is_to_blame() -> None:
    """Two of three are silent: the third has no lease either."""
    strikes = [a_strike("power-cut", "n1"), a_strike("black-hole", "n2")]

    assert wrongly_lost([a_loss("n3")], strikes, 3) == []


def test_the_last_healthy_node_must_not_be_fenced() -> None:
    """It may be lost with its lease, but it keeps its power."""
    strikes = [a_strike("power-cut", "n1"), a_strike("black-hole", "n2")]

    assert wrongly_fenced(["n2", "n3"], strikes) == ["n3"]


def test_a_kind_of_blow_is_measured_where_it_struck_alone() -> None:
    """What two did together says nothing of one."""

    def played(outage: float, *strikes: Injection) -> Round:
        return Round(
            number=1, injections=strikes, outage_s=outage, healed_s=0.0, violations=()
        )

    cut, mute = a_strike("power-cut", "n1"), a_strike("mute", "n2")

    rows = outages([played(1.0, cut), played(3.0, cut), played(9.0, cut, mute)])

    assert rows == [("power-cut", 2, 2.0, 3.0), ("all rounds", 3, 3.0, 9.0)]
