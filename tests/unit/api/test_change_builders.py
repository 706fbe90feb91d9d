"""Requests to commands or refusals: pure, from the state alone."""

from dataclasses import replace

import pytest

from clusterd.api.change import Change
from clusterd.api.errors import RequestRefusedError
from clusterd.api.handlers import METHODS
from clusterd.api.handlers.fencing import build_confirm_off
from clusterd.api.preconditions import require_quorum_after_leave
from clusterd.api.protocol import Exit, Json, Request
from clusterd.model.membership import Proof
from clusterd.model.names import NodeName
from clusterd.model.status import Hold, HoldKind
from clusterd.state.command import (
    CleanUp,
    ClearHold,
    Release,
    RemoveMember,
    SetHold,
    SetVote,
    StartMove,
)
from clusterd.state.local_view import LocalView
from tests.fakes.backend import CONFIGURATION, FakeBackend

N1, N2, N3 = NodeName("n1"), NodeName("n2"), NodeName("n3")


def _door(*names: str, text: str = CONFIGURATION) -> FakeBackend:
    return FakeBackend.with_nodes(*(names or ("n1", "n2", "n3")), text=text)


def _ask(backend: FakeBackend, verb: str, **args: Json) -> Change:
    request = Request(verb=verb, args=args, author="alice")
    build = build_confirm_off if verb == "confirm-off" else METHODS[verb].build
    return build(request, backend.state(), backend.now_wall())


def _refusal(backend: FakeBackend, verb: str, **args: Json) -> tuple[str, Exit]:
    with pytest.raises(RequestRefusedError) as refused:
        _ask(backend, verb, **args)
    return refused.value.fault.code, refused.value.fault.exit


def test_standby_becomes_a_hold_with_author_and_end() -> None:
    """What lasts says who, why and until when."""
    backend = _door()
    until = backend.now_wall() + 60

    change = _ask(backend, "standby", nodes=["n2"], message="a\n b", until_wall=until)

    command = change.commands[0]
    assert isinstance(command, SetHold)
    hold = command.hold
    assert (hold.kind, hold.node, hold.author) == (HoldKind.STANDBY, N2, "alice")
    assert (hold.message, hold.until_wall) == ("a b", until)


def test_asking_twice_changes_nothing() -> None:
    """A no-op is told, not refused."""
    backend = _door()
    backend.commit(SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N2)))

    change = _ask(backend, "standby", nodes=["n2"])

    assert change.commands == ()
    assert change.summary == ("n2 is already in standby",)


def test_the_last_home_is_kept_unless_overridden() -> None:
    """CLI.md 6.6: E-LAST-HOME; the word says what is overridden."""
    backend = _door("n1")

    assert _refusal(backend, "standby", nodes=["n1"]) == ("E-LAST-HOME", Exit.NOT_SAFE)
    assert _ask(backend, "standby", nodes=["n1"], override=["last-home"]).commands


def test_all_nodes_at_once_are_a_last_home_too() -> None:
    """Each alone would be fine; together nothing could run."""
    code, _ = _refusal(_door(), "standby", nodes=["n1", "n2", "n3"])

    assert code == "E-LAST-HOME"


def test_online_ends_holds_of_the_node_only() -> None:
    """A hold of the whole cluster is not this node's."""
    backend = _door()
    backend.commit(SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N2)))
    backend.commit(SetHold(hold=Hold(kind=HoldKind.MAINTENANCE)))

    change = _ask(backend, "online", nodes=["n2", "n3"])

    assert [type(each) for each in change.commands] == [ClearHold]
    assert change.summary[1] == "n3 is neither in standby nor in maintenance"


def test_standby_by_configuration_is_not_ended_by_a_command() -> None:
    """It would come back with the next apply; say where it stands."""
    text = f"nodes: {{n2: {{standby: true}}}}\n{CONFIGURATION}"

    code, _ = _refusal(_door(text=text), "online", nodes=["n2"])

    assert code == "E-CONFIGURED"


