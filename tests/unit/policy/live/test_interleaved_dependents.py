"""A resource with an interleaved clone, whose prerequisite lacks an instance."""

import pytest

from clusterd.policy.live.incremental import plan_incrementally
from clusterd.policy.plan import plan
from tests.fakes.backend import FakeBackend
from tests.fakes.dashboard_scenes import configure

TEXT = """\
nodes: {n1: {}, n2: {}, n3: {}}
resources:
  db: {agent: clusterd:Stateful}
  api: {agent: clusterd:Dummy}
  proxy: {agent: clusterd:Dummy}
  vip: {agent: clusterd:Dummy}
clones:
  dbs: {resource: db, promotable: true}
  apis: {resource: api}
  proxies: {resource: proxy}
constraints:
  location:
    - {resource: vip, prefers: n1}
  colocation:
    - {resource: vip, with: proxies, score: mandatory}
  order:
    - {first: dbs, then: apis}
    - {first: apis, then: proxies}
    - {first: proxies, then: vip}
"""
BANNED = "  location:\n    - {resource: dbs, avoids: n1, score: mandatory}\n"
PROMOTED = "{first: dbs, first-action: promote, then-action: start,"


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (TEXT.replace("  location:\n", BANNED), {"n2", "n3"}),
        (TEXT.replace("{first: dbs,", PROMOTED), {"n3"}),
    ],
    ids=["banned", "unpromoted"],
)
def test_dependent_moves_to_a_running_instance_and_stays(text, expected):
    backend = FakeBackend.with_nodes("n1", "n2", "n3", text=TEXT)
    backend.rate("db", n1=1, n2=2, n3=3)
    backend.settle()
    before = plan_incrementally(
        backend.replicated.view(has_quorum=True, now_wall=backend.wall), None
    )

    configure(backend, text, "alice", "")

    def nodes_of(name):
        return {node for node, each in backend.running if each.startswith(name)}

    assert nodes_of("api") == nodes_of("proxy") == expected
    (holder,) = nodes_of("vip")
    assert holder in expected
    state = backend.replicated.view(has_quorum=True, now_wall=backend.wall)
    assert plan(state).actions == ()
    assert plan_incrementally(state, before).transition == plan(state)
