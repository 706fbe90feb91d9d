"""The HTTP side of the Octavia API: paths, wrappers, status codes, paging, errors."""

import pytest

from clusterd.model.user import Role, TokenScope
from tests.fakes.lbaas import DECLARED, SETTINGS, Lbaas, backend_with
from tests.fakes.web_site import serve_site


@pytest.fixture(scope="module")
def served(tmp_path_factory):
    api = Lbaas(backend_with(SETTINGS + DECLARED))
    ids = api.build()
    with serve_site(api.backend, tmp_path_factory.mktemp("web")) as site:
        yield site, ids


@pytest.fixture(scope="module")
def client(served):
    client = served[0].client(None)
    client.headers["X-Auth-Token"] = served[0].token(scope=TokenScope.LOAD_BALANCERS)
    return client


@pytest.fixture
def ids(served):
    return served[1]


@pytest.mark.parametrize("prefix", ["/v2", "/v2.0"])
@pytest.mark.parametrize(
    ("kind", "path"),
    [
        ("loadbalancer", "loadbalancers"),
        ("listener", "listeners"),
        ("pool", "pools"),
        ("member", "pools/{pool}/members"),
        ("healthmonitor", "healthmonitors"),
        ("l7policy", "l7policies"),
        ("rule", "l7policies/{l7policy}/rules"),
    ],
)
def test_every_collection_lists_shows_and_updates(client, ids, prefix, kind, path):
    url = f"{prefix}/lbaas/{path.format(**ids)}"

    changed = client.put(f"{url}/{ids[kind]}", json={kind: {"tags": [prefix]}})

    assert changed.json()[kind]["tags"] == [prefix]
    assert client.get(f"{url}/{ids[kind]}").json()[kind]["id"] == ids[kind]
    listed = client.get(url, params={"tags": prefix, "fields": "id"}).json()
    assert listed[path.rpartition("/")[2]] == [{"id": ids[kind]}]


def test_create_batch_update_paging_and_delete(client, ids):
    body = {"loadbalancer_id": ids["loadbalancer"], "protocol": "TCP"}
    created = client.post(
        "/v2/lbaas/pools", json={"pool": {**body, "lb_algorithm": "SOURCE_IP"}}
    )
    url = f"/v2/lbaas/pools/{created.json()['pool']['id']}"
    members = [{"address": "192.0.2.9", "protocol_port": each} for each in (1, 2, 3)]

    batch = client.put(f"{url}/members?additive_only=True", json={"members": members})

    assert (created.status_code, batch.status_code) == (201, 202)
    first = client.get(f"{url}/members?limit=2").json()
    second = client.get(first["members_links"][0]["href"]).json()
    assert [each["protocol_port"] for each in second["members"]] == [3]
    (back,) = second["members_links"]
    assert client.get(back["href"]).json() == first
    assert client.get(f"{url}/members/{ids['member']}").status_code == 404
    assert client.delete(url).status_code == 204
    assert client.get(f"{url}/members").status_code == 404


def test_status_statistics_and_failover(served, client, ids):
    url = f"/v2/lbaas/loadbalancers/{ids['loadbalancer']}"

    tree = client.get(f"{url}/status").json()["statuses"]["loadbalancer"]
    stats = client.get(f"/v2/lbaas/listeners/{ids['listener']}/stats").json()["stats"]

    assert tree["listeners"][0]["id"] == ids["listener"]
    assert stats["active_connections"] == 5
    assert served[0].client(Role.OPERATE).put(f"{url}/failover").status_code == 202


def test_subnets_networks_providers_and_versions(served, client, ids):
    balancer = client.get(f"/v2/lbaas/loadbalancers/{ids['loadbalancer']}").json()
    (subnet,) = client.get("/v2.0/subnets?name=default").json()["subnets"]
    network = client.get(f"/v2.0/networks/{subnet['network_id']}").json()["network"]
    anonymous = served[0].client(None)

    assert network["subnets"] == [balancer["loadbalancer"]["vip_subnet_id"]]
    assert client.get("/v2.0/subnets?name=other").json()["subnets"] == []
    assert (
        client.get("/v2/lbaas/providers").json()["providers"][0]["name"] == "clusterd"
    )
    versions = anonymous.get("/", headers={"Accept": "application/json"}).json()
    assert versions["versions"][-1] == anonymous.get("/v2").json()["version"]
    assert {"v2.0", "v2.12"} < {each["id"] for each in versions["versions"]}
    assert anonymous.get("/", headers={"Accept": "*/*"}).json() == versions
    assert anonymous.get("/healthcheck").status_code == 200
    assert "versions" not in anonymous.get("/", headers={"Accept": "text/html"}).text