def test_maintenance_is_switched_on_and_off_per_scope() -> None:
    """Off ends exactly what on began."""
    backend = _door()
    on = _ask(backend, "maintenance", on=True, resource="vip")
    backend.commit(on.commands[0])

    off = _ask(backend, "maintenance", on=False, resource="vip")
    elsewhere = _ask(backend, "maintenance", on=False)

    assert isinstance(off.commands[0], ClearHold)
    assert elsewhere.commands == ()


def test_a_move_knows_where_it_begins() -> None:
    """The source is where the resource is, not where the user thinks."""
    change = _ask(_door(), "move", resource="vip", node="n2")

    begun = change.commands[0]
    assert isinstance(begun, StartMove)
    assert (begun.move.source, begun.move.node) == (N1, N2)


def test_a_move_to_where_it_is_changes_nothing() -> None:
    """Idempotent for scripts."""
    change = _ask(_door(), "move", resource="vip", node="n1")

    assert (change.commands, change.summary) == ((), ("vip is already on n1",))


@pytest.mark.parametrize(
    ("verb", "args", "code", "exit_code"),
    [
        ("move", {"resource": "vpi"}, "E-UNKNOWN-RES", Exit.NOT_FOUND),
        ("move", {"resource": "vip", "node": "n7"}, "E-UNKNOWN-NODE", Exit.NOT_FOUND),
        ("move", {"resource": "haproxy-clone"}, "E-NOT-MOVABLE", Exit.REFUSED),
        ("move", {}, "E-USAGE", Exit.USAGE),
        ("move", {"resource": 7}, "E-USAGE", Exit.USAGE),
        ("standby", {}, "E-USAGE", Exit.USAGE),
        ("standby", {"nodes": "n1"}, "E-USAGE", Exit.USAGE),
        ("standby", {"nodes": ["n1"], "until_wall": 1.0}, "E-USAGE", Exit.USAGE),
        ("standby", {"nodes": ["n1"], "message": "x" * 501}, "E-USAGE", Exit.USAGE),
        ("maintenance", {"node": "n1", "resource": "vip"}, "E-USAGE", Exit.USAGE),
        ("confirm-off", {"node": "n2"}, "E-NOT-SAFE", Exit.NOT_SAFE),
        ("node-remove", {"node": "n2"}, "E-NOT-SAFE", Exit.NOT_SAFE),
        ("node-remove", {"node": "n9"}, "E-UNKNOWN-NODE", Exit.NOT_FOUND),
    ],
)
def test_what_cannot_be_is_refused_by_name(
    verb: str, args: dict[str, Json], code: str, exit_code: Exit
) -> None:
    """Stable code and exit for each way to be wrong."""
    assert _refusal(_door(), verb, **args) == (code, exit_code)


def test_a_move_to_a_node_that_cannot_run_it_is_refused() -> None:
    """Lost and standby nodes are named with the way out."""
    backend = _door()
    backend.lose("n3")
    backend.commit(SetHold(hold=Hold(kind=HoldKind.STANDBY, node=N2)))

    assert _refusal(backend, "move", resource="vip", node="n3")[0] == "E-NODE"
    assert _refusal(backend, "move", resource="vip", node="n2")[0] == "E-NODE"


def test_confirming_a_lost_node_releases_its_session() -> None:
    """The operator's word is the proof."""
    backend = _door()
    backend.lose("n2")

    command = _ask(backend, "confirm-off", node="n2").commands[0]

    assert isinstance(command, Release)
    assert (command.node, command.proof) == (N2, Proof.CONFIRMED)


def test_a_node_that_does_not_live_may_be_removed() -> None:
    """Whether it may still hold something is judged when it is applied."""
    backend = _door()
    backend.lose("n2")

    command = _ask(backend, "node-remove", node="n2").commands[0]

    assert isinstance(command, RemoveMember)
    assert command.node == N2


def test_a_vote_is_taken_and_given_back() -> None:
    """What is so already needs no entry in the log."""
    backend = _door()

    taken = _ask(backend, "vote", node="n2", on=False)
    (command,) = taken.commands
    assert isinstance(command, SetVote)
    assert (command.node, command.has_vote) == (N2, False)
    backend.commit(command)

    assert _ask(backend, "vote", node="n2", on=False).commands == ()
    assert _ask(backend, "vote", node="n2").summary == ("n2 has a vote",)


