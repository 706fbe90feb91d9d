"""Property tests of `plan` on random configurations and histories."""

from dataclasses import replace

from hypothesis import given
from hypothesis import strategies as st

from clusterd.model.configuration import NoQuorumPolicy
from clusterd.model.constraint import Location
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.resource import Meta, OnDoubt, primitives_of
from clusterd.model.result import ExitCode
from clusterd.model.status import Hold, HoldKind, Operation
from clusterd.model.transition import Action, ActionKind
from tests.properties.live_clusters import LAW, NODES, clusters, text_of, troubled
from tests.unit.policy.cluster import Cluster, monitor, primitive
from tests.unit.policy.render import render_plan


@LAW
@given(troubled())
def test_equal_input_gives_equal_output(drawn: Cluster) -> None:
    first = drawn.plan()

    second = drawn.plan()

    assert text_of(first) == text_of(second)


@LAW
@given(troubled())
def test_order_of_histories_does_not_matter(drawn: Cluster) -> None:
    turned = dict(reversed(list(drawn.status.history.items())))
    other = replace(drawn, status=replace(drawn.status, history=turned))

    assert text_of(drawn.plan()) == text_of(other.plan())


@LAW
@given(clusters())
def test_repeated_plans_converge(drawn: Cluster) -> None:
    drawn.settle()

    assert drawn.plan().actions == ()


@LAW
@given(troubled())
def test_plans_converge_after_failures(drawn: Cluster) -> None:
    _answer_all(drawn)

    drawn.settle()

    assert drawn.plan().actions == ()


@LAW
@given(troubled(), st.sampled_from(NODES), st.integers(0, 4))
def test_banned_node_never_gets_a_start(drawn: Cluster, node: str, which: int) -> None:
    listed = drawn.configuration.resources
    target = listed[which % len(listed)]
    ban = Hold(kind=HoldKind.BAN, node=NodeName(node), resource=target.name)
    drawn.status = replace(drawn.status, holds=(*drawn.status.holds, ban))

    actions = drawn.plan().actions

    names = {each.name for each in primitives_of(target)}
    assert not [
        action
        for action in actions
        if action.kind is ActionKind.START
        and action.node == node
        and action.instance is not None
        and history_name(action.instance) in names
    ]


@LAW
@given(troubled())
def test_one_plan_never_starts_a_primitive_twice(drawn: Cluster) -> None:
    started = [
        action.instance
        for action in drawn.plan().actions
        if action.kind is ActionKind.START and action.instance not in drawn.shared
    ]

    single = [
        name
        for name in started
        if name is not None and history_name(name) not in drawn.shared
    ]
    assert len(single) == len(set(single))


@LAW
@given(troubled())
def test_start_follows_stop_fence_or_probe_on_other_nodes(drawn: Cluster) -> None:
    actions = drawn.plan().actions
    keeping = _keeping(drawn)

    for action in actions:
        if action.kind is not ActionKind.START or action.instance is None:
            continue
        name = history_name(action.instance)
        if name in drawn.shared or name in keeping:
            continue
        for node in _may_run(drawn, name) - {action.node}:
            assert _is_ended_before(actions, action, name, node), (str(action), node)


@LAW
@given(troubled())
def test_adding_unrelated_resource_moves_nothing(drawn: Cluster) -> None:
    _answer_all(drawn)
    drawn.settle()
    before = {(p.instance, p.node) for p in drawn.plan().placements if p.current}
    newcomer = replace(primitive("newcomer", monitor()), meta=Meta(priority=9))
    wider = replace(
        drawn,
        configuration=replace(
            drawn.configuration, resources=(newcomer, *drawn.configuration.resources)
        ),
    )

    after = {(p.instance, p.node) for p in wider.plan().placements if p.current}

    assert after == before


@LAW
@given(troubled())
def test_renamed_nodes_give_a_renamed_plan(drawn: Cluster) -> None:
    """Node names matter only through their sort order."""
    names = {"n1": "alpha", "n2": "beta", "n3": "gamma"}
    renamed = _renamed(drawn, names)

    text = render_plan(drawn.plan())

    for old, new in names.items():
        text = text.replace(old, new)
    expected = [line.split() for line in text.splitlines()]
    assert [
        line.split() for line in render_plan(renamed.plan()).splitlines()
    ] == expected


