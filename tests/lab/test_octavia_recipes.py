"""The scenarios of Octavia's basic and L7 cookbooks carry traffic.

Three basic ones need what clusterd lacks: a floating IP, QoS and UDP.
"""

import json
import shlex
from dataclasses import dataclass

import pytest

from scripts.lab.cluster import BIN
from scripts.lab.topology import NETWORK
from tests.agents.certificates import Authority
from tests.lab.octavia_cloud import (
    CLIENTS,
    ENDPOINT,
    SETTINGS,
    TIMEOUT,
    VIP,
    Cloud,
    running_cloud,
)

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long,
    pytest.mark.skipif(not CLIENTS.is_dir(), reason="run scripts/prepare all"),
]

# One process for all commands of a recipe, because the client starts slowly.
_RUN_ALL = """
import json, sys
from openstackclient.shell import main
sys.exit(any(main(each) for each in json.loads(sys.argv[1])))
"""
_TLS_MEMBERS = """
defaults
  mode http
  timeout client 9s
frontend members
  bind :8443 ssl crt {0}/member
  bind :8444 ssl crt {0}/member verify required ca-file {0}/ca
  bind :8445 ssl crt {0}/member alpn h2
  http-request deny if {{ dst_port 8445 }} !{{ fc_http_major 2 }}
  http-request return content-type text/plain string {1}
"""
BOTH, OTHER, NOTHING = {"n1", "n2"}, {"n3"}, {""}
HTTPS, HOST = "https://www.test/", "-H Host:"


def listener(protocol="HTTP", port=80, options=""):
    name = f"--name port{port} --protocol-port {port}"
    return [f"listener create lb {name} --protocol {protocol} {options}"]


def terminated(options=""):
    options += " --default-tls-container-ref secret:www"
    return listener("TERMINATED_HTTPS", 443, options)


def pool(of=80, protocol="HTTP", port=8080, options=""):
    create = "pool create --name app --lb-algorithm ROUND_ROBIN"
    member = f"member create app --subnet-id default --protocol-port {port} --address"
    return [
        f"{create} --listener port{of} --protocol {protocol} {options}",
        *(f"{member} {NETWORK}.{each}" for each in (101, 102)),
    ]


def other_pool(name="other", node=103):
    return [
        f"pool create --name {name} --lb-algorithm ROUND_ROBIN --loadbalancer lb"
        " --protocol HTTP",
        f"member create {name} --address {NETWORK}.{node} --protocol-port 8080",
    ]


def monitor(kind="HTTP"):
    path = "--url-path /healthcheck" if kind.startswith("HTTP") else ""
    times = "--delay 5 --max-retries 4 --timeout 10"
    return [f"healthmonitor create app {times} --type {kind} {path}"]


def policy(*rules, name="p", of=80, action="REDIRECT_TO_POOL --redirect-pool other"):
    """Each rule is `TYPE COMPARISON VALUE [OPTIONS]`."""
    words = (each.split(maxsplit=2) for each in rules)
    return [
        f"l7policy create port{of} --name {name} --action {action}",
        *(
            f"l7rule create {name} --type {kind} --compare-type {test} --value {rest}"
            for kind, test, rest in words
        ),
    ]


PLAIN = listener() + pool()
ROUTED = PLAIN + other_pool()
CLIENT_CA = "--client-ca-tls-container-ref secret:ca --client-authentication"
VERIFIED = (
    "--enable-tls --ca-tls-container-ref secret:ca --crl-container-ref secret:crl"
)
NO_TOKEN = policy("COOKIE REGEX '.*' --key token --invert")
STATIC, VERSION_B = "PATH REGEX '^/(js|images)'", "COOKIE EQUAL_TO B --key version"