def test_a_vote_stays_while_an_older_version_may_come_back() -> None:
    """It would stop at what it does not know."""
    backend = _door()
    state = replace(backend.state(), format=0)
    request = Request(verb="vote", args={"node": "n2", "on": False})

    with pytest.raises(RequestRefusedError, match="older version"):
        METHODS["vote"].build(request, state, 0.0)


def test_cleanup_without_names_means_everything() -> None:
    """One command after a bad night."""
    command = _ask(_door(), "cleanup").commands[0]

    assert isinstance(command, CleanUp)
    assert (command.resource, command.node) == (None, None)


@pytest.mark.parametrize(
    ("heard", "is_allowed"),
    [
        pytest.param({N2: 0.1, N3: 0.1}, True, id="two of two stay"),
        pytest.param({N2: 0.1}, False, id="one of two is no majority"),
    ],
)
def test_leaving_must_leave_a_majority(
    heard: dict[NodeName, float],
    is_allowed: bool,  # noqa: FBT001
) -> None:
    """Otherwise the rest could never agree on anything again."""
    live = LocalView(
        node=N1, has_quorum=True, heartbeat_ages=heard, voters=frozenset({N1, N2, N3})
    )

    if is_allowed:
        require_quorum_after_leave(live)
    else:
        with pytest.raises(RequestRefusedError, match="E-LAST-VOTER"):
            require_quorum_after_leave(live)


FENCED = """
resources:
  power: {agent: "fence:fence_ipmilan", params: {ip: 192.0.2.9}}
"""


def test_a_fencing_must_leave_a_majority_too() -> None:
    """Unless that is overridden by name; a lost node is no loss."""
    backend = _door("n1", "n2", "n3", text=FENCED)
    assert _ask(backend, "fence", node="n2").commands

    backend.lose("n3")

    assert _refusal(backend, "fence", node="n2") == ("E-LAST-VOTER", Exit.NOT_SAFE)
    assert _ask(backend, "fence", node="n2", override=["quorum"]).commands
    assert _ask(backend, "fence", node="n3").commands


def test_a_restart_is_one_transition_that_leaves_nothing_behind() -> None:
    """Stop and start in the right order with what depends on it, then silence."""
    order = "  order:\n    - {first: haproxy-clone, then: vip}\n"
    backend = _door(text=CONFIGURATION + order)
    home = next(node for node, name in backend.running if name == "vip")

    change = _ask(backend, "restart", resource="haproxy", node=home)
    begun = backend.state().index
    for command in change.commands:
        backend.commit(command)
    backend.settle()

    done = [
        (each.resource.partition(":")[0], each.kind)
        for each in backend.state().history
        if each.index > begun and each.kind in ("stopped", "started")
    ]
    assert done == [
        ("vip", "stopped"),
        ("haproxy", "stopped"),
        ("haproxy", "started"),
        ("vip", "started"),
    ]


def test_what_does_not_run_is_not_restarted() -> None:
    """Nobody waits for a restart that never comes."""
    backend = _door()
    home = next(node for node, name in backend.running if name == "vip")
    other = "n2" if home != "n2" else "n3"

    assert (
        _refusal(backend, "restart", resource="vip", node=other)[0] == "E-NOT-RUNNING"
    )
    assert _refusal(backend, "reload", resource="vip")[0] == "E-NO-RELOAD"


def test_a_pin_lasts_until_it_is_taken_back() -> None:
    """The same again is no change; another end is."""
    backend = _door()
    until = backend.now_wall() + 60
    pinned = _ask(backend, "pin", resource="vip", node="n3", until_wall=until)
    backend.commit(pinned.commands[0])
    backend.settle()

    assert ("n3", "vip") in backend.running
    again = _ask(backend, "pin", resource="vip", node="n3", until_wall=until)
    assert again.commands == ()
    assert _ask(backend, "pin", resource="vip", node="n3").commands != ()
    assert len(_ask(backend, "unpin", resource="vip").commands) == 1
