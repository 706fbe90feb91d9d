"""Property tests of `decide` on random CIBs with all resource and constraint kinds."""

import re
from random import Random
from xml.etree import ElementTree as ET
from xml.etree.ElementTree import Element, SubElement

from hypothesis import given, settings
from hypothesis import strategies as st

from clusterd.model.cib import Cib
from clusterd.policy.decide import Decision, decide
from clusterd.policy.events import OperationEvent
from clusterd.policy.inject import inject
from clusterd.policy.output.dot import dot_lines
from clusterd.policy.output.result_events import result_events
from clusterd.policy.output.simulation import execute
from clusterd.policy.output.summary_line import texts
from tests.bench.differential.random_config import configuration, text
from tests.cibs import read_cib

NOW = 1_800_000_000.0
SEEDS = st.integers(min_value=0, max_value=1_000_000)
ROUNDS = 8
_UNREST = {"resource-stickiness", "placement-strategy", "collocated"}


@given(seed=SEEDS)
@settings(max_examples=40, deadline=None)
def test_equal_input_gives_equal_output(seed: int) -> None:
    """OVR-1."""
    cib = _fresh(seed)

    first, second = (decide(cib, NOW, scores=True) for _ in range(2))

    assert first.world.score_lines == second.world.score_lines
    assert list(dot_lines(first.world)) == list(dot_lines(second.world))
    assert texts(first.summary) == texts(second.summary)


@given(seed=SEEDS)
@settings(max_examples=40, deadline=None)
def test_banned_node_never_gets_a_start(seed: int) -> None:
    document = _document(seed)
    banned = Random(seed).choice(  # noqa: S311  # Reproducible on purpose.
        [each.get("id", "") for each in document.iter("primitive")]
    )
    constraints = document.find("configuration/constraints")
    assert constraints is not None
    top = _top_of(document, banned)
    ban = {"id": "law", "rsc": top, "node": "node1", "score": "-INFINITY"}
    SubElement(constraints, "rsc_location", ban)

    decision = decide(read_cib(ET.tostring(document)), NOW)

    started = [
        each.action.key
        for each in decision.graph.synapses
        if each.action.task == "start"
        and each.action.node is not None
        and each.action.node.name == "node1"
        and each.action.resource is not None
        and each.action.resource.top.id == top
    ]
    assert not started


@given(seed=SEEDS)
@settings(max_examples=40, deadline=None)
def test_renamed_nodes_give_a_renamed_plan(seed: int) -> None:
    """Node names matter only through their sort order."""
    document = ET.tostring(_document(seed))
    renamed = re.sub(rb"node(\d+)", rb"nodf\1", document)

    ours, theirs = (decide(read_cib(each), NOW) for each in (document, renamed))

    expected = [re.sub(r"node(\d+)", r"nodf\1", each) for each in _said(ours)]
    assert _said(theirs) == expected


@given(seed=SEEDS)
@settings(max_examples=25, deadline=None)
def test_repeated_plans_converge(seed: int) -> None:
    cib = _calm(seed)

    for _ in range(ROUNDS):
        done = _done(decide(cib, NOW))
        if not done:
            return
        cib = inject(cib, done, NOW)
    raise AssertionError(f"seed {seed} still wants {_done(decide(cib, NOW))}")


def _said(decision: Decision) -> list[str]:
    return [*texts(decision.summary), *sorted(dot_lines(decision.world))]


def _document(seed: int) -> Element:
    """Return a random cluster with all nodes online and no history."""
    shape = configuration(Random(seed))  # noqa: S311  # Reproducible on purpose.
    status = shape.section("status")
    for number, name in enumerate(shape.nodes, start=1):
        online = {"in_ccm": "true", "crmd": "online", "join": "member"}
        identity = {"id": str(number), "uname": name, "expected": "member"}
        SubElement(status, "node_state", identity | online)
    return shape.cib


def _fresh(seed: int) -> Cib:
    """Return the cluster as a typed CIB."""
    return read_cib(text(_document(seed)))


def _calm(seed: int) -> Cib:
    """Return the cluster without the settings that make Pacemaker's rules oscillate.

    These are: no stickiness, or less than a preference; placement strategies, where
    current locations affect the assignment order; anti-colocation between clones; and
    cloned groups that are not colocated.
    """
    document = _document(seed)
    for parent in document.iterfind(".//*[nvpair]"):
        for pair in parent.findall("nvpair"):
            if pair.get("name") in _UNREST:
                parent.remove(pair)
    for each in document.iterfind(".//constraints//*[@score]"):
        if each.tag != "rsc_colocation" or each.get("score", "").startswith("-"):
            each.set("score", "1")
    parts = document.find("configuration")
    assert parts is not None
    defaults = SubElement(
        SubElement(parts, "rsc_defaults"), "meta_attributes", id="law"
    )
    SubElement(defaults, "nvpair", id="s", name="resource-stickiness", value="1000")
    return read_cib(text(document))


def _top_of(document: Element, primitive: str) -> str:
    resources = document.find("configuration/resources")
    assert resources is not None
    return next(
        top.get("id", "")
        for top in resources
        if any(each.get("id") == primitive for each in top.iter())
    )


def _done(decision: Decision) -> list[OperationEvent]:
    """Return the operations that would be carried out, in their order."""
    fired = (each.action for each in execute(decision.graph).fired)
    return [e for e in result_events(fired) if isinstance(e, OperationEvent)]
