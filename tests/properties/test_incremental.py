"""Property test: an incremental decision equals a full one."""

from contextlib import suppress
from dataclasses import replace
from random import Random
from xml.etree import ElementTree as ET
from xml.etree.ElementTree import Element, SubElement

from hypothesis import given
from hypothesis import strategies as st

from clusterd.model.cib import (
    Block,
    Cib,
    CibClone,
    CibConstraint,
    CibGroup,
    CibPrimitive,
    CibResource,
    DateExpression,
    Rule,
)
from clusterd.policy.decide import Decision, decide
from clusterd.policy.events import (
    Event,
    NodeChange,
    NodeEvent,
    OperationEvent,
    QuorumEvent,
    TicketChange,
    TicketEvent,
    UnknownObjectError,
)
from clusterd.policy.incremental.decide import decide_incrementally
from clusterd.policy.inject import inject
from clusterd.policy.output.result_events import result_events
from clusterd.policy.output.simulation import execute
from tests.bench.differential.random_config import configuration
from tests.cibs import read_cib
from tests.properties.outcomes import outcome

NOW = 1_800_000_000.0
SEEDS = st.integers(min_value=0, max_value=10_000_000)
STEPS = 10


@given(seed=SEEDS)
def test_incremental_decision_equals_full_decision_after_each_change(seed: int) -> None:
    rng = Random(seed)  # noqa: S311  # Reproducible on purpose.
    cib, now = _settled(rng), NOW
    cache = decide_incrementally(cib, now, None, trail=False).cache

    for step in range(STEPS):
        cib = changed(cib, rng, step, now)
        now += rng.choice((0, 1, 30, 100, 4000))
        result = decide_incrementally(cib, now, cache, trail=False)
        whole = decide(cib, now, trail=False)
        cache = result.cache

        assert outcome(result.decision) == outcome(whole)
        if rng.random() < 0.5:
            cib = carried_out(cib, whole, now)


def _settled(rng: Random) -> Cib:
    """Return a random cluster that has mostly converged."""
    document = _document(rng)
    cib = read_cib(ET.tostring(document))
    for _ in range(rng.choice((0, 3, 4, 5))):
        cib = carried_out(cib, decide(cib, NOW, trail=False), NOW)
    return cib


def _document(rng: Random) -> Element:
    shape = configuration(rng)
    if rng.random() < 0.6:
        _simplify(shape.section("configuration"))
    resources = shape.section("configuration/resources")
    for number in range(rng.randint(1, 6)):
        agent = {"class": "ocf", "provider": "heartbeat", "type": "Dummy"}
        SubElement(resources, "primitive", {"id": f"extra{number}"} | agent)
    if rng.random() < 0.6:
        parts = shape.section("configuration")
        _default(parts, "resource-stickiness", rng.choice(("1", "100")))
    if rng.random() < 0.5:
        _default(shape.section("configuration"), "failure-timeout", "10m")
    for number, name in enumerate(shape.nodes, start=1):
        online = {"in_ccm": "true", "crmd": "online", "join": "member"}
        identity = {"id": str(number), "uname": name, "expected": "member"}
        SubElement(shape.section("status"), "node_state", identity | online)
    return shape.cib


def _simplify(parts: Element) -> None:
    """Remove what connects all resources, so that some can be skipped."""
    for name in ("crm_config", "constraints"):
        section = parts.find(name)
        assert section is not None
        section.clear()
    resources = parts.find("resources")
    assert resources is not None
    for each in resources.findall("clone"):
        resources.remove(each)


def _default(parts: Element, name: str, value: str) -> None:
    defaults = parts.find("rsc_defaults")
    if defaults is None:
        defaults = SubElement(parts, "rsc_defaults")
    block = SubElement(defaults, "meta_attributes", {"id": f"default-{name}"})
    pair = {"id": f"default-{name}-value", "name": name, "value": value}
    SubElement(block, "nvpair", pair)


