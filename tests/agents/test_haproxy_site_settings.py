"""Redirects, upstream proxies, TLS and HTTP/2, from the YAML text to real requests.

All tests share one HAProxy, with a listener for each setting.
"""

import http.client
import json
import queue
import socket
import ssl
from contextlib import ExitStack, closing
from dataclasses import dataclass, replace
from string import Template

import pytest
import yaml

from clusterd.config.loader import load
from clusterd.model.load_balancer import RawLines
from scripts.lab.waiting import wait_until
from tests.agents.certificates import Authority
from tests.agents.declared_proxy import (
    Member,
    Proxy,
    ask,
    needs_haproxy,
    new_proxy,
    read_response,
)
from tests.fakes.grpc_echo import echo, echo_channel, echo_server

pytestmark = [pytest.mark.process, needs_haproxy, pytest.mark.variation_except_first]

CDN, CDN_INNER, STRANGER = "127.0.2.1", "127.0.2.2", "127.0.3.1"
CLIENT, FORGED = "198.51.100.7", "192.0.2.66"
LISTENERS = """
redirects:
  members: [$a]
  routes:
    - {path: /secure, redirect: https, redirect-status: 301}
    - {path: /port, redirect: "https:8443"}
    - {path: /moved, redirect-prefix: "https://new.example/a%20b/", redirect-status: 308}
    - {path: [{value: /files}, {test: ends-with, value: .bak}], reject: 404}
cdn:
  members: [$a]
  trusted-proxies: 127.0.2.0/24
  allow: [198.51.100.0/24, 127.0.2.1, 127.0.3.1]
  headers: x-forwarded-port
proxied:
  members: [$proxied]
  proxy-protocol: v1
  trusted-proxies: 127.0.2.0/24
  accept-proxy-protocol: true
  allow: [198.51.100.0/24, 127.0.3.1]
modern:
  members: [$a]
  tls: secret:site
  tls-versions: TLSv1.3
  tls-ciphers: TLS_CHACHA20_POLY1305_SHA256
  alpn: [h2, http/1.1]
  hsts: max-age=60; includeSubDomains
older:
  members: [$a]
  tls: secret:site
  tls-versions: TLSv1.2
  tls-ciphers: ECDHE-ECDSA-AES128-GCM-SHA256
many: {members: [$a], tls: [$many]}
mutual:
  members: [$a]
  tls: secret:site
  client-tls: {ca: secret:ca, crl: secret:crl}
  headers: [X-SSL-Client-CN, X-SSL-Client-Has-Cert, X-SSL-Issuer]
optional:
  members: [$a]
  tls: secret:site
  client-tls: {ca: secret:ca, required: false}
  routes:
    - {client-certificate: false, reject: 401}
    - {client-subject: OU=finance, pool: redirects}
    - {client-certificate: true, reject: 403}
any-name: {members: [$named, $other], member-tls: {ca: secret:ca}, check: $http}
one-name:
  members: [$named, $other]
  member-tls: {ca: secret:ca, name: app.example}
  check: $http
by-dns: {members: ["app.example:$named_port", "db.example:$other_port"], member-tls: {ca: secret:ca}, check: $http}
revoked:
  members: [$named, $other]
  member-tls: {ca: secret:ca, crl: secret:crl}
  check: $http
unverified: {members: [$strict], member-tls: {verify: false, certificate: secret:alice}}
no-certificate: {members: [$strict], member-tls: {verify: false}, check: false}
passthrough:
  protocol: tcp
  members: [$named, $a]
  check: {path: /health, tls: true, interval: 1s}
elsewhere:
  check: $http
  members:
    - {address: $a, check-address: 127.0.0.2, check-port: $sick_port}
    - {address: $b}
grpc: {members: [$grpc], tls: secret:site, alpn: h2, http2: true}
negotiated:
  members: [$modern]
  member-tls: {verify: false, alpn: [h2, http/1.1]}
  check: $http
status-port:
  members: [{address: $grpc, check-port: $a_port}]
  http2: true
  check: $http
status-port-tls:
  members: [{address: $grpc, check-port: $named_port}]
  http2: true
  member-tls: {verify: false}
  check: {path: /health, tls: true, interval: 1s}
grpc-clear: {pool: grpc}
slow-member: {members: [$b], timeouts: {member: 50ms}}
slow-client: {members: [$b], timeouts: {request: 50ms}}
tunnel: {protocol: tcp, members: [$b], timeouts: {tunnel: 50ms, connect: 5s}}
"""  # noqa: E501


