"""The import refuses third-party database agents that can lose commits."""

import pytest

from clusterd.config.cib.convert import import_cib
from clusterd.config.import_report import Disposition
from tests.unit.config.cib.texts import block, text_of

MASTER = '<master id="db">{}</master>'
PROMOTABLE = f'<clone id="db">{block("meta_attributes", promotable="true")}{{}}</clone>'
GROUP = MASTER.format('<group id="g">{}</group>')
BUNDLE = (
    '<bundle id="db"><podman image="i" replicas="3" promoted-max="1"/>'
    '<network control-port="3124"/>{}</bundle>'
)


def refusals(parent, agent, **params):
    server = f'<primitive id="p" class="ocf" provider="heartbeat" type="{agent}">'
    resources = parent.format(f"{server}{block(**params)}</primitive>")
    result = import_cib(text_of(resources=resources))
    assert result.configuration.resources
    return [e.text for e in result.report if e.disposition is Disposition.REFUSED]


@pytest.mark.parametrize(
    "parent",
    [MASTER, PROMOTABLE, GROUP, BUNDLE],
    ids=["master", "clone", "group", "bundle"],
)
@pytest.mark.parametrize(
    ("agent", "params", "built_in"),
    [
        ("pgsqlms", {}, "PostgreSQL"),
        ("pgsql", {"rep_mode": "async"}, "PostgreSQL"),
        ("redis", {}, "Redis"),
        ("mysql", {}, "Galera"),
        ("mariadb", {}, "Galera"),
    ],
)
def test_agent_that_can_lose_commits_is_refused(parent, agent, params, built_in):
    (text,) = refusals(parent, agent, **params)

    assert text.startswith("`p` can lose acknowledged writes in a failover")
    assert f"use `clusterd:{built_in}`" in text


@pytest.mark.parametrize(
    ("parent", "agent", "params"),
    [
        (MASTER, "pgsql", {"rep_mode": "sync"}),
        (MASTER, "galera", {}),
        ("{}", "pgsql", {}),
        ('<group id="g">{}</group>', "mysql", {}),
        ('<clone id="c">{}</clone>', "redis", {}),
    ],
)
def test_synchronous_or_unreplicated_database_is_accepted(parent, agent, params):
    assert refusals(parent, agent, **params) == []
