"""Opt-in placement on remote members, in the plan of a whole cluster."""

from dataclasses import replace

from clusterd.model.attribute import AttributeKind, NodeAttribute
from clusterd.model.cib import Expression
from clusterd.model.configuration import NodeSettings
from clusterd.model.constraint import Constraint, Discovery, RuledLocation
from clusterd.model.membership import MemberState
from clusterd.model.names import ConstraintName, NodeName, ResourceName
from clusterd.model.result import ExitCode
from clusterd.model.score import INFINITY
from clusterd.model.status import Hold, HoldKind, Move, Operation
from clusterd.state.command import SetHold, StartMove
from tests.unit.policy.cluster import (
    Cluster,
    clone,
    cluster,
    group,
    hold,
    lines,
    location,
    monitor,
    primitive,
    together,
)
from tests.unit.state.log import N1, N2, VIP, admitted

C1, C2 = NodeName("c1"), NodeName("c2")


def where(resource: str, test: Expression, score: int = 0) -> RuledLocation:
    name = ConstraintName(f"{resource}-{test.attribute}")
    return RuledLocation(
        name=name, resource=ResourceName(resource), when=test, score=score
    )


COMPUTE = where("novas", Expression(attribute="role", operation="eq", value="compute"))


def site(*constraints: Constraint) -> Cluster:
    found = cluster(
        ("n1", "n2", C1, C2),
        (
            primitive("vip", monitor()),
            group("stack", primitive("disk"), primitive("app")),
            clone("apis", primitive("api", monitor())),
            clone("novas", primitive("nova", monitor(), key="old")),
        ),
        (COMPUTE, *constraints),
        settings=[
            NodeSettings(name=e, attributes={"role": "compute"}) for e in (C1, C2)
        ],
    )
    found.remotes = {C1, C2}
    return found


def touched(found: Cluster, node: str) -> set[str]:
    return {
        h.instance.partition(":")[0] for h in found.status.histories_on(NodeName(node))
    }


def set_by_itself(found: Cluster, name: str, value: str) -> None:
    kind = AttributeKind.TRANSIENT
    attribute = NodeAttribute(node=C1, name=name, kind=kind, value=value)
    found.status = replace(found.status, attributes=(attribute,))


def test_only_selected_resources_are_placed_and_probed() -> None:
    found = site().settle()
    assert touched(found, C1) == {"nova"}
    assert found.places("nova") == [C1, C2, "n1", "n2"]
    instances = [e.instance for e in found.plan().placements]
    assert [e for e in instances if e.startswith("api")] == ["api:0", "api:1"]


def test_negative_test_with_exclusive_discovery_probes_nothing() -> None:
    rule = where("vip", Expression(attribute="#uname", operation="ne", value="n1"), 100)
    found = site(replace(rule, discovery=Discovery.EXCLUSIVE)).settle()
    assert touched(found, C1) == {"nova"}
    assert found.places("vip") == ["n2"]


def test_pin_does_not_select_and_the_score_says_what_does() -> None:
    found = site()
    pin = Hold(kind=HoldKind.PIN, resource=ResourceName("stack"), node=C1)
    found.status = hold(found.status, pin)
    assert touched(found.settle(), C1) == {"nova"}
    placement = next(e for e in found.plan().placements if e.instance == "app")
    sources = [p.source for s in placement.scores if s.node == C1 for p in s.parts]
    assert "to allow it: clusterctl constraint location stack prefers c1=0" in sources


def test_selected_singleton_runs_on_a_remote_and_waits_for_its_release() -> None:
    found = site(location("vip", C1)).settle()
    assert found.places("vip") == [C1]
    found.members[C1] = MemberState.LOST
    assert "after 1" in next(e for e in lines(found.plan()) if "start vip" in e)


def test_failover_does_not_wait_for_a_lost_remote_that_is_not_selected() -> None:
    found = site(location("vip", "n1", 10)).settle()
    found.members["n1"] = found.members[C1] = MemberState.LOST
    actions = found.plan().actions
    start = next(e for e in actions if e.instance == "vip")
    assert [actions[number - 1].node for number in start.after] == ["n1"]


def test_deselected_instance_stops_with_the_parameters_it_knows() -> None:
    found = site().settle()
    changed = clone("novas", primitive("nova", monitor(), key="new"))
    found.configuration = replace(
        found.configuration,
        nodes=found.configuration.nodes[1:],
        resources=(*found.configuration.resources[:-1], changed),
    )
    sent = [e.operation for e in found.plan().actions if e.node == C1 and e.operation]
    assert [(e.operation, e.params) for e in sent] == [("stop", {"key": "old"})]
    assert found.settle().places("nova") == [C2, "n1", "n2"]


def test_own_attribute_repels_but_does_not_shadow_a_label() -> None:
    dead = where(
        "novas", Expression(attribute="ping", operation="eq", value="0"), -INFINITY
    )
    found = site(
        dead, where("vip", Expression(attribute="role", operation="eq", value="x"), 9)
    )
    set_by_itself(found, "role", "x")
    assert touched(found.settle(), C1) == {"nova"}
    set_by_itself(found, "ping", "0")
    assert C1 not in found.settle().places("nova")


def test_own_attribute_does_not_end_a_standby() -> None:
    found = site()
    found.status = hold(found.status, Hold(kind=HoldKind.STANDBY, node=C1))
    set_by_itself(found, "standby", "false")
    assert C1 not in found.settle().places("nova")


def test_dependent_that_stays_off_remotes_does_not_take_the_clone_along() -> None:
    assert C1 in site(together("vip", "novas")).settle().places("nova")


def test_failed_start_on_one_remote_leaves_the_others_running() -> None:
    def fault(operation: Operation) -> ExitCode | None:
        is_its = (operation.node, operation.operation) == (C1, "start")
        return ExitCode.GENERIC_ERROR if is_its else None

    found = site()
    found.fault = fault
    assert found.settle().places("nova") == [C2, "n1", "n2"]


def test_log_refuses_pin_move_and_operations_for_an_unselected_remote() -> None:
    log = admitted(N1, N2)
    log.state = log.state.with_member(replace(log.member(N2), is_remote=True))
    pin = SetHold(hold=Hold(kind=HoldKind.PIN, resource=VIP, node=N2))
    for command in (pin, StartMove(move=Move(resource=VIP, node=N2, source=N1))):
        assert log.refused(command).hint.endswith("location vip prefers n2=0")
    for task in ("monitor", "start", "stop"):
        assert not log.is_ordered(log.order(N2, task, "web:0"))


def test_log_accepts_a_stop_of_what_still_runs_on_a_remote() -> None:
    log = admitted(N1, N2)
    log.do(N2, "start", "web:0")
    log.state = log.state.with_member(replace(log.member(N2), is_remote=True))
    assert not log.is_ordered(log.order(N2, "start", "web:0"))
    assert log.is_ordered(log.order(N2, "stop", "web:0"))
