"""The commands that a remote member may submit."""

from dataclasses import replace

import pytest

from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.fencing import FenceAction
from clusterd.model.result import ExitCode, Outcome
from clusterd.model.status import Hold, HoldKind
from clusterd.state import attributes
from clusterd.state import command as commands
from clusterd.state.command import ClearHold, Record, SetAttributes, SetHold
from clusterd.state.remotes.authorization import ATTRIBUTES_MAX, TEXT_MAX, authorize
from clusterd.state.reply import Accepted, Refusal, Refused
from tests.unit.state.log import CONFIGURATION, N1, WEB, a_result
from tests.unit.state.remotes.cluster import R1, R2, allow, with_remotes

STANDBY = Hold(kind=HoldKind.STANDBY, node=R1, author="alice")


@pytest.fixture
def log():
    constraints = (allow("webs", R1), allow("webs", R2))
    return with_remotes(replace(CONFIGURATION, constraints=constraints))


def _authorize(log, command):
    return authorize(log.state, log.member(R1), command, 77.0)


def _is_forbidden(log, command):
    reply = _authorize(log, command)
    return isinstance(reply, Refused) and reply.why is Refusal.FORBIDDEN


def _attribute(name="ping", value="1", kind=AttributeKind.TRANSIENT, node=R1):
    change = AttributeChange(node=node, name=name, kind=kind, value=value)
    return SetAttributes(changes=(change,), author="root", dampen=9.0)


def test_result_is_rebuilt_from_the_dispatched_operation(log):
    probe = log.order(R1, "monitor", WEB, expected=7, digest="real")
    claimed = replace(
        a_result(probe, ExitCode.NOT_CONFIGURED),
        operation="stop",
        interval=3.0,
        digest="forged",
        peer=N1,
        reason="\x1b[2Jgone",
        output="x" * 9999,
        finished_wall=float("inf"),
        duration=float("nan"),
    )

    assert _authorize(log, Record(results=(claimed,))).results == (
        replace(
            a_result(probe, ExitCode.GENERIC_ERROR),
            digest="real",
            reason=" [2Jgone",
            output="x" * TEXT_MAX,
            finished_wall=2**33,
        ),
    )


def test_results_that_nobody_awaits_are_not_proposed(log):
    start = log.order(R1, "start", WEB)
    foreign = log.order(R2, "start", WEB)
    results = (
        replace(a_result(foreign), node=R1),
        a_result(start, outcome=Outcome.PENDING),
        replace(a_result(start), operation_id=f"{start.operation_id}@noticed"),
    )

    assert _authorize(log, Record(results=results)) == Accepted(index=log.state.index)


def test_results_of_another_node_and_oversized_batches_are_refused(log):
    own, foreign = (a_result(log.order(each, "start", WEB)) for each in (R1, R2))

    assert _is_forbidden(log, Record(results=(own, foreign)))
    assert _is_forbidden(log, Record(results=(own,) * 33))


def test_receiver_sets_author_and_time_of_an_attribute(log):
    command = _attribute()

    assert _authorize(log, command) == SetAttributes(
        changes=command.changes, author="remote:r1", wall=77.0
    )


@pytest.mark.parametrize(
    "command",
    [
        *(
            _attribute(kind=each)
            for each in AttributeKind
            if not each.ends_with_session
        ),
        _attribute(node=R2),
        _attribute(name="standby"),
        _attribute(name="#health-disk", value="1000"),
        _attribute(name=""),
        _attribute(name="two\nlines"),
        _attribute(value="x" * (TEXT_MAX + 1)),
        SetHold(hold=replace(STANDBY, node=R2)),
        SetHold(hold=replace(STANDBY, kind=HoldKind.MAINTENANCE)),
        ClearHold(node=R1),
        ClearHold(kind=HoldKind.STANDBY),
        commands.RemoveMember(node=R2),
    ],
)
def test_change_beyond_its_own_status_is_refused(log, command):
    assert _is_forbidden(log, command)


def test_number_of_attributes_is_limited(log):
    for number in range(ATTRIBUTES_MAX):
        log.accepted(_authorize(log, _attribute(name=f"a{number}")))

    assert _is_forbidden(log, _attribute(name="one-more"))
    assert not _is_forbidden(log, _attribute(name="a0", value="2"))


def test_remote_ends_its_own_standby_but_not_that_of_an_operator(log):
    end = ClearHold(kind=HoldKind.STANDBY, node=R1)
    log.accepted(_authorize(log, SetHold(hold=STANDBY)))
    log.accepted(_authorize(log, end))
    assert log.state.status.holds == ()

    log.accepted(SetHold(hold=STANDBY))

    assert isinstance(_authorize(log, SetHold(hold=STANDBY)), Accepted)
    assert _is_forbidden(log, end)


def test_remote_cannot_leave_to_avoid_its_fencing(log):
    log.accepted(commands.StartFencing(target=R1, action=FenceAction.OFF, reason="x"))

    assert isinstance(_authorize(log, commands.RemoveMember(node=R1)), Refused)


def test_event_is_accepted_only_while_the_resource_is_started(log):
    start = log.do(R1, "start", WEB)
    died = replace(
        a_result(start, ExitCode.GENERIC_ERROR),
        operation_id=f"{start.operation_id}@noticed",
    )
    assert isinstance(_authorize(log, Record(results=(died,))), Record)

    log.do(R1, "stop", WEB)

    assert isinstance(_authorize(log, Record(results=(died,))), Accepted)


def test_attribute_cannot_be_set_in_the_name_of_a_foreign_resource(log):
    log.do(R1, "start", WEB)

    own, foreign = (replace(_attribute(), agent=each) for each in (WEB, "db"))

    assert (_authorize(log, own).agent, _authorize(log, foreign).agent) == (WEB, "")


def test_attributes_of_remotes_leave_room_for_those_of_full_members(log):
    log.accepted(_authorize(log, _attribute()))
    changes = tuple(
        AttributeChange(node=N1, name=f"a{n}", kind=AttributeKind.PERMANENT, value="1")
        for n in range(attributes.ATTRIBUTES_MAX)
    )

    log.accepted(SetAttributes(changes=changes))

    assert len(log.state.status.attributes) == attributes.ATTRIBUTES_MAX + 1
