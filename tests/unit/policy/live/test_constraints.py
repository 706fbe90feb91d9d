"""Converting every kind of constraint to a CIB."""

import pytest

from clusterd.model.cib import CibConstraint, Expression, Rule
from clusterd.model.constraint import (
    Colocation,
    Constraint,
    Discovery,
    Location,
    LossPolicy,
    Order,
    OrderKind,
    ResourceSet,
    RuledLocation,
    SetColocation,
    SetOrder,
    Ticket,
)
from clusterd.model.names import ConstraintName, NodeName, ResourceName
from clusterd.model.resource import Role
from clusterd.model.score import INFINITY
from clusterd.policy.live.cib import to_cib
from tests.unit.policy.cluster import cluster, primitive

C = ConstraintName("c")
A, B = ResourceName("a"), ResourceName("b")
BOTH = (ResourceSet(members=(A, B), sequential=False, role=Role.PROMOTED),)


def written(constraint: Constraint) -> CibConstraint:
    """Return the CIB form of a constraint."""
    live = cluster(["n1"], [primitive("a"), primitive("b")], [constraint])
    (found,) = to_cib(live.state()).constraints
    return found


@pytest.mark.parametrize(
    ("constraint", "kind", "said"),
    [
        pytest.param(
            Location(
                name=C,
                resource=A,
                node=NodeName("n1"),
                score=-INFINITY,
                discovery=Discovery.NEVER,
            ),
            "rsc_location",
            {
                "rsc": "a",
                "node": "n1",
                "score": "-INFINITY",
                "resource-discovery": "never",
            },
            id="location",
        ),
        pytest.param(
            Colocation(
                name=C,
                resource=A,
                with_resource=B,
                score=5,
                with_role=Role.PROMOTED,
                node_attribute="rack",
                influence=False,
            ),
            "rsc_colocation",
            {
                "rsc": "a",
                "with-rsc": "b",
                "score": "5",
                "with-rsc-role": "Promoted",
                "node-attribute": "rack",
                "influence": "false",
            },
            id="colocation",
        ),
        pytest.param(
            Order(name=C, first=A, then=B, then_action="promote", require_all=False),
            "rsc_order",
            {
                "first": "a",
                "first-action": "start",
                "then": "b",
                "then-action": "promote",
                "kind": "Mandatory",
                "symmetrical": "true",
                "require-all": "false",
            },
            id="order",
        ),
        pytest.param(
            SetOrder(name=C, sets=BOTH, kind=OrderKind.SERIALIZE),
            "rsc_order",
            {"kind": "Serialize"},
            id="what is serialized has no direction",
        ),
        pytest.param(
            SetColocation(name=C, sets=BOTH, score=INFINITY),
            "rsc_colocation",
            {"score": "INFINITY"},
            id="sets together",
        ),
        pytest.param(
            Ticket(name=C, ticket="t", resource=A, loss_policy=LossPolicy.FREEZE),
            "rsc_ticket",
            {"rsc": "a", "ticket": "t", "loss-policy": "freeze"},
            id="ticket",
        ),
    ],
)
def test_constraint_has_only_the_attributes_that_are_set(
    constraint: Constraint, kind: str, said: dict[str, str]
) -> None:
    found = written(constraint)

    assert (found.kind, found.id, dict(found.attributes)) == (kind, "c", said)


def test_sets_keep_their_member_order() -> None:
    """Rule INP-111."""
    (found,) = written(SetColocation(name=C, sets=BOTH)).sets

    assert found.members == ("a", "b")
    assert (found.get("sequential"), found.get("role")) == ("false", "Promoted")


def test_rule_carries_score_and_role() -> None:
    """Rule INP-109."""
    when = Expression(attribute="rack", operation="eq", value="3")
    ruled = RuledLocation(name=C, resource=A, when=when, score=7, role=Role.PROMOTED)

    found = written(ruled)

    assert found.rule == Rule(
        id="c-rule",
        boolean_op="and",
        score="7",
        role="Promoted",
        conditions=(when,),
    )
    assert found.get("score") is None
