"""Valid load balancers: model, expansion, diff, variables and source positions."""

from dataclasses import replace

import pytest
import yaml
from jsonschema import Draft202012Validator

from clusterd.config.diff import diff
from clusterd.config.editing.objects import remove_object
from clusterd.config.includes.expansion import expand
from clusterd.config.json_schema import json_schema
from clusterd.config.load_balancers.locate import locate_problems
from clusterd.config.loader import load
from clusterd.config.redaction import hide_values
from clusterd.config.writer import write
from clusterd.model.load_balancer import (
    Algorithm,
    HealthCheck,
    Listener,
    ListenerProtocol,
    LoadBalancer,
    MatchField,
    MatchTest,
    Persistence,
    Pool,
    PoolMember,
    RawLines,
    Route,
    RouteMatch,
    VirtualAddress,
)
from clusterd.model.proxy import ProxyProblem
from clusterd.model.resource import Role
from tests.unit.config.agents import WITH_HAPROXY
from tests.unit.config.balancers import CLOUD, SMALL


def loaded(text, metadata=WITH_HAPROXY):
    found = load(text, file="f", metadata=metadata)
    assert found.diagnostics == ()
    return found.configuration


def changes(old, new):
    return [each.render() for each in diff(loaded(old), loaded(new))]


def test_small_example_expands_to_resources_with_agent_defaults():
    configuration = loaded(SMALL)

    address, clone = configuration.resources
    assert (address.name, address.params) == ("web", {"ip": "192.0.2.10"})
    assert (clone.name, clone.child.name) == ("web-proxy", "web-haproxy")
    assert clone.child.params == {"balancer": "web"}
    assert address.operation("start").timeout == 25.0
    assert clone.child.operation("stop").timeout == 60.0
    assert configuration.load_balancers[0].pools[0].check == HealthCheck(path="/health")


def test_large_example_gives_the_expected_model():
    host = RouteMatch(
        field=MatchField.HOST, test=MatchTest.EQUALS, value="identity.example.org"
    )
    path = RouteMatch(
        field=MatchField.PATH, test=MatchTest.STARTS_WITH, value="/server-status"
    )
    routes = (
        Route(matches=(host,), pool="keystone"),
        Route(matches=(path,), reject=403),
    )
    tcp = ListenerProtocol.TCP

    assert loaded(CLOUD).load_balancers == (
        LoadBalancer(
            name="cloud",
            addresses=(VirtualAddress(ip="203.0.113.10", resource="cloud"),),
            listeners=(
                Listener(
                    name="https",
                    port=443,
                    pool="https",
                    tls=("cloud-pem",),
                    routes=routes,
                ),
                Listener(name="mysql", port=3306, pool="mysql", protocol=tcp),
            ),
            pools=(
                Pool(
                    name="https",
                    members=(PoolMember(resource="horizon-clone", port=8080),),
                    persistence=Persistence.COOKIE,
                ),
                Pool(
                    name="mysql",
                    members=(
                        PoolMember(
                            resource="galera-clone", port=3306, role=Role.PROMOTED
                        ),
                    ),
                    protocol=tcp,
                    algorithm=Algorithm.SINGLE,
                ),
                Pool(
                    name="keystone",
                    members=(
                        PoolMember(resource="keystone-clone", port=5000),
                        PoolMember(
                            address="192.0.2.99", port=5000, weight=3, backup=True
                        ),
                    ),
                    raw=RawLines(backend=("http-reuse always",)),
                ),
            ),
        ),
    )


@pytest.mark.parametrize("text", [SMALL, CLOUD])
def test_examples_match_the_schema_and_round_trip(text):
    Draft202012Validator(json_schema()).validate(yaml.safe_load(text))

    assert loaded(write(loaded(text))) == loaded(text)


def test_address_list_is_a_group_and_ipv6_is_not_a_source_address():
    text = SMALL.replace("192.0.2.10", "[192.0.2.10/24, 'FD00:0::10']")

    group = loaded(text).resource("web")

    assert {each.name: each.params for each in group.members} == {
        "web-192.0.2.10": {"ip": "192.0.2.10/24"},
        "web-fd00--10": {"ip": "FD00:0::10", "preferred": "no"},
    }


def test_address_of_a_third_party_agent_can_be_shared():
    text = SMALL.replace("192.0.2.10", "vip") + (
        "resources: {vip: {agent: heartbeat:IPaddr2}}\n"
        "groups: {g: {members: [vip], params: {ip: 192.0.2.5}}}\n"
    )

    configuration = loaded(text, None)

    assert [each.name for each in configuration.resources] == ["g", "web-proxy"]
    assert configuration.load_balancers[0].addresses == (
        VirtualAddress(ip="192.0.2.5", resource="vip"),
    )


