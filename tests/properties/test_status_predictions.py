"""`no-failover` agrees with what the scheduler does when the node is really lost.

The deliberate exceptions:

- What the operator's own constraints confine is not reported. That is whatever stays
  down also with every agent installed and every replica promotable.
- A resource that stays down because of another one is covered by that one's problem.
- A primary without a running replica is reported, whatever the cause.
- The status assumes that a primary goes where a resource that follows it can run. With
  several such resources, the scheduler may favour another one.
- Plain clones do not fail over.
"""

import random

import pytest
import yaml

from clusterd.config.loader import load
from clusterd.model.resource_relations import relations_of
from clusterd.state.command import Configure
from clusterd.views.status import status_document
from tests.fakes.backend import FakeBackend

NODES = ("n1", "n2", "n3")
SINGLE = ("a", "b", "c")
PRIMITIVES = (*SINGLE, "proxy", "db")
FOUND_BUGS = (39, 49, 105, 116)


def draw_configuration(rng):
    tops = ["proxies", "dbs", *SINGLE]
    located = [
        {"resource": top, "avoids": rng.choice(NODES), "score": "mandatory"}
        for top in rng.sample(tops, rng.randrange(3))
    ]
    colocated, ordered = [], []
    for position, name in enumerate(tops[2:], 2):
        other = rng.choice(tops[:position])
        role = (
            {"with-role": "promoted"} if other == "dbs" and rng.random() < 0.7 else {}
        )
        score = rng.choice([None, "mandatory", "mandatory", 100, "-inf"])
        if score is not None:
            colocated.append({"resource": name, "with": other, "score": score, **role})
        if rng.random() < 0.3:
            ordered.append({"first": rng.choice(tops[:position]), "then": name})
    primitive = {"agent": "test:Echo", "meta": {"release": "process"}}
    return {
        "nodes": {each: {} for each in NODES},
        "resources": {
            each: dict(primitive, meta={**primitive["meta"]}) for each in PRIMITIVES
        },
        "clones": {
            "proxies": {"resource": "proxy"},
            "dbs": {"resource": "db", "promotable": True},
        },
        "constraints": {"location": located, "colocation": colocated, "order": ordered},
    }


def converged(text, uninstalled, scores):
    backend = FakeBackend.with_nodes(*NODES, text="")
    backend.uninstalled = set(uninstalled)
    backend.rate("db", **scores)
    loaded = load(text, file="test.yaml", metadata=None)
    assert loaded.configuration is not None, loaded.diagnostics
    backend.commit(Configure(text=text, configuration=loaded.configuration))
    backend.settle()
    return backend


def holders(backend):
    """Return the node of each single resource that runs, and that of the primary."""
    found = {name: node for node, name in backend.running if name in SINGLE}
    return found | {
        f"{name}s": node for node, name in backend.promoted & backend.running
    }


def after_loss(backend, node):
    backend.lose(node)
    backend.settle()
    return holders(backend)


def mismatches(seed):
    rng = random.Random(seed)  # noqa: S311
    text = yaml.safe_dump(draw_configuration(rng))
    has_rivals = text.count("with-role") > 1
    uninstalled = {
        (rng.choice(NODES), rng.choice(PRIMITIVES)) for _ in range(rng.randrange(5))
    }
    scores = {each: rng.choice([-1000, 5, 10]) for each in NODES}
    backend = converged(text, uninstalled, scores)
    status = status_document(backend.state(), backend.live(), backend.wall)
    reported = {e["what"]: e for e in status["problems"] if e["kind"] == "no-failover"}
    required = relations_of(backend.state().configuration).required
    before = holders(backend)
    for node in sorted(set(before.values())):
        real = after_loss(converged(text, uninstalled, scores), node)
        ideal = after_loss(converged(text, (), dict.fromkeys(NODES, 5)), node)
        for name in (each for each, where in before.items() if where == node):
            if has_rivals and "dbs" in required(name) - {name}:
                continue
            if name in real and name in reported:
                yield f"{name} fails over from {node}: {reported[name]['cause']}"
            if (
                name in ideal
                and name not in real
                and not required(name) & reported.keys()
            ):
                yield f"{name} does not fail over from {node}, unreported"


@pytest.mark.variation_except_first
@pytest.mark.parametrize("seed", [*range(6), *FOUND_BUGS])
def test_no_failover_is_reported_exactly_if_the_resource_stays_down(seed):
    assert [*mismatches(seed)] == []
