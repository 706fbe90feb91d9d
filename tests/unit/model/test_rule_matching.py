"""The three-valued rule evaluator, compared with that of the scheduler."""

from collections import Counter
from random import Random

import pytest

from clusterd.model.agent import AgentName
from clusterd.model.cib import (
    Condition,
    DateExpression,
    Expression,
    Malformed,
    OperationExpression,
    ResourceExpression,
    Rule,
)
from clusterd.model.resource import OperationSpec
from clusterd.model.rule_matching import ORDERINGS, RuleFacts, evaluate
from clusterd.policy.unpack.rules import rules_pass
from clusterd.policy.world.enums import Kind, NodeKind
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from tests.unit.policy.unpack.builders import unpacked

NAMES = ("tier", "rack", "db-site")
VALUES = ("1", "2", "10", "1.5", "1.10", "a", "A", "")
AGENTS = (AgentName("ocf", "test", "Dummy"), AgentName("fence", "", "fence_x"))
SUBMATCHES = ("db-1", "db")
TRUE = Expression(attribute="tier", operation="lt", value="10")
FALSE = Expression(attribute="tier", operation="not_defined")
UNKNOWN = Expression(attribute="rack", operation="defined")


def _condition(random: Random, depth: int) -> Condition:
    """Return a condition, which may be invalid."""
    pick = random.choice
    if depth and random.random() < 0.6:
        return Rule(
            boolean_op=pick((None, "and", "or", "or", "OR", "xor")),
            conditions=tuple(
                _condition(random, depth - 1) for _ in range(random.randrange(4))
            ),
        )
    if random.random() < 0.6:
        return Expression(
            attribute=pick((*NAMES, *NAMES, "%1-site", "", None)),
            operation=pick((*ORDERINGS, "defined", "not_defined", "like", None)),
            value=pick((*VALUES, None, None)),
            type=pick((None, None, "string", "integer", "number", "version", "x")),
            value_source=pick((None, None, None, "literal", "param", "meta", "x")),
        )
    return pick(
        (
            ResourceExpression(
                standard=pick((None, "ocf", "stonith")),
                provider=pick((None, "test")),
                type=pick((None, "Dummy")),
            ),
            OperationExpression(
                name=pick((None, "monitor", "stop")),
                interval=pick((None, "0", "10", "10000ms", "1min", "PT10S", "soon")),
            ),
            DateExpression(operation=pick(("gt", "lt")), start="2000-01-01"),
            Malformed(text="?"),
        )
    )


def test_every_definite_result_is_that_of_the_scheduler() -> None:
    random = Random(1)  # noqa: S311  # Seeded.
    world, results = unpacked(), Counter()
    for _ in range(5000):
        rule = Rule(conditions=(_condition(random, 3),))
        attributes = {e: random.choice(VALUES) for e in random.sample(NAMES, 2)}
        known = random.sample(NAMES, random.randint(1, 3))
        agent = random.choice(AGENTS)
        name, interval = random.choice((("monitor", 10), ("stop", 0)))
        facts = RuleFacts(
            attributes={k: v for k, v in attributes.items() if k in known},
            is_undefined=known.__contains__,
            agent=random.choice((agent, None)),
            operation=random.choice(
                (OperationSpec(name=name, interval=interval), None)
            ),
        )
        settings = dict.fromkeys(VALUES, "1")
        passes = rules_pass(
            world,
            [rule],
            node=Node(
                id="1", name="n1", kind=NodeKind.CLUSTER, score=0, attributes=attributes
            ),
            resource=Resource(
                id="db-1",
                kind=Kind.PRIMITIVE,
                cib=None,
                standard=agent.pacemaker_class,
                provider=agent.provider,
                type=agent.type,
                meta=settings,
            ),
            op=(name, interval * 1000),
            params=settings,
            submatches=SUBMATCHES,
        )

        result = evaluate(rule, facts, SUBMATCHES)

        assert result in (None, passes), (rule, facts)
        results[result] += 1
    assert min(results[each] for each in (True, False, None)) > 500


@pytest.mark.parametrize(
    ("boolean_op", "known", "expected"),
    [
        ("and", TRUE, None),
        ("and", FALSE, False),
        ("or", TRUE, True),
        ("or", FALSE, None),
    ],
)
def test_undecided_test_matters_only_if_the_others_do_not_decide(
    boolean_op: str, known: Expression, *, expected: bool | None
) -> None:
    rule = Rule(boolean_op=boolean_op, conditions=(UNKNOWN, known))

    assert evaluate(rule, RuleFacts(attributes={"tier": "5"})) is expected


def test_malformed_condition_stays_undecided_as_in_released_log_formats() -> None:
    facts = RuleFacts(agent=AGENTS[0], operation=OperationSpec(name="stop"))

    assert evaluate(Malformed(text="never"), facts) is None
