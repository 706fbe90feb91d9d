"""The view of a remote member: enough to guard its resources, and nothing else."""

from dataclasses import replace

from clusterd.model.agent import AgentName
from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.configuration import Configuration, NodeSettings
from clusterd.model.constraint import Order
from clusterd.model.resource import Clone, Group, Primitive, Release, Ruled
from clusterd.model.status import Hold, HoldKind
from clusterd.model.stop_plan import stop_plan
from clusterd.state.command import Configure, RemoveMember, SetAttributes, SetHold
from clusterd.state.held_resources import guard_rules, held_resources
from clusterd.state.remotes.projection import project, secrets_of
from clusterd.wire.command import state_from_bytes, state_to_bytes
from tests.unit.state.log import N1, N2, N3, a_primitive
from tests.unit.state.remotes.cluster import R1, R2, allow, with_remotes

APP = replace(
    a_primitive("app"),
    params={"password": "secret:app"},
    rules=(Ruled(params={"password": "secret:hidden-rule"}),),
)
CONFIGURATION = Configuration(
    nodes=(NodeSettings(name=R2, attributes={"rack": "hidden"}),),
    resources=(
        a_primitive("address", Release.KERNEL),
        replace(a_primitive("hidden-db"), params={"password": "secret:hidden"}),
        Clone(name="apps", child=Group(name="stack", members=(APP,)), maximum=1),
        Primitive(name="hidden-ipmi", agent=AgentName("fence", "", "fence_x")),
    ),
    constraints=(
        allow("address", R1),
        allow("apps", R1),
        allow("hidden-db", R2),
        allow("hidden-ipmi", R1),
        Order(name="first", first="address", then="hidden-db"),
        Order(name="second", first="hidden-db", then="apps"),
    ),
)


def _view(log):
    return project(log.state, R1, log.member(R1).raft_id)


def test_view_has_nothing_of_other_nodes_and_resources():
    log = with_remotes(CONFIGURATION)
    log.order(R2, "monitor", "hidden-db")
    for node in (N2, R2):
        change = AttributeChange(
            node=node, name="hidden", kind=AttributeKind.TRANSIENT, value="1"
        )
        log.accepted(SetAttributes(changes=(change,)))
        log.accepted(
            SetHold(hold=Hold(kind=HoldKind.STANDBY, node=node, author="hidden"))
        )
    log.accepted(SetHold(hold=Hold(kind=HoldKind.MAINTENANCE, resource="hidden-db")))

    view = _view(log)
    data = state_to_bytes(view)

    assert "hidden" not in repr(view)
    assert R2 not in repr(view)
    assert [each.name for each in view.members] == [N1, N2, N3, R1]
    assert secrets_of(view) == ("app",)
    assert state_from_bytes(data) == view


def test_guard_rules_and_stop_order_agree_with_the_whole_state():
    log = with_remotes(CONFIGURATION)
    log.order(R1, "monitor", "address", exclusive=True)

    view = _view(log)

    assert held_resources(view, R1).keys() == {"address", "app"}
    assert guard_rules(view, R1) == guard_rules(log.state, R1)
    plan = stop_plan(view.configuration)
    assert plan["app"].level < plan["address"].level


def test_resource_that_may_no_longer_run_there_keeps_only_the_parameters_in_use():
    log = with_remotes(CONFIGURATION)
    log.answer(log.order(R1, "monitor", "app", params={"password": "secret:old"}))

    log.accepted(
        Configure(text="", configuration=replace(CONFIGURATION, constraints=()))
    )

    view = _view(log)
    assert [each.name for each in view.configuration.resources] == ["apps"]
    assert secrets_of(view) == ("old",)


def test_removed_or_replaced_member_sees_only_the_voters():
    log = with_remotes(Configuration())
    member_id = log.member(R1).raft_id
    assert project(log.state, R1, member_id + 1).member(R1) is None

    log.accepted(RemoveMember(node=R1))

    assert [e.name for e in project(log.state, R1, member_id).members] == [N1, N2, N3]
