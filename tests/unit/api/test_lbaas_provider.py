"""The `provider-*` methods refuse bad requests, and keep the two APIs apart."""

import uuid
from dataclasses import replace

import pytest

from clusterd.config.loader import load
from clusterd.config.writer import write
from clusterd.model.user import Role, TokenKind, TokenScope, UserToken
from clusterd.state.command import AddUserToken, Finalize
from clusterd.state.formats import FORMAT_2, FORMAT_3, FORMAT_4, format_3_users
from tests.fakes.lbaas import SETTINGS, Lbaas, backend_with

SUBNET, ROOT, POOL, OTHER = (str(uuid.UUID(int=n << 100)) for n in range(1, 5))
SUBNETS = f"  neutron-subnets: {{{SUBNET}: 198.51.100.0/24}}\n"
NETWORKS = "  member-networks: [198.51.100.64/26, 192.0.2.16/28]\n"
ALL_SETTINGS = SETTINGS + SUBNETS + NETWORKS
MEMBER = {"address": "198.51.100.100", "protocol_port": 80}


def _object(kind, identifier, parent="", **attributes):
    return {"kind": kind, "id": identifier, "parent": parent, "attributes": attributes}


def _root(identifier=ROOT, **changes):
    address = {"vip_subnet_id": SUBNET, "vip_address": "198.51.100.65"}
    return _object(
        "loadbalancer", identifier, **address | {"project_id": "p"} | changes
    )


TREE = [_root(), _object("pool", POOL, ROOT, protocol="TCP", lb_algorithm="SOURCE_IP")]


@pytest.fixture
def api():
    return Lbaas(backend_with(ALL_SETTINGS))


@pytest.mark.parametrize(
    ("objects", "reason"),
    [
        ([], "must be a list"),
        ([{"kind": "loadbalancer"}], "each object needs"),
        ([_root("../etc")], "each object needs"),
        ([_root(), _root()], "listed twice"),
        ([_root(project_id=None)], "`project_id` is required"),
        ([_root(vip_address=None)], "`vip_address` is required"),
        ([_root(vip_address="198.51.100.1")], "not in an allowed network"),
        ([_root(vip_address="198.51.100.255")], "not a host address"),
        ([_root(vip_subnet_id="default")], "not a provider subnet"),
        ([TREE[1]], "not found"),
        ([TREE[1] | {"parent": ""}], "must be the load balancer"),
        ([_root(), _root(OTHER)], "wrong parent"),
        ([_root(), _object("member", OTHER, ROOT, **MEMBER)], "wrong parent"),
        (
            [*TREE, *(_object("member", e, POOL, **MEMBER) for e in (SUBNET, OTHER))],
            "already has 198.51.100.100:80",
        ),
    ],
)
def test_malformed_load_balancer_is_refused(api, objects, reason):
    assert reason in api.fault("provider-put", objects=objects).text


@pytest.mark.parametrize("verb", ["provider-put", "provider-check"])
@pytest.mark.parametrize(
    "reference",
    [
        {"default_tls_container_ref": "secret:pem"},
        {"default_tls_container_ref": ["secret:pem"]},
    ],
)
def test_tenant_cannot_name_a_secret_of_the_cluster(api, verb, reference):
    https = {"protocol": "TERMINATED_HTTPS", "protocol_port": 443, **reference}

    fault = api.fault(
        verb, objects=[_root(), _object("listener", OTHER, ROOT, **https)]
    )

    assert "default_tls_container_ref" in fault.text


def test_deletion_cannot_reach_a_secret_of_the_operator(api):
    api.call("secret-set", name="octavia-db-password", value="hunter2")

    assert "UUID" in api.fault("provider-delete", id="db").text
    assert api.backend.replicated.secrets["octavia-db-password"].stamp


def test_neither_api_changes_the_other_ones_load_balancers(api):
    own = api.build()
    api.call("provider-put", objects=TREE)

    taken = _root(own["loadbalancer"], vip_address="198.51.100.66")
    assert "another load balancer" in api.fault("provider-put", objects=[taken]).text
    api.call("provider-delete", id=own["loadbalancer"])
    assert api.list("loadbalancer", key="project_id") == [None, "p"]
    assert [e["id"] for e in api.call("provider-report")["loadbalancers"]] == [ROOT]
    fault = api.fault("lbaas-create", kind="member", parent=POOL, body=MEMBER)
    assert "managed by OpenStack's Octavia" in fault.text
    api.call("lbaas-delete", kind="loadbalancer", id=ROOT, cascade=True)
    assert api.list("loadbalancer") == [own["loadbalancer"]]


def test_second_load_balancer_with_the_same_first_digits_is_refused(api):
    api.call("provider-put", objects=TREE)
    twin = _root(ROOT[:-1] + "f", vip_address="198.51.100.66")

    assert "already in use" in api.fault("provider-put", objects=[twin]).text


def test_tenants_have_no_members_until_a_network_is_allowed():
    api = Lbaas(backend_with(SETTINGS + SUBNETS))
    objects = [*TREE, _object("member", OTHER, POOL, **MEMBER)]

    assert "allowed no network" in api.fault("provider-put", objects=objects).text


def test_member_networks_bind_the_single_tenant_api_too(api):
    pool, outside = api.build()["pool"], MEMBER | {"address": "10.0.0.1"}

    for fault in (
        api.fault("lbaas-create", kind="member", parent=pool, body=outside),
        api.fault("lbaas-set-members", id=pool, members=[outside]),
    ):
        assert "not in an allowed network" in fault.text