# The commands, and the answers to each request, which is given as curl's arguments.
RECIPES = {
    "http": (PLAIN, {"/": BOTH}),
    "monitor": (PLAIN + monitor(), {"/": BOTH}),
    "tcp": (
        listener("TCP", 23456) + pool(23456, "TCP") + monitor("TCP"),
        {"http://www.test:23456/": BOTH},
    ),
    "access-list": (
        listener("TCP", 80, "--allowed-cidr 198.51.100/24")
        + listener("TCP", 81, f"--allowed-cidr {NETWORK}.0/24")
        + pool(80, "TCP")
        + ["listener set port81 --default-pool app"],
        {"http://www.test:81/": BOTH, "/": NOTHING},
    ),
    "tls-passed-through": (
        listener("HTTPS", 443) + pool(443, "HTTPS", 8443) + monitor("HTTPS"),
        {"https://member.test/": BOTH},
    ),
    "tls-terminated": (terminated() + pool(443), {HTTPS: BOTH}),
    "sni": (
        terminated("--sni-container-refs secret:www secret:member") + pool(443),
        {HTTPS: BOTH, "https://member.test/": BOTH},
    ),
    "client-certificates": (
        terminated(f"{CLIENT_CA} MANDATORY --client-crl-container-ref secret:crl")
        + pool(443),
        {f"{HTTPS} -E sales": BOTH, f"{HTTPS} -E revoked": NOTHING, HTTPS: NOTHING},
    ),
    "alpn": (
        terminated("--alpn-protocol h2 --alpn-protocol http/1.1") + pool(443),
        {f"{HTTPS} -w %{{http_version}}": {"n12", "n22"}},
    ),
    "http-and-https": (
        terminated() + pool(443) + listener(options="--default-pool app"),
        {HTTPS: BOTH, "/": BOTH},
    ),
    "tls-to-members": (listener() + pool(port=8443, options=VERIFIED), {"/": BOTH}),
    "certificate-to-members": (
        listener()
        + pool(port=8444, options=f"{VERIFIED} --tls-container-ref secret:www"),
        {"/": BOTH},
    ),
    "alpn-to-members": (
        terminated("--alpn-protocol h2")
        + pool(443, port=8445, options="--enable-tls --alpn-protocol h2"),
        {HTTPS: BOTH},
    ),
    "l7-redirect-to-https": (
        listener()
        + policy(
            "PATH STARTS_WITH /", action=f"REDIRECT_PREFIX --redirect-prefix {HTTPS}"
        ),
        {"/a?b -w %{redirect_url}": {f"{HTTPS}a?b"}},
    ),
    "l7-paths": (
        ROUTED + policy("PATH STARTS_WITH /js") + policy(STATIC, name="q"),
        {"/js/a": OTHER, "/images/a": OTHER, "/a": BOTH},
    ),
    "l7-host": (
        ROUTED + policy("HOST_NAME EQUAL_TO www2.test"),
        {f"/ {HOST}www2.test": OTHER, "/": BOTH},
    ),
    "l7-domain": (
        ROUTED + policy("HOST_NAME ENDS_WITH shop.test"),
        {f"/ {HOST}a.shop.test": OTHER, "/": BOTH},
    ),
    "l7-no-cookie": (ROUTED + NO_TOKEN, {"/": OTHER, "/ -b token=1": BOTH}),
    "l7-invalid-cookie": (
        ROUTED + NO_TOKEN + policy("COOKIE EQUAL_TO INVALID --key token", name="q"),
        {"/": OTHER, "/ -b token=INVALID": OTHER, "/ -b token=1": BOTH},
    ),
    "l7-host-and-path": (
        ROUTED + policy("HOST_NAME EQUAL_TO api.test", "PATH STARTS_WITH /api"),
        {f"/api {HOST}api.test": OTHER, "/api": BOTH, f"/ {HOST}api.test": BOTH},
    ),
    "l7-ab-testing": (
        ROUTED
        + other_pool("static", 101)
        + policy(VERSION_B)
        + policy(
            *(STATIC, VERSION_B),
            name="q",
            action="REDIRECT_TO_POOL --redirect-pool static --position 1",
        ),
        {"/js -b version=B": {"n1"}, "/ -b version=B": OTHER, "/js": BOTH},
    ),
    "l7-no-certificate": (
        terminated(f"{CLIENT_CA} OPTIONAL")
        + pool(443)
        + policy(
            "SSL_CONN_HAS_CERT EQUAL_TO True --invert",
            of=443,
            action="REDIRECT_TO_URL --redirect-url http://www.test/signup",
        ),
        {
            f"{HTTPS} -w %{{redirect_url}}": {"http://www.test/signup"},
            f"{HTTPS} -E sales": BOTH,
        },
    ),
    "l7-department": (
        terminated(f"{CLIENT_CA} MANDATORY")
        + pool(443)
        + other_pool()
        + policy(
            "SSL_CONN_HAS_CERT EQUAL_TO True",
            "SSL_VERIFY_RESULT EQUAL_TO 0",
            "SSL_DN_FIELD EQUAL_TO finance --key OU",
            of=443,
        ),
        {f"{HTTPS} -E finance": OTHER, f"{HTTPS} -E sales": BOTH},
    ),
}