@pytest.mark.parametrize(
    ("request_line", "body", "status", "text"),
    [
        ("GET loadbalancers?nmae=x", "", 400, "unknown filter 'nmae'"),
        ("GET loadbalancers/shop", "", 404, "not found"),
        ("GET loadbalancers/{pool}", "", 404, "not found"),
        ("GET flavors", "", 501, "flavors are not supported"),
        ("POST flavors", "{}", 501, "flavors are not supported"),
        ("GET quotas/defaults", "", 501, "quotas are not supported"),
        ("GET providers/clusterd/flavor_capabilities", "", 501, "not supported"),
        ("GET nothing", "", 404, "Not Found"),
        ("PATCH pools", "", 405, "Not Allowed"),
        ("DELETE loadbalancers/{loadbalancer}", "", 400, "cascade=true"),
        ("DELETE loadbalancers/{loadbalancer}?cascade=yes", "", 400, "true or false"),
        ("DELETE pools/{pool}?cascade=true", "", 400, "unknown query parameter"),
        ("POST pools", "{", 400, "single key `pool`"),
        ("POST pools", '{"pool": {}, "x": 1}', 400, "single key `pool`"),
        ("POST pools", '{"pool": {"name": NaN}}', 400, "single key `pool`"),
        ("POST pools", '{"pool": ' + "[" * 500 + "]" * 500 + "}", 400, "single key"),
        ("POST pools", '{"pool": 1}', 400, "must be a JSON object"),
        ("POST pools", '{"pool": {"\\ud800": 1}}', 400, "unknown or read-only"),
        ("POST pools", '{"pool": {"protocol": "UDP"}}', 501, "UDP is not supported"),
        (
            "POST loadbalancers",
            '{"loadbalancer": {"vip_address": "192.0.2.65"}}',
            409,
            "in use",
        ),
    ],
    ids=lambda value: str(value)[:30],
)
def test_error_has_octavias_shape(client, ids, request_line, body, status, text):
    method, path = request_line.format(**ids).split()

    response = client.request(method, f"/v2/lbaas/{path}", content=body)

    assert response.status_code == status
    assert response.json().keys() == {"faultcode", "faultstring", "debuginfo"}
    assert text in response.json()["faultstring"]
    assert response.headers["x-openstack-request-id"].startswith("req-")


def test_declared_balancer_answers_409(client):
    (web,) = client.get("/v2/lbaas/loadbalancers?name=web").json()["loadbalancers"]

    response = client.delete(f"/v2/lbaas/loadbalancers/{web['id']}?cascade=True")

    assert response.status_code == 409
    assert "declared in the configuration file" in response.json()["faultstring"]


@pytest.mark.parametrize(
    "path",
    ["loadbalancers.json", "loadbalancers/", "loadbalancers?fields=vip_vnic_type"],
)
def test_other_spellings_list_the_collection(client, path):
    assert len(client.get(f"/v2/lbaas/{path}").json()["loadbalancers"]) == 2


def test_there_are_no_floating_ips(client):
    response = client.get("/v2.0/floatingips?fixed_ip_address=192.0.2.66")

    assert response.json() == {"floatingips": []}


def test_openapi_document_describes_requests_and_responses(served, client, ids):
    paths = served[0].client(None).get("/api/v1/openapi.json").json()["paths"]
    create = paths["/v2/lbaas/pools"]["post"]

    def pool_of(part):
        return part["content"]["application/json"]["schema"]["properties"]["pool"]

    assert pool_of(create["requestBody"])["required"] == ["protocol", "lb_algorithm"]
    shown = client.get(f"/v2/lbaas/pools/{ids['pool']}").json()["pool"]
    assert pool_of(create["responses"]["201"])["properties"].keys() == shown.keys()


def test_dashboard_shows_and_finds_the_names_of_the_api(served, client, ids):
    url = f"/v2/lbaas/pools/{ids['pool']}"
    client.put(url, json={"pool": {"name": "checkout"}})
    client.put(f"{url}/members/{ids['member']}", json={"member": {"name": "app-one"}})
    browser, name = served[0].client(Role.READ), f"lb-{ids['loadbalancer'][:8]}"

    listing = browser.get("/load-balancers", params={"q": "shop"}).text
    page = browser.get(f"/load-balancers/{name}", params={"q": "app-one"}).text

    assert (f"{name}, Octavia API" in listing, "balancer-web" in listing) == (
        True,
        False,
    )
    assert all(
        e in page for e in ("Octavia API, as shop", "app-one 192", "pool checkout")
    )