def carried_out(cib: Cib, decision: Decision, now: float) -> Cib:
    """Return the CIB after all operations of a plan succeeded."""
    fired = (each.action for each in execute(decision.graph).fired)
    for done in result_events(fired):
        # With a removed clone, the first instance to stop deletes the shared history.
        with suppress(UnknownObjectError):
            cib = inject(cib, (done,), now) if isinstance(done, OperationEvent) else cib
    return cib


def changed(cib: Cib, rng: Random, step: int, now: float) -> Cib:
    """Return the CIB after one small change, mostly of one resource."""
    makers = (
        _role_wanted,
        _role_wanted,
        _parameter,
        _failed,
        _failed,
        _constraint,
        _constraint,
        _less_constraint,
        _date,
        _standby,
        _event_of_cluster,
        _added,
        _removed,
        _cleaned,
        _priority,
        _nothing,
    )
    # Most changes concern one resource: the first ones.
    chosen = rng.choice(makers if rng.random() < 0.4 else makers[:8])
    return chosen(cib, rng, step, now)


def _nothing(cib: Cib, _: Random, __: int, ___: float) -> Cib:
    return replace(cib)


def _role_wanted(cib: Cib, rng: Random, step: int, _: float) -> Cib:
    role = rng.choice(("Stopped", "Started", "Started", "Unpromoted"))
    return _with_meta(cib, rng, f"role{step}", ("target-role", role))


def _priority(cib: Cib, rng: Random, step: int, _: float) -> Cib:
    name, values = rng.choice(
        (
            ("priority", ("0", "3", "20")),
            ("failure-timeout", ("60s", "2h")),
            ("resource-stickiness", ("0", "50", "INFINITY")),
            ("is-managed", ("true", "false")),
            ("clone-max", ("1", "2")),
        )
    )
    return _with_meta(cib, rng, f"meta{step}", (name, rng.choice(values)))


def _with_meta(cib: Cib, rng: Random, name: str, pair: tuple[str, str]) -> Cib:
    chosen = rng.choice(cib.resources)
    block = Block(id=name, score="1000", pairs=(pair,))
    return _with(cib, chosen, replace(chosen, meta=(block, *chosen.meta)))


def _with(cib: Cib, old: CibResource, new: CibResource) -> Cib:
    resources = tuple(new if each is old else each for each in cib.resources)
    return replace(cib, resources=resources)


def _parameter(cib: Cib, rng: Random, step: int, _: float) -> Cib:
    chosen = rng.choice(cib.resources)
    block = Block(id=f"param{step}", pairs=(("state", f"/run/{step}"),))
    match chosen:
        case CibPrimitive():
            new: CibResource = replace(chosen, params=(block,))
        case CibGroup(members=(first, *others)):
            first = replace(first, params=(block,))
            new = replace(chosen, members=(first, *others))
        case CibClone(child=CibPrimitive() as child):
            new = replace(chosen, child=replace(child, params=(block,)))
        case _:
            return cib
    return _with(cib, chosen, new)


def _failed(cib: Cib, rng: Random, _: int, now: float) -> Cib:
    entries = [
        (state.get("uname") or "", entry, op)
        for state in cib.node_states
        for entry in state.resources
        for op in entry.operations
    ]
    if not entries:
        return cib
    node, entry, op = rng.choice(entries)
    task, interval = op.get("operation") or "", int(op.get("interval") or "0")
    code = rng.choice((0, 1, 5, 7, 7, 8, 9))
    event = OperationEvent(
        resource=entry.id, task=task, interval=interval, node=node, code=code
    )
    return inject(cib, [event], now)


def _constraint(cib: Cib, rng: Random, step: int, _: float) -> Cib:
    ids = [each.id for each in cib.resources]
    one, other = rng.choice(ids), rng.choice(ids)
    node = rng.choice(cib.nodes).name
    kind, attributes = rng.choice(
        (
            ("rsc_location", {"rsc": one, "node": node}),
            ("rsc_location", {"rsc": one, "node": node}),
            ("rsc_colocation", {"rsc": one, "with-rsc": other}),
            ("rsc_order", {"first": one, "then": other}),
            ("rsc_ticket", {"rsc": one, "ticket": "ticketA", "loss-policy": "stop"}),
        )
    )
    if kind in {"rsc_location", "rsc_colocation"}:
        attributes |= {"score": rng.choice(("INFINITY", "-INFINITY", "10", "-1"))}
    new = CibConstraint(kind=kind, id=f"new{step}", attributes=attributes)
    if one == other and kind != "rsc_location":
        return cib
    return replace(cib, constraints=(*cib.constraints, new))


