"""The summary line for each kind of change (ACT-120 to ACT-124)."""

from clusterd.policy.output.summary import summarize
from clusterd.policy.output.summary_line import Line, ResourceLine, Verb
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World
from tests.unit.policy.output.builders import add, online, primitive, world

ONE, TWO = online("n1"), online("n2")


def _resource(w: World, current: Node | None, assigned: Node | None) -> Resource:
    """Return a primitive of the world on its way from one node to another."""
    rsc = primitive("rsc", *([current] if current else []))
    rsc.role = Role.STARTED if current else Role.STOPPED
    rsc.assigned_node = assigned
    rsc.next_role = Role.STARTED if assigned else Role.STOPPED
    w.resources.append(rsc)
    return rsc


def _optional(action: Action) -> Action:
    action.optional = True
    return action


def _verbs(w: World) -> list[Verb]:
    return [line.verb for line in summarize(w)]


def _only(w: World) -> ResourceLine:
    lines: list[Line] = list(summarize(w))
    assert len(lines) == 1
    assert isinstance(lines[0], ResourceLine)
    return lines[0]


def test_unchanged_resource_has_no_line() -> None:
    """ACT-123.3."""
    w = world()
    _optional(add(w, _resource(w, ONE, ONE), "start", ONE))

    assert _verbs(w) == []


def test_unmanaged_resource_has_no_line() -> None:
    """ACT-121."""
    w = world()
    rsc = _resource(w, None, ONE)
    rsc.managed = False
    add(w, rsc, "start", ONE)

    assert _verbs(w) == []


def test_stopped_resource_with_start_gives_start() -> None:
    """ACT-124.8."""
    w = world()
    add(w, _resource(w, None, ONE), "start", ONE)

    line = _only(w)

    assert (line.verb, line.source, line.target) == (Verb.START, None, "n1")


def test_unrunnable_start_is_marked_blocked() -> None:
    """ACT-126."""
    w = world()
    start = add(w, _resource(w, None, ONE), "start", ONE)
    start.runnable, start.reason = False, "no quorum"

    line = _only(w)

    assert line.verb is Verb.START
    assert line.because == "due to no quorum (blocked)"


def test_stop_line_shows_reason_of_stop() -> None:
    """ACT-124.1."""
    w = world()
    stop = add(w, _resource(w, ONE, None), "stop", ONE)
    stop.reason = "node availability"

    line = _only(w)

    assert (line.verb, line.reason) == (Verb.STOP, "node availability")


def test_multiply_active_resource_has_stop_line_per_node() -> None:
    """ACT-124.1."""
    w = world()
    rsc = _resource(w, ONE, None)
    rsc.active.append(TWO)
    add(w, rsc, "stop", ONE)
    add(w, rsc, "stop", TWO)

    sources = [line.source for line in summarize(w) if isinstance(line, ResourceLine)]

    assert sources == ["n1", "n2"]


def test_unrunnable_start_of_active_resource_gives_stop() -> None:
    """ACT-123.4: the start supplies the reason if the stop has none."""
    w = world()
    rsc = _resource(w, ONE, ONE)
    add(w, rsc, "stop", ONE)
    start = add(w, rsc, "start", ONE)
    start.runnable, start.reason = False, "unrunnable db start"

    line = _only(w)

    assert (line.verb, line.target) == (Verb.STOP, None)
    assert line.reason == "unrunnable db start"
    assert not line.blocked


def test_node_change_gives_move_or_recover() -> None:
    """ACT-123.5."""
    w = world()
    rsc = _resource(w, ONE, TWO)
    add(w, rsc, "stop", ONE)
    add(w, rsc, "start", TWO)

    assert _verbs(w) == [Verb.MOVE]
    rsc.failed = True
    assert _verbs(w) == [Verb.RECOVER]


def test_runnable_migration_gives_migrate() -> None:
    """ACT-123.1."""
    w = world()
    rsc = _resource(w, ONE, TWO)
    add(w, rsc, "stop", ONE)
    add(w, rsc, "start", TWO)
    arrival = add(w, rsc, "migrate_from", TWO)

    assert _verbs(w) == [Verb.MIGRATE]
    arrival.runnable = False
    assert _verbs(w) == [Verb.MOVE]


def test_restart_shows_reason_of_start() -> None:
    """ACT-123.7."""
    w = world()
    rsc = _resource(w, ONE, ONE)
    add(w, rsc, "stop", ONE)
    add(w, rsc, "start", ONE).reason = "required db start"

    line = _only(w)

    assert (line.verb, line.reason) == (Verb.RESTART, "required db start")


def test_required_demote_and_promote_give_repromote() -> None:
    """ACT-123.3."""
    w = world()
    rsc = _resource(w, ONE, ONE)
    rsc.role = rsc.next_role = Role.PROMOTED
    _optional(add(w, rsc, "start", ONE))
    add(w, rsc, "demote", ONE).reason = "it failed"
    add(w, rsc, "promote", ONE)

    line = _only(w)

    assert (line.verb, line.reason) == (Verb.REPROMOTE, "it failed")


def test_role_change_gives_promote_or_demote() -> None:
    """ACT-124.6."""
    w = world()
    rsc = _resource(w, ONE, ONE)
    rsc.role, rsc.next_role = Role.UNPROMOTED, Role.PROMOTED
    add(w, rsc, "promote", ONE)
    add(w, rsc, "demote", ONE)

    assert _verbs(w) == [Verb.PROMOTE]
    rsc.role, rsc.next_role = Role.PROMOTED, Role.UNPROMOTED
    assert _verbs(w) == [Verb.DEMOTE]


def test_a_reload_has_no_reason() -> None:
    """ACT-123.2."""
    w = world()
    rsc = _resource(w, ONE, ONE)
    rsc.reload = True
    _optional(add(w, rsc, "start", ONE)).reason = "parameters changed"

    line = _only(w)

    assert (line.verb, line.because) == (Verb.RELOAD, "")


def test_summary_assigns_node_to_start_without_one() -> None:
    """OUT-56."""
    w = world()
    start = add(w, _resource(w, None, ONE), "start", None)

    assert _verbs(w) == [Verb.START]
    assert start.node is ONE


def test_fencing_comes_first_newest_action_first() -> None:
    """ACT-120."""
    w = world()
    add(w, _resource(w, None, ONE), "start", ONE)
    for node in (ONE, TWO):
        add(w, None, "stonith", node).fence_mode = "off"

    assert [line.verb for line in summarize(w)] == [Verb.FENCE, Verb.FENCE, Verb.START]
    assert [
        line.node for line in summarize(w) if not isinstance(line, ResourceLine)
    ] == [
        "n2",
        "n1",
    ]