def test_meta_applies_to_the_address_and_partly_to_the_proxies():
    text = SMALL + "    meta: {target-role: stopped, stickiness: 7}\n"

    address, clone = loaded(text).resources

    assert (address.meta.target_role, address.meta.stickiness) == (Role.STOPPED, 7)
    assert (clone.meta.target_role, clone.meta.stickiness) == (Role.STOPPED, None)


def test_secrets_of_listeners_and_pools_are_listed():
    text = (
        SMALL
        + "        tls: [secret:a, secret:b]\n        member-tls: {ca: secret:c}\n"
    )

    assert loaded(text).load_balancers[0].secrets == {"a", "b", "c"}


def test_default_peers_port_is_pinned():
    assert loaded(SMALL).load_balancers[0].peers_port == 0
    sticky = loaded(SMALL + "        persistence: source\n")
    assert sticky.load_balancers[0].peers_port == 28689


def test_diff_shows_a_new_load_balancer_as_written():
    assert changes("nodes:", SMALL) == [
        "+ load balancer web  address 192.0.2.10",
        "+ listener web/http  port 80 pool http",
        "+ pool web/http  check {path: /health}",
        "+ member web/http/192.0.2.21:8080",
        "+ member web/http/192.0.2.22:8080",
    ]


def test_diff_shows_each_changed_setting_once():
    new = (
        SMALL.replace("192.0.2.10", "192.0.2.11")
        .replace("port: 80", "port: 81")
        .replace("192.0.2.21:8080", "{address: 192.0.2.21:8080, weight: 2}")
        .replace(".22", ".23")
    )

    assert changes(SMALL, new) == [
        "~ load balancer web  address 192.0.2.10 → 192.0.2.11",
        "~ listener web/http  port 80 → 81",
        "~ member web/http/192.0.2.21:8080  weight (not set) → 2",
        "+ member web/http/192.0.2.23:8080",
        "- member web/http/192.0.2.22:8080",
    ]


def test_diff_shows_reordered_members_and_changed_agent_defaults():
    old = loaded(SMALL)
    (balancer,) = old.load_balancers
    (pool,) = balancer.pools
    pools = (replace(pool, members=pool.members[::-1]),)

    (change,) = diff(
        old, replace(old, load_balancers=(replace(balancer, pools=pools),))
    )
    assert change.field == "order of members of web/http"
    assert {each.name for each in diff(old, loaded(SMALL, None))} == {
        "web",
        "web-haproxy",
    }


CREDENTIALS = SMALL + (
    "        haproxy: {backend: ['stats auth admin:swordfish', retries 5]}\n"
    "        routes:\n"
    "          - {header: 'X-Token: marlin', reject: 403}\n"
    "          - {cookie: {name: id, value: herring}, reject: 403}\n"
)


def test_credentials_in_raw_lines_and_routes_are_hidden():
    shown = diff(*hide_values(loaded(SMALL), loaded(CREDENTIALS)))

    assert len(shown) == 2
    for secret in ("swordfish", "marlin", "herring"):
        assert secret not in str(shown)


def test_includes_merge_listeners_and_variables_can_be_lists():
    text = """\
include: base
variables: {all: "192.0.2.31, 192.0.2.32:81", line: "compression type a,b"}
load-balancers:
  web:
    listeners:
      other: {port: 81, members: ${all}, haproxy: {backend: ${line}}}
"""
    expanded = expand("f", text.encode(), lambda name, _: (name, SMALL.encode()), {})

    first, second = loaded(expanded.text).load_balancers[0].pools

    assert (first.name, len(second.members)) == ("http", 2)
    assert second.raw.backend == ("compression type a,b",)


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ((), "cloud"),
        (("pools", "keystone", "haproxy", "backend", "0"), "http-reuse always"),
        (("pools", "mysql", "algorithm"), "single"),
        (("listeners", "https", "tls", "0"), "secret:cloud-pem"),
        (("listeners", "https", "routes", "1", "path"), "/server-status"),
        (("listeners", "keystone", "members", "7"), "members"),
        (("listeners", "mysql", "check"), "mysql"),
    ],
)
def test_proxy_problem_points_at_its_value(path, expected):
    (error,) = locate_problems(CLOUD, "f", "cloud", [ProxyProblem(text="x", path=path)])

    assert error.excerpt[error.span.column - 1 :][: error.span.width] == expected


def test_removing_a_load_balancer_removes_the_references_to_its_resources():
    rest = "resources:\n  a: {agent: clusterd:Dummy}\n"
    references = (
        "constraints: {order: [{first: web-proxy, then: a}]}\ntags: {t: [web]}\n"
    )

    assert remove_object(SMALL + rest + references, "web", "load-balancers") == rest