@LAW
@given(troubled())
def test_actions_are_numbered_after_their_predecessors(drawn: Cluster) -> None:
    actions = drawn.plan().actions

    assert [action.number for action in actions] == list(range(1, len(actions) + 1))
    assert all(number < action.number for action in actions for number in action.after)


@LAW
@given(troubled())
def test_without_quorum_nothing_is_fenced_and_nothing_new_starts(
    drawn: Cluster,
) -> None:
    drawn.has_quorum = False
    policy = drawn.configuration.properties.no_quorum_policy

    kinds = {action.kind for action in drawn.plan().actions}

    assert ActionKind.FENCE not in kinds
    if policy is NoQuorumPolicy.STOP:
        assert ActionKind.START not in kinds


def _answer_all(drawn: Cluster) -> None:
    """Finish the pending operations on all online nodes."""
    pending: list[Operation] = [
        operation
        for history in drawn.status.history.values()
        for operation in history.pending
    ]
    for operation in pending:
        if drawn.members[operation.node] is MemberState.ONLINE:
            drawn.finish(operation)


def _keeping(drawn: Cluster) -> set[ResourceName]:
    """Return the primitives that have no lease and so may run twice."""
    kept: set[ResourceName] = set()
    ignores = drawn.configuration.properties.no_quorum_policy is NoQuorumPolicy.IGNORE
    for resource in drawn.configuration.resources:
        for each in primitives_of(resource):
            if each.meta.on_doubt is OnDoubt.KEEP or ignores:
                kept.add(each.name)
    return kept


def _may_run(drawn: Cluster, name: ResourceName) -> set[NodeName]:
    """Return every node on which the primitive might be active."""
    found: set[NodeName] = set()
    for node, state in drawn.members.items():
        if state not in (MemberState.ONLINE, MemberState.LOST):
            continue
        history = drawn.status.of(NodeName(node), name)
        if history is None:
            found.add(NodeName(node))
            continue
        last = history.last
        stopped = last is not None and (
            (last.operation == "stop" and not last.is_failure)
            or (last.operation == "monitor" and last.code is ExitCode.NOT_RUNNING)
        )
        if history.pending or not stopped:
            found.add(NodeName(node))
    return found


def _is_ended_before(
    actions: tuple[Action, ...], start: Action, name: ResourceName, node: NodeName
) -> bool:
    by_number = {action.number: action for action in actions}
    queue, seen = list(start.after), set(start.after)
    while queue:
        action = by_number[queue.pop()]
        ends = action.kind in (ActionKind.STOP, ActionKind.PROBE, ActionKind.FENCE)
        same = action.instance is None or history_name(action.instance) == name
        if ends and same and action.node == node:
            return True
        queue += [number for number in action.after if number not in seen]
        seen.update(action.after)
    return False


def _renamed(drawn: Cluster, names: dict[str, str]) -> Cluster:
    """Return the same cluster with other node names."""

    def name(old: NodeName) -> NodeName:
        return NodeName(names[old])

    history = {}
    for key, old in drawn.status.history.items():
        node, _, rest = key.partition("/")
        new = replace(
            old,
            node=name(old.node),
            pending=tuple(replace(p, node=name(p.node)) for p in old.pending),
            recurring={
                k: replace(o, node=name(o.node)) for k, o in old.recurring.items()
            },
            monitors={
                k: replace(r, node=name(r.node)) for k, r in old.monitors.items()
            },
            **{
                part: replace(result, node=name(result.node))
                for part in ("last", "last_start", "failure", "last_failure")
                if (result := getattr(old, part)) is not None
            },
        )
        history[f"{names[node]}/{rest}"] = new
    status = replace(
        drawn.status,
        history=history,
        fail_counts=tuple(
            replace(c, node=name(c.node)) for c in drawn.status.fail_counts
        ),
        holds=tuple(
            replace(h, node=name(h.node) if h.node else None)
            for h in drawn.status.holds
        ),
    )
    moved = tuple(
        replace(each, node=name(each.node)) if isinstance(each, Location) else each
        for each in drawn.configuration.constraints
    )
    return replace(
        drawn,
        members={names[node]: state for node, state in drawn.members.items()},
        status=status,
        configuration=replace(drawn.configuration, constraints=moved),
    )