@dataclass(frozen=True, slots=True)
class Rig:
    proxy: Proxy
    ports: dict
    spec: object

    def connect(self, listener, identity="", **settings):
        """Return an HTTPS connection; `settings` are attributes of its context."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.set_alpn_protocols(settings.pop("alpn", ["http/1.1"]))
        for key, value in settings.items():
            setattr(context, key, value)
        if identity:
            context.load_cert_chain(self.proxy.directory / "secrets" / identity)
        port = self.ports[listener]
        made = http.client.HTTPSConnection(
            self.proxy.ip, port, timeout=10, context=context
        )
        self.proxy.connections.append(made)
        made.connect()
        return made


@pytest.fixture(scope="module")
def rig():
    with ExitStack() as stack:
        proxy = stack.enter_context(new_proxy())
        secrets = proxy.directory / "secrets"
        ca = Authority(secrets / "ca")
        ca.issue(secrets / "alice", "CN=alice,OU=finance")
        ca.issue(secrets / "bob", "CN=bob,OU=sales")
        named = ca.issue(secrets / "named", "CN=named", "app.example")
        other = ca.issue(secrets / "other", "CN=other", "other.example")
        ca.revoke(secrets / "crl", secrets / "bob", other)
        many = [f"site{each}" for each in range(65)]
        for name in ("site", *many):
            proxy.secret(name, f"{name}.example")
        for each in secrets.iterdir():
            each.chmod(0o600)
        members = [
            Member("a"),
            Member("b"),
            Member("sick", ip="127.0.0.2"),
            Member("proxied", reads_proxy_header=True),
            Member("named", pem=named),
            Member("other", pem=other),
            Member("strict", pem=secrets / "site", client_ca=ca.path),
        ]
        members[2].health = 500
        words = {
            **{f"{e.name}_port": stack.enter_context(e).server_port for e in members},
            **{each.name: each.label for each in members},
            "many": ", ".join(f"secret:{each}" for each in many),
            "modern": f"{proxy.ip}:8003",
            "http": "{path: /health, interval: 1s}",
            "grpc": f"127.0.0.1:{stack.enter_context(echo_server('127.0.0.1:0'))}",
        }
        listeners = yaml.safe_load(Template(LISTENERS).substitute(words))
        ports = {name: 8000 + number for number, name in enumerate(listeners)}
        for name, each in listeners.items():
            each["port"] = ports[name]
        web = {"address": "192.0.2.1", "listeners": listeners}
        loaded = load(
            yaml.safe_dump({"load-balancers": {"web": web}}),
            file="site.yaml",
            metadata=None,
        )
        assert loaded.configuration, loaded.diagnostics
        (balancer,) = loaded.configuration.load_balancers
        spec = proxy.spec(balancer.listeners, balancer.pools)
        # The daemon resolves DNS names.
        servers = (
            each if each.address == proxy.ip else replace(each, address="127.0.0.1")
            for each in spec.servers
        )
        spec = replace(spec, servers=tuple(servers))
        proxy.run("start", spec)
        yield Rig(proxy, ports, spec)


def received(response, name):
    return [value for key, value in response.received if key.lower() == name]


@pytest.mark.parametrize(
    ("path", "host", "status", "location"),
    [
        (
            "/secure/a?b=%20",
            "shop.example:80",
            301,
            "https://shop.example/secure/a?b=%20",
        ),
        ("/secure", "[2001:db8::1]", 301, "https://[2001:db8::1]/secure"),
        ("/port", "shop.example", 302, "https://shop.example:8443/port"),
        ("/moved/x?y", "shop.example", 308, "https://new.example/a%20b/moved/x?y"),
        ("/files/x.bak", "shop.example", 404, None),
        ("/x.bak", "shop.example", 200, None),
    ],
)
def test_redirect_keeps_the_parts_of_the_request(rig, path, host, status, location):
    response = rig.proxy.get(rig.ports["redirects"], path, {"Host": host})

    assert (response.status, response.headers["Location"]) == (status, location)


@pytest.mark.parametrize(
    ("source", "chain", "client", "scheme", "port"),
    [
        (CDN, f"{FORGED}, {CLIENT}", CLIENT, "https", "443"),
        (CDN, f"{FORGED}, {CLIENT}, {CDN_INNER}", CLIENT, "https", "443"),
        (CDN, f"{CLIENT}, unknown", CDN, "https", "443"),
        (STRANGER, CLIENT, STRANGER, "http", "8001"),
    ],
)
def test_only_a_trusted_proxy_names_the_client(
    rig, source, chain, client, scheme, port
):
    sent = {
        "X-Forwarded-For": chain,
        "X-Forwarded-Proto": "https",
        "X-Forwarded-Port": "443",
    }

    response = rig.proxy.get(rig.ports["cdn"], headers=sent, source=source)

    seen = [received(response, f"x-forwarded-{e}") for e in ("for", "proto", "port")]
    assert seen == [[client], [scheme], [port]]


def test_allow_applies_to_each_client_on_a_connection_of_a_proxy(rig):
    connection, statuses = rig.proxy.connect(rig.ports["cdn"], CDN), []
    for client in (CLIENT, "198.51.100.8", FORGED):
        connection.request("GET", "/", headers={"X-Forwarded-For": client})
        response = read_response(connection)
        statuses.append((response.status, received(response, "x-forwarded-for")))

    assert statuses == [(200, [CLIENT]), (200, ["198.51.100.8"]), (403, [])]


def proxy_header(version, client):
    if version == 1:
        return f"PROXY TCP4 {client} 192.0.2.1 1234 80\r\n".encode()
    addresses = socket.inet_aton(client) + socket.inet_aton("192.0.2.1")
    return b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c" + addresses + b"\4\xd2\0\x50"


@pytest.mark.parametrize("version", [1, 2])
def test_proxy_header_is_accepted_only_from_a_trusted_proxy(rig, version):
    def send(source, client):
        connection = rig.proxy.connect(rig.ports["proxied"], source)
        connection.sock.sendall(proxy_header(version, client))
        connection.request("GET", "/", headers={"X-Forwarded-For": FORGED})
        return read_response(connection)

    response = send(CDN, CLIENT)

    assert response.source == f"v1 {CLIENT}"
    assert received(response, "x-forwarded-for") == [CLIENT]
    assert send(STRANGER, CLIENT).status == 400
    assert (
        rig.proxy.get(rig.ports["proxied"], source=STRANGER).source == f"v1 {STRANGER}"
    )
    with pytest.raises(ConnectionError):
        send(CDN, FORGED)


def test_handshake_is_limited_to_the_declared_versions_ciphers_and_protocols(rig):
    modern, older = (
        rig.connect(e, alpn=["h2", "http/1.1"]).sock for e in ("modern", "older")
    )

    assert modern.cipher()[:2] == ("TLS_CHACHA20_POLY1305_SHA256", "TLSv1.3")
    assert older.cipher()[:2] == ("ECDHE-ECDSA-AES128-GCM-SHA256", "TLSv1.2")
    assert [e.selected_alpn_protocol() for e in (modern, older)] == ["h2", "http/1.1"]
    with pytest.raises(ssl.SSLError):
        rig.connect("modern", maximum_version=ssl.TLSVersion.TLSv1_2)


def test_hsts_is_added_to_responses(rig):
    header = ask(rig.connect("modern")).headers["Strict-Transport-Security"]

    assert header == "max-age=60; includeSubDomains"


def test_listener_takes_more_certificates_than_fit_on_a_line(rig):
    pem = (rig.proxy.directory / "secrets/site64").read_text()

    assert rig.proxy.presents(rig.ports["many"], pem, "site64.example")


def test_member_learns_the_client_certificate_and_clients_cannot_forge_it(rig):
    connection = rig.connect("mutual", "alice")
    connection.request("GET", "/", headers={"X-SSL-Client-CN": "root"})
    response = read_response(connection)

    names = ("x-ssl-client-cn", "x-ssl-client-has-cert", "x-ssl-issuer")
    assert [received(response, e) for e in names] == [["alice"], ["1"], ["/CN=ca"]]


@pytest.mark.parametrize(
    "identity", ["", "bob", "site"], ids=["none", "revoked", "foreign"]
)
def test_client_without_a_valid_certificate_is_refused(rig, identity):
    with pytest.raises((ssl.SSLError, ConnectionError)):
        ask(rig.connect("mutual", identity))


@pytest.mark.parametrize(
    ("identity", "status"), [("", 401), ("alice", 200), ("bob", 403)]
)
def test_routes_test_the_client_certificate(rig, identity, status):
    assert ask(rig.connect("optional", identity)).status == status


@pytest.mark.parametrize(
    ("listener", "expected"),
    [
        ("any-name", {"named": 3, "other": 3}),
        ("one-name", {"named": 6}),
        ("by-dns", {"named": 6}),
        ("revoked", {"named": 6}),
        ("unverified", {"strict": 6}),
        ("no-certificate", {"": 6}),
        ("elsewhere", {"b": 6}),
    ],
)
def test_only_members_that_pass_verification_get_requests(rig, listener, expected):
    def count():
        return rig.proxy.count(rig.ports[listener], 6, headers={"Host": "shop.example"})

    wait_until(f"shares {expected}", lambda: count() == expected)


def test_passthrough_pool_is_checked_over_tls(rig):
    def failing():
        return rig.proxy.sync().failures.get("passthrough")

    wait_until("the member without TLS to fail", failing)

    assert not failing().is_total
    assert {ask(rig.connect("passthrough")).member for _ in range(4)} == {"named"}


@pytest.mark.parametrize("listener", ["grpc", "grpc-clear"])
def test_grpc_streams_and_channels_outlast_a_reload(rig, listener):
    pem = (
        (rig.proxy.directory / "secrets/site").read_bytes()
        if listener == "grpc"
        else None
    )
    address, messages = f"{rig.proxy.ip}:{rig.ports[listener]}", queue.Queue()
    with echo_channel(address, pem) as busy, echo_channel(address, pem) as idle:
        assert list(echo(idle, [b"a"])) == [b"a"]
        responses = echo(busy, iter(messages.get, None))
        messages.put(b"before")
        assert next(responses) == b"before"

        raw = RawLines(global_=(f"description {listener}",))
        changed = replace(rig.spec, balancer=replace(rig.spec.balancer, raw=raw))
        assert rig.proxy.sync(changed).error == ""

        messages.put(b"after")
        messages.put(None)
        assert list(responses) == [b"after"]
        for channel in (idle, busy, idle):
            assert list(echo(channel, [b"b", b"c"])) == [b"b", b"c"]


def test_each_timeout_applies_alone(rig):
    assert rig.proxy.get(rig.ports["slow-member"], "/slow").status == 504
    assert rig.proxy.connect(rig.ports["tunnel"]).sock.recv(1) == b""
    with closing(rig.proxy.connect(rig.ports["slow-client"])) as connection:
        connection.sock.sendall(b"GET / HTTP/1.1\r\n")
        assert connection.sock.recv(12) == b"HTTP/1.1 408"


@pytest.mark.parametrize("pool", ["negotiated", "status-port", "status-port-tls"])
def test_http_check_passes_for_a_member_with_http2(rig, pool):
    def has_passed():
        rows = json.loads(rig.proxy.run("statistics"))["rows"]
        return any((e["proxy"], e["reason"]) == (pool, "HTTP 200") for e in rows)

    wait_until("a successful check", has_passed)
