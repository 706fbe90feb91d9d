"""Bans by location rules on node attributes."""

from dataclasses import replace

import pytest

from clusterd.model.cib import Condition, Expression, Rule
from clusterd.model.configuration import Configuration, NodeSettings, Properties, Tag
from clusterd.model.constraint import Location, RuledLocation
from clusterd.model.names import ConstraintName, ResourceName
from clusterd.model.resource import Role
from clusterd.model.score import INFINITY
from clusterd.state.bans import is_banned
from clusterd.state.replicated import Replicated
from tests.unit.state.log import DB, N1, N2, a_primitive

CONTROL = Expression(attribute="role", operation="eq", value="control")
OTHER = Expression(attribute="role", operation="ne", value="control")
NODES = (
    NodeSettings(name=N1, attributes={"role": "Control"}),
    NodeSettings(name=N2, attributes={"role": "compute"}),
)


def _banned(
    location: Location | RuledLocation, *, symmetric: bool
) -> tuple[bool, bool]:
    """Tell whether a control node and a compute node are banned."""
    configuration = Configuration(
        properties=Properties(symmetric=symmetric),
        nodes=NODES,
        resources=(a_primitive(DB),),
        constraints=(location,),
        tags=(Tag(name="all", members=(DB,)),),
    )
    state = replace(Replicated(), configuration=configuration)
    db = configuration.resources[0]
    return is_banned(db, N1, state), is_banned(db, N2, state)


def _location(when: Condition, score: int, name: str = "all") -> RuledLocation:
    return RuledLocation(
        name=ConstraintName("where"),
        resource=ResourceName(name),
        when=when,
        score=score,
    )


@pytest.mark.parametrize(
    ("when", "expected"),
    [
        (CONTROL, (False, True)),
        (OTHER, (True, False)),
        (Rule(conditions=(CONTROL,)), (False, True)),
        (Rule(boolean_op="or", conditions=(CONTROL, OTHER)), (False, False)),
        (Rule(boolean_op="and", conditions=(CONTROL, OTHER)), (True, True)),
        (Expression(attribute="#uname", operation="eq", value="n2"), (True, False)),
        (Expression(attribute="rack", operation="not_defined"), (False, False)),
    ],
)
def test_opt_in_cluster_allows_only_nodes_that_match_a_rule(
    when: Condition, expected: tuple[bool, bool]
) -> None:
    assert _banned(_location(when, 0), symmetric=False) == expected


def test_rule_bans_nodes_in_a_symmetric_cluster() -> None:
    assert _banned(_location(OTHER, -INFINITY), symmetric=True) == (False, True)
    assert _banned(_location(OTHER, -INFINITY, "db"), symmetric=True) == (False, True)
    assert _banned(_location(OTHER, -INFINITY, "web"), symmetric=True) == (False, False)


def test_ban_of_the_promoted_role_does_not_keep_instances_off_a_node() -> None:
    ban = Location(name=ConstraintName("ban"), resource=DB, node=N2, score=-INFINITY)

    assert _banned(ban, symmetric=True) == (False, True)
    assert _banned(replace(ban, role=Role.PROMOTED), symmetric=True) == (False, False)