def test_provider_needs_the_finalized_upgrade(api):
    configuration = api.backend.replicated.configuration
    api.backend.replicated = replace(api.backend.replicated, format=FORMAT_2)

    assert "finalize" in str(api.fault("provider-put", objects=TREE))
    assert format_3_users(configuration) == ["`load-balancer-api`"]


def test_any_project_may_have_members_in_a_shared_network(api):
    objects = [*TREE, _object("member", OTHER, POOL, **MEMBER)]
    ports = {MEMBER["address"]: {SUBNET: "other"}}
    objects[-1]["ports"] = ports
    assert "neither a port of" in api.fault("provider-put", objects=objects).text

    shared = f"{ALL_SETTINGS}  shared-networks: [198.51.100.96/28]\n"
    api.call("config-apply", text=shared)
    (report,) = api.call("provider-put", objects=objects)["loadbalancers"]
    assert report["watched_addresses"] == ["198.51.100.65"]
    assert api.call("provider-ports", ports=ports) == {"members": {}}

    api.call("config-apply", text=ALL_SETTINGS)
    assert "it stays" in api.call("provider-ports", ports=ports)["members"][OTHER]
    assert MEMBER["address"] in api.haproxy(ROOT)


@pytest.mark.parametrize("ports", [[], {"a": []}, {"a": {"b": 1}}, {"a": {"b": "\n"}}])
def test_malformed_ports_are_refused(api, ports):
    assert "`ports` must be" in api.fault("provider-ports", ports=ports).text


def test_status_warns_before_and_after_the_token_expires(api):
    def warnings():
        found = api.call("status")["problems"]
        return [
            f"{each['severity']}: {each['text']}"
            for each in found
            if each["kind"] == "provider-token"
        ]

    def issue(scope, days):
        wall = api.backend.wall
        token = UserToken(
            digest=uuid.uuid4().hex,
            kind=TokenKind.API,
            user="octavia",
            role=Role.ADMIN,
            scope=scope,
            since_wall=wall,
            expires_wall=wall + days * 86_400,
        )
        api.backend.commit(AddUserToken(token=token))

    assert warnings() == []
    api.call("provider-put", objects=TREE)
    assert "no valid token" in warnings()[0]
    issue(TokenScope.ALL, 900)
    issue(TokenScope.LOAD_BALANCERS, 90)
    assert warnings() == []

    api.backend.wall += 77 * 86_400
    assert "expires within 14 days" in warnings()[0]
    assert warnings()[0].startswith("warning: ")
    api.backend.wall += 14 * 86_400
    assert "error: the Octavia provider has no valid token" in warnings()[0]
    issue(TokenScope.LOAD_BALANCERS, 90)
    assert warnings() == []


def _listener(limit):
    fields = {"protocol": "TCP", "protocol_port": 80, "connection_limit": limit}
    return _object("listener", OTHER, ROOT, **fields)


def _revision(api):
    return api.backend.replicated.balancers[f"lb-{ROOT[:8]}"].revision


def test_operator_caps_the_connections_of_new_and_existing_load_balancers(api):
    fault = api.fault("provider-put", objects=[_root(), _listener(50_001)])
    assert "exceeds the 50000 connections" in fault.text
    api.call("provider-put", objects=[_root(), _listener(50_000)])
    assert "fd-hard-limit 100000\n" in api.haproxy(ROOT)
    before = _revision(api)

    api.call("config-apply", text=f"{ALL_SETTINGS}  max-connections: 1000\n")

    assert "fd-hard-limit 2000\n" in api.haproxy(ROOT)
    assert _revision(api) > before
    api.call("provider-put", objects=[_root(name="shop"), _listener(50_000)])


def test_connection_cap_begins_when_the_upgrade_is_finalized(api):
    api.backend.replicated = replace(api.backend.replicated, format=FORMAT_3)
    api.call("provider-put", objects=[_root(), _listener(10_000_000)])
    assert "fd-hard-limit 20065536\n" in api.haproxy(ROOT)
    result = api.call("config-apply", text=f"{ALL_SETTINGS}  max-connections: 1000\n")
    assert "before the upgrade is finalized" in str(result)
    before = _revision(api)

    api.backend.commit(Finalize(format=FORMAT_4, version="0.4.0"))

    assert "fd-hard-limit 100000\n" in api.haproxy(ROOT)
    assert _revision(api) > before


def test_settings_survive_an_export():
    more = "  max-connections: 1000\n  shared-networks: [198.51.100.96/28]\n"
    api = Lbaas(backend_with(ALL_SETTINGS + more))
    configuration = api.backend.replicated.configuration

    again = load(write(configuration), file="f", metadata=None).configuration

    assert again.balancer_api == configuration.balancer_api


@pytest.mark.parametrize(
    ("subnets", "reason"),
    [
        ("provider: 198.51.100.0/24", "not the id of a subnet"),
        (f"{SUBNET}: 192.0.2.0/24", "overlaps address range `default`"),
        (f"{SUBNET}: 10.0.0.0/8, {OTHER}: 10.1.0.0/16", "overlaps"),
    ],
)
def test_unusable_subnets_are_refused(subnets, reason):
    text = f"{SETTINGS}  neutron-subnets: {{{subnets}}}\n"

    loaded = load(text, file="f", metadata=None)

    assert loaded.configuration is None
    assert reason in loaded.diagnostics[0].message
