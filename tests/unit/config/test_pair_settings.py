"""`on-doubt: start`, the tie-breaker properties, and an explicit `no-quorum-policy`."""

import pytest

from clusterd.config.loader import load
from clusterd.model.isolation import isolation_scope
from clusterd.model.resource import OnDoubt

START = "defaults: {on-doubt: start}\n"
VIP = "vip: {agent: clusterd:VIP, params: {ip: 192.0.2.10}, meta: {on-doubt: start}}"


def loaded(text):
    return load(text, file="site.yaml", metadata=None)


@pytest.mark.parametrize(
    ("text", "error"),
    [
        (
            START + "resources: {fs: {agent: heartbeat:Filesystem}}",
            "`fs` cannot have `on-doubt: start`: `fs` has class `fence`",
        ),
        (
            START + "resources: {a: {agent: t:E, meta: {release: fence}}}",
            "`a` has class `fence`",
        ),
        (
            START + "resources: {db: {agent: t:E}}\n"
            "clones: {dbs: {resource: db, promotable: true}}",
            "`dbs` cannot have `on-doubt: start`: it is promotable",
        ),
        (
            f"resources: {{{VIP}, a: {{agent: t:E}}}}\n"
            "groups: {g: {members: [a, vip]}}",
            "`g` cannot have `on-doubt: start`: it depends on `a`",
        ),
        (
            f"resources: {{{VIP}, a: {{agent: t:E}}}}\n"
            "constraints: {colocation: [{resource: vip, with: a}]}",
            "`vip` cannot have `on-doubt: start`: it depends on `a`",
        ),
        ("cluster: {properties: {tiebreaker: share}}", "is not an absolute path"),
        ("cluster: {properties: {tiebreaker-agent: a:B}}", "needs the property"),
        (
            "cluster: {properties: {tiebreaker: x, tiebreaker-agent: systemd:b}}",
            "is not an OCF agent",
        ),
    ],
)
def test_unsafe_or_incomplete_setting_is_refused(text, error):
    result = loaded(text)
    assert result.configuration is None
    assert any(error in each.message for each in result.diagnostics)


def test_isolated_node_manages_marked_resources_and_plain_clones():
    configuration = loaded(
        f"resources: {{{VIP}, check: {{agent: t:E}}, a: {{agent: t:E}},"
        " b: {agent: t:E}, c: {agent: t:E}}\n"
        "clones: {checks: {resource: check}, bs: {resource: b},"
        " cs: {resource: c, meta: {on-doubt: keep}}}\n"
        "constraints: {order: [{first: a, then: bs}]}"
    ).configuration
    assert [each.name for each in isolation_scope(configuration)] == ["vip", "checks"]


def test_clones_alone_are_not_managed_without_quorum():
    text = START + "resources: {a: {agent: t:E}}\nclones: {c: {resource: a}}"
    assert isolation_scope(loaded(text).configuration) == ()


def test_explicit_policy_stop_differs_from_the_default():
    text = "cluster: {properties: {%s}}"
    explicit = loaded(text % "no-quorum-policy: stop").configuration
    assert explicit.resource_defaults.on_doubt is OnDoubt.STOP
    unset = loaded(text % "symmetric: true").configuration
    assert unset.resource_defaults.on_doubt is None