def _date(cib: Cib, rng: Random, step: int, _: float) -> Cib:
    """Ban a resource from a node, starting shortly after NOW."""
    soon = DateExpression(operation="gt", start="2027-01-15T09:00:00Z")
    new = CibConstraint(
        kind="rsc_location",
        id=f"date{step}",
        attributes={"rsc": rng.choice(cib.resources).id},
        rule=Rule(id=f"rule{step}", score="-INFINITY", conditions=(soon,)),
    )
    return replace(cib, constraints=(*cib.constraints, new))


def _less_constraint(cib: Cib, rng: Random, _: int, __: float) -> Cib:
    if not cib.constraints:
        return cib
    gone = rng.choice(cib.constraints)
    kept = tuple(each for each in cib.constraints if each is not gone)
    return replace(cib, constraints=kept)


def _standby(cib: Cib, rng: Random, step: int, _: float) -> Cib:
    node = rng.choice(cib.nodes)
    value = rng.choice(("on", "off"))
    block = Block(id=f"node{step}", pairs=(("standby", value),))
    nodes = tuple(
        replace(each, attributes=(block, *each.attributes)) if each is node else each
        for each in cib.nodes
    )
    return replace(cib, nodes=nodes)


def _event_of_cluster(cib: Cib, rng: Random, _: int, now: float) -> Cib:
    node = rng.choice(cib.nodes).name
    event: Event = rng.choice(
        (
            NodeEvent(change=rng.choice(tuple(NodeChange)), node=node),
            QuorumEvent(quorate=rng.random() < 0.7),
            TicketEvent(change=rng.choice(tuple(TicketChange)), ticket="ticketA"),
        )
    )
    try:
        return inject(cib, [event], now)
    except UnknownObjectError:
        return cib


def _added(cib: Cib, rng: Random, step: int, _: float) -> Cib:
    new = CibPrimitive(
        id=f"added{step}",
        standard=rng.choice(("ocf", "ocf", "ocf", "stonith")),
        provider="heartbeat",
        type="Dummy",
    )
    place = rng.randint(0, len(cib.resources))
    resources = (*cib.resources[:place], new, *cib.resources[place:])
    return replace(cib, resources=resources)


def _removed(cib: Cib, rng: Random, _: int, __: float) -> Cib:
    """Remove a resource; its constraints and its history may be left behind."""
    if len(cib.resources) < 2:
        return cib
    gone = rng.choice(cib.resources)
    kept = tuple(each for each in cib.resources if each is not gone)
    less = replace(cib, resources=kept)
    if rng.random() < 0.3:
        return less
    names = {gone.id}
    constraints = tuple(
        each
        for each in cib.constraints
        if not each.sets and not names & set(each.attributes.values())
    )
    return replace(less, constraints=constraints)


def _cleaned(cib: Cib, rng: Random, _: int, __: float) -> Cib:
    """Clear one resource's history and failures on one node or on all."""
    names = sorted({e.id for state in cib.node_states for e in state.resources})
    if not names:
        return cib
    name, everywhere = rng.choice(names), rng.random() < 0.5
    chosen = rng.choice(cib.node_states)
    states = tuple(
        replace(
            state,
            resources=tuple(e for e in state.resources if e.id != name),
            transient=tuple(
                replace(
                    block,
                    pairs=tuple(p for p in block.pairs if f"-{name}#" not in p[0]),
                )
                for block in state.transient
            ),
        )
        if everywhere or state is chosen
        else state
        for state in cib.node_states
    )
    return replace(cib, node_states=states)
