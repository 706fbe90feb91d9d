"""Which attributes the scheduler reads."""

from dataclasses import replace

import pytest

from clusterd.coordinator.attribute_readers import attribute_readers
from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.cib import CibConstraint, Expression, Rule
from clusterd.model.configuration import (
    Configuration,
    HealthStrategy,
    OperationDefaults,
    PlacementStrategy,
    Properties,
)
from clusterd.model.constraint import (
    Colocation,
    ResourceSet,
    RuledLocation,
    SetColocation,
    Ticket,
)
from clusterd.model.resource import Clone, Group, OperationSpec, Ruled
from clusterd.model.status import Hold, HoldKind
from tests.unit.state.log import DB, N1, VIP, a_primitive

PLAIN = Configuration(resources=(a_primitive(VIP), a_primitive(DB)))
TEST = Rule(conditions=(Expression(attribute="x", operation="defined"),))
RULES = (Ruled(when=TEST),)
BY_PATTERN = Expression(attribute="x-%1", operation="defined")
OPERATION = OperationSpec(name="start", rules=RULES)
SETS = (ResourceSet(members=(VIP, DB)),)


def is_read(configuration, name, kind=AttributeKind.TRANSIENT, holds=()) -> bool:
    change = AttributeChange(node=N1, name=name, kind=kind, value="1")
    return bool(attribute_readers(configuration, holds).of(change))


def constrained(kind, **fields) -> Configuration:
    return replace(PLAIN, constraints=(kind(name="c", **fields),))


def only(resource) -> Configuration:
    return Configuration(resources=(resource,))


def with_properties(**fields) -> Configuration:
    return replace(PLAIN, properties=Properties(**fields))


@pytest.mark.parametrize(
    ("name", "configuration"),
    [
        ("x", constrained(RuledLocation, resource=VIP, when=TEST)),
        ("x", constrained(RuledLocation, resource=VIP, score_attribute="x")),
        ("x-ip", constrained(RuledLocation, pattern="v(.*)", when=BY_PATTERN)),
        (
            "x",
            constrained(Colocation, resource=VIP, with_resource=DB, node_attribute="x"),
        ),
        ("x", constrained(SetColocation, sets=SETS, node_attribute="x")),
        ("x", only(replace(a_primitive(DB), rules=RULES))),
        ("x", only(replace(a_primitive(DB), operations=(OPERATION,)))),
        ("x", only(Group(name="g", members=(a_primitive(DB),), rules=RULES))),
        ("x", only(Clone(name="c", child=a_primitive(DB), rules=RULES))),
        ("x", replace(PLAIN, resource_default_rules=RULES)),
        ("x", replace(PLAIN, operation_defaults=OperationDefaults(rules=RULES))),
        ("master-db", only(Clone(name="c", child=a_primitive(DB), promotable=True))),
        ("#health-x", with_properties(health_strategy=HealthStrategy.ONLY_GREEN)),
        ("#health-x", with_properties(extra={"node-health-strategy": "custom"})),
    ],
)
def test_attribute_is_read_only_if_the_configuration_uses_it(name, configuration):
    assert is_read(configuration, name)
    assert is_read(configuration, name, AttributeKind.PERMANENT)
    assert not is_read(configuration, name, AttributeKind.PRIVATE)
    assert not is_read(configuration, "y")
    assert not is_read(PLAIN, name)


@pytest.mark.parametrize(
    "name", ["standby", "maintenance", "terminate", "shutdown", "#node-unfenced"]
)
def test_built_in_attribute_is_always_read(name):
    assert is_read(PLAIN, name)


def test_runtime_constraint_reads_its_attributes():
    constraint = CibConstraint(kind="rsc_location", rule=TEST)
    hold = Hold(kind=HoldKind.CONSTRAINT, resource=DB, constraint=constraint)

    assert is_read(PLAIN, "x", holds=(hold,))


def test_ticket_is_read_only_by_its_constraint():
    configuration = constrained(Ticket, ticket="site", resource=DB)

    assert is_read(configuration, "site", AttributeKind.TICKET)
    assert not is_read(configuration, "other", AttributeKind.TICKET)


@pytest.mark.parametrize(
    ("name", "kind"),
    [("cpu", AttributeKind.UTILIZATION), ("db/cpu", AttributeKind.NEED)],
)
def test_utilization_is_read_only_with_a_placement_strategy(name, kind):
    balanced = with_properties(placement_strategy=PlacementStrategy.BALANCED)

    assert is_read(balanced, name, kind)
    assert not is_read(PLAIN, name, kind)
