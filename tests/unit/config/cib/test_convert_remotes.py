"""Importing Pacemaker Remote and guest nodes as remote members."""

import pytest

from clusterd.config.cib.convert import ImportResult, import_cib
from clusterd.config.loader import load
from clusterd.config.writer import write
from clusterd.model.configuration import NodeKind
from clusterd.model.constraint import Order, OrderKind
from clusterd.model.names import NodeName
from clusterd.model.remote_placement import resources_on
from clusterd.model.status import Status

DUMMY = 'class="ocf" provider="heartbeat" type="Dummy"'
RESOURCES = f"""
<primitive id="r1" class="ocf" provider="pacemaker" type="remote">
  <meta_attributes id="m1"><nvpair id="p1" name="target-role" value="Stopped"/>
  </meta_attributes>
</primitive>
<primitive id="vm" {DUMMY}>
  <meta_attributes id="m2">
    <nvpair id="p2" name="remote-node" value="g1"/>
    <nvpair id="p3" name="remote-addr" value="192.0.2.9"/>
  </meta_attributes>
</primitive>
<primitive id="app" {DUMMY}/>
<primitive id="fencer" class="stonith" type="fence_dummy"/>
"""


def imported(constraints: str = "", *, symmetric: bool = True) -> ImportResult:
    result = import_cib(
        f"""<cib validate-with="pacemaker-3.0"><configuration>
        <crm_config><cluster_property_set id="o">
          <nvpair id="s" name="symmetric-cluster" value="{str(symmetric).lower()}"/>
        </cluster_property_set></crm_config>
        <nodes><node id="1" uname="n1"/></nodes>
        <resources>{RESOURCES}</resources><constraints>{constraints}</constraints>
        </configuration><status/></cib>""".encode()
    )
    again = load(write(result.configuration), file="imported", metadata=None)
    assert again.configuration == result.configuration
    assert not result.configuration.properties.tolerant
    return result


def rule(score: str, test: str, more: str = "") -> str:
    attribute, operation, *value = test.split()
    values = "".join(f'value="{each}"' for each in value)
    return f"""<rsc_location id="l" rsc="app" {more}><rule id="l-r" score="{score}">
      <expression id="l-e" attribute="{attribute}" operation="{operation}" {values}/>
    </rule></rsc_location>"""


def hosts_of_app(result: ImportResult) -> list[str]:
    return [
        each
        for each in map(NodeName, ("r1", "g1"))
        if "app" in resources_on(result.configuration, Status(), each)
    ]


def losses(result: ImportResult) -> str:
    return "\n".join(each.text for each in result.report if each.is_loss)


def test_nodes_become_remote_members_without_connections() -> None:
    result = imported()
    configuration = result.configuration
    remotes = [e for e in configuration.nodes if e.kind is NodeKind.REMOTE]
    assert [(e.name, e.standby) for e in remotes] == [("r1", True), ("g1", False)]
    assert [each.name for each in configuration.resources] == ["vm", "app", "fencer"]
    meta = configuration.resources[0].meta
    assert (meta.remote_node, meta.extra) == (None, {})
    assert resources_on(configuration, Status(), NodeName("r1")) == {"vm", "app"}
    assert resources_on(configuration, Status(), NodeName("g1")) == {"app"}
    assert "the fencing of guest `g1` by a restart of `vm`" in losses(result)


@pytest.mark.parametrize(
    ("constraint", "symmetric", "hosts"),
    [
        ("", False, []),
        (rule("-INFINITY", "#kind ne cluster"), True, []),
        (rule("-INFINITY", "#kind eq container"), True, ["r1"]),
        (rule("-INFINITY", "#kind eq remote"), True, ["g1"]),
        (rule("-INFINITY", "ping not_defined"), True, ["r1", "g1"]),
        (rule("0", "#uname eq g1", 'resource-discovery="exclusive"'), True, ["g1"]),
        (rule("100", "#uname ne g1"), False, ["r1"]),
    ],
)
def test_selection_keeps_the_placement(
    constraint: str, *, symmetric: bool, hosts: list[str]
) -> None:
    assert hosts_of_app(imported(constraint, symmetric=symmetric)) == hosts


def test_placement_by_a_transient_attribute_is_reported_as_lost() -> None:
    result = imported(rule("100", "ready eq yes"), symmetric=False)
    assert hosts_of_app(result) == []
    assert "the placement of `app` on `r1` by an attribute" in losses(result)


@pytest.mark.parametrize(
    ("constraint", "kinds"),
    [
        (rule("-INFINITY", "#uname ne g1"), [OrderKind.MANDATORY]),
        (rule("100", "#uname eq g1"), [OrderKind.OPTIONAL]),
        ("", []),
    ],
)
def test_resources_of_a_guest_are_ordered_after_its_vm(
    constraint: str, kinds: list[OrderKind]
) -> None:
    constraints = imported(constraint).configuration.constraints
    orders = [each for each in constraints if isinstance(each, Order)]
    assert [(e.first, e.then, e.kind) for e in orders] == [
        ("vm", "app", e) for e in kinds
    ]


def test_constraints_on_a_connection_are_removed_and_reported() -> None:
    result = imported(
        '<rsc_location id="l" rsc="r1" node="n1" score="5"/>'
        '<rsc_order id="then-app" first="r1" then="app"/>'
    )
    names = [each.name for each in result.configuration.constraints]
    assert names == ["remote-r1", "remote-g1"]
    assert "`then-app` that refers to a connection resource" in losses(result)
