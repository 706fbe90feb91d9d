"""Hypothesis strategies for live clusters, healthy and with failures."""

from dataclasses import replace

from hypothesis import HealthCheck, settings
from hypothesis import strategies as st

from clusterd.model.cluster import ClusterState
from clusterd.model.configuration import NoQuorumPolicy, Properties
from clusterd.model.constraint import Constraint, OrderKind
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.model.resource import Group, Meta, OnDoubt, Primitive, Resource, Role
from clusterd.model.result import ExitCode
from clusterd.model.score import INFINITY
from clusterd.model.status import Hold, HoldKind
from clusterd.model.transition import ActionKind, Transition
from tests.unit.policy.cluster import (
    Cluster,
    clone,
    cluster,
    group,
    location,
    monitor,
    order,
    primitive,
    together,
)
from tests.unit.policy.render import render_plan, render_summary

# Each example simulates a cluster, which is slow on a busy machine, so there is no
# deadline.
LAW = settings(deadline=None, suppress_health_check=[HealthCheck.too_slow])
NODES = ("n1", "n2", "n3")
SCORES = (-INFINITY, -30, 50, 200, INFINITY)


@st.composite
def metas(draw: st.DrawFn) -> Meta:
    """Draw the most common meta-attributes."""
    return Meta(
        priority=draw(st.sampled_from([None, 0, 5])),
        migration_threshold=draw(st.sampled_from([None, 1, 3])),
        target_role=draw(st.sampled_from([None, None, None, Role.STOPPED])),
        on_doubt=draw(st.sampled_from([None, None, OnDoubt.KEEP])),
    )


@st.composite
def primitives(draw: st.DrawFn, name: str) -> Primitive:
    """Draw a primitive, most with a monitor."""
    operations = [monitor()] if draw(st.booleans()) else []
    return replace(primitive(name, *operations), meta=draw(metas()))


@st.composite
def resources(draw: st.DrawFn) -> list[Resource]:
    """Draw a handful of primitives, groups and clones: r0, r1 ..."""
    found: list[Resource] = []
    for number in range(draw(st.integers(1, 5))):
        name = f"r{number}"
        match draw(
            st.sampled_from(["primitive", "primitive", "group", "clone", "group clone"])
        ):
            case "primitive":
                found.append(draw(primitives(name)))
            case "group":
                found.append(
                    group(
                        name, draw(primitives(f"{name}a")), draw(primitives(f"{name}b"))
                    )
                )
            case "clone":
                found.append(_clone(draw, name, draw(primitives(f"{name}a"))))
            case _:
                members = (draw(primitives(f"{name}a")), draw(primitives(f"{name}b")))
                found.append(_clone(draw, name, group(f"{name}g", *members)))
    return found


def _clone(draw: st.DrawFn, name: str, child: Primitive | Group) -> Resource:
    return clone(
        name,
        child,
        maximum=draw(st.sampled_from([None, None, 1, 2])),
        interleave=draw(st.booleans()),
        ordered=draw(st.booleans()),
    )


@st.composite
def constraints(draw: st.DrawFn, listed: list[Resource]) -> list[Constraint]:
    """Draw locations, and links that only point backwards, so that none form loops."""
    found: list[Constraint] = []
    for _ in range(draw(st.integers(0, 2))):
        resource = draw(st.sampled_from(listed))
        found.append(
            location(
                resource.name,
                draw(st.sampled_from(NODES)),
                draw(st.sampled_from(SCORES)),
            )
        )
    for later in range(1, len(listed)):
        earlier = draw(st.integers(0, later - 1))
        first, then = listed[earlier].name, listed[later].name
        if draw(st.booleans()):
            found.append(
                together(
                    then, first, draw(st.sampled_from([INFINITY, -INFINITY, 10_000]))
                )
            )
        if draw(st.booleans()):
            kind = draw(st.sampled_from(list(OrderKind)))
            found.append(order(first, then, kind, symmetrical=draw(st.booleans())))
    return found


@st.composite
def clusters(draw: st.DrawFn) -> Cluster:
    """Draw a cluster without history, with a default stickiness of 100."""
    listed = draw(resources())
    properties = Properties(
        symmetric=True,
        no_quorum_policy=draw(st.sampled_from(list(NoQuorumPolicy))),
    )
    return cluster(
        NODES,
        listed,
        draw(constraints(listed)),
        properties=properties,
        defaults=Meta(stickiness=100),
    )


@st.composite
def troubled(draw: st.DrawFn) -> Cluster:
    """Draw a converged cluster, then add lost nodes, pending operations or failures."""
    drawn = draw(clusters())
    drawn.settle()
    for _ in range(draw(st.integers(0, 3))):
        _trouble(draw, drawn)
    return drawn


def _trouble(draw: st.DrawFn, drawn: Cluster) -> None:
    node = draw(st.sampled_from(NODES))
    match draw(st.sampled_from(["lose", "standby", "fail", "half", "back"])):
        case "lose":
            if drawn.members[node] is MemberState.ONLINE:
                drawn.members[node] = MemberState.LOST
        case "standby":
            hold = Hold(kind=HoldKind.STANDBY, node=NodeName(node))
            drawn.status = replace(drawn.status, holds=(*drawn.status.holds, hold))
        case "fail":
            _fail_a_monitor(draw, drawn)
        case "half":
            _begin_some(draw, drawn)
        case _:
            if drawn.members[node] is MemberState.OFFLINE:
                drawn.members[node] = MemberState.ONLINE


def _fail_a_monitor(draw: st.DrawFn, drawn: Cluster) -> None:
    watched = [
        operation
        for history in drawn.status.history.values()
        for operation in history.recurring.values()
    ]
    if watched:
        operation = draw(st.sampled_from(watched))
        if drawn.members[operation.node] is MemberState.ONLINE:
            drawn.fault = lambda each: (
                ExitCode.NOT_RUNNING if each is operation else None
            )
            drawn.finish(operation)
            drawn.fault = lambda _: None


def _begin_some(draw: st.DrawFn, drawn: Cluster) -> None:
    """Start the ready operations, and finish only some of them."""
    for action in drawn.plan().actions:
        operation = action.operation
        if action.after or operation is None or action.kind is ActionKind.CANCEL:
            continue
        drawn.begin(operation)
        if draw(st.booleans()):
            drawn.finish(operation)


@st.composite
def courses(draw: st.DrawFn) -> list[ClusterState]:
    """Draw successive states of a cluster in which plans run and things fail."""
    drawn = draw(clusters())
    found = [drawn.state()]
    for _ in range(8):
        match draw(
            st.sampled_from(["done", "done", "done", "fail", "half", "trouble"])
        ):
            case "done":
                drawn.carry_out(drawn.plan())
            case "fail":
                _fail_a_monitor(draw, drawn)
            case "half":
                _begin_some(draw, drawn)
            case _:
                _trouble(draw, drawn)
        drawn.now_wall += draw(st.sampled_from([0, 1, 100]))
        found.append(drawn.state())
    return found


def text_of(transition: Transition) -> str:
    """Render a whole plan as text."""
    return render_plan(transition) + render_summary(transition) + repr(transition)