@dataclass
class Site:
    cloud: Cloud

    def run(self, *lines: str) -> None:
        login = ["--os-auth-type", "admin_token", "--os-endpoint", ENDPOINT]
        login.append(f"--os-token={self.cloud.token}")
        commands = [[*login, "loadbalancer", *shlex.split(each)] for each in lines]
        command = [str(CLIENTS / "python"), "-c", _RUN_ALL, json.dumps(commands)]
        self.cloud.cluster.lab.nodes[0].run(command, timeout=TIMEOUT)

    def answers(self, request: str) -> set[str]:
        lab = self.cloud.cluster.lab
        url = f"http://www.test{request}" if request.startswith("/") else request
        curl = f"curl -s -m 3 --noproxy '*' --cacert ca --connect-to ::{VIP}: {url}"
        script = f"set -f; cd {lab.directory}; for _ in 1 2 3 4; do {curl}; echo; done"
        return set(lab.client.run(["sh", "-c", script]).stdout.splitlines())


@pytest.fixture(scope="module")
def shared():
    with running_cloud() as cloud:
        lab = cloud.cluster.lab
        files, authority = lab.directory, Authority(lab.directory / "ca")
        for name in ("www", "member", "sales", "finance", "revoked"):
            authority.issue(files / name, f"CN={name},OU={name}", f"{name}.test")
        authority.revoke(files / "crl", files / "revoked")
        names = ("www", "member", "ca", "crl")
        for name in names:
            command = f"{BIN}/clusterctl secret set {name} <{files / name}"
            lab.nodes[0].run(["sh", "-c", command])
        for node in lab.nodes[:2]:
            file = files / f"{node.name}.cfg"
            file.write_text(_TLS_MEMBERS.format(files, node.name))
            node.spawn(["haproxy", "-f", str(file)], file.with_suffix(".out"))
        cloud.apply(f"{SETTINGS}  secrets: {[f'secret:{each}' for each in names]}\n")
        cloud.issue_token()
        yield Site(cloud)


@pytest.fixture
def site(shared):
    shared.run(f"create --name lb --vip-subnet-id default --vip-address {VIP}")
    yield shared
    shared.run("delete lb --cascade --wait")


@pytest.mark.parametrize("name", RECIPES)
def test_recipe_carries_traffic(site, name):
    commands, expected = RECIPES[name]

    site.run(*commands, "set lb --description done --wait")

    assert {each: site.answers(each) for each in expected} == expected


def test_application_cookie_keeps_a_client_on_one_member(site):
    sticky = "--session-persistence type=APP_COOKIE,cookie_name=session"
    commands = listener() + pool(options=sticky) + monitor()

    site.run(*commands, "set lb --description done --wait")

    assert site.answers("/login -c jar") == BOTH
    assert site.answers("/ -b jar") in ({"n1"}, {"n2"})
