"""The resources for which a node resets itself."""

import pytest

from clusterd.model.agent import SCRIPT, AgentName
from clusterd.model.configuration import Configuration
from clusterd.model.reset_rule import reset_rule
from clusterd.model.resource import Clone, Primitive
from clusterd.model.result import OperationResult
from clusterd.model.status import NodeHistory

OWN = AgentName("ocf", "site", "Script")


@pytest.mark.parametrize(
    ("agent", "value", "resets"),
    [(SCRIPT, "Yes", False), (SCRIPT, "false", True), (OWN, "true", True)],
)
def test_ignore_errors_exempts_only_the_shipped_script_agent(agent, value, resets):
    hook = Primitive(name="hook", agent=agent, params={"ignore_errors": value})

    assert bool(reset_rule(Configuration(resources=(hook,)), "hook", None)) is resets


@pytest.mark.parametrize(
    ("last", "maximum", "resets"),
    [("start", None, False), ("promote", None, True), ("start", 1, True)],
)
def test_clone_instance_resets_only_if_it_has_a_successor(last, maximum, resets):
    child = Primitive(name="db", agent=OWN)
    clone = Clone(name="dbs", child=child, promotable=True, maximum=maximum)
    result = OperationResult(
        operation_id="1", node="n1", instance="db:0", operation=last
    )
    history = NodeHistory(node="n1", instance="db:0", last=result)

    assert bool(reset_rule(Configuration(resources=(clone,)), "db", history)) is resets
