"""Each setting of a declared load balancer has its effect on real requests.

All tests share one HAProxy, with a listener for each setting.
"""

import http.client
import socket
from collections.abc import Iterator
from contextlib import ExitStack, closing
from dataclasses import dataclass, replace
from typing import Any

import pytest

from clusterd.model.load_balancer import (
    Algorithm,
    HealthCheck,
    Listener,
    ListenerProtocol,
    MatchField,
    MatchTest,
    Persistence,
    Pool,
    PoolMember,
    RawLines,
    Route,
    RouteMatch,
)
from scripts.lab.waiting import wait_until
from tests.agents.declared_proxy import (
    Member,
    Proxy,
    ask,
    needs_haproxy,
    new_proxy,
    read_response,
)

pytestmark = [pytest.mark.process, needs_haproxy, pytest.mark.variation_except_first]

AWKWARD = """-i a  "b" 'c' #d $HOME ${PATH} %[src] \\x41 \\ }"""
AWKWARD_NAME = "x#$%&'*+.^`|~"
CLIENTS = [f"127.0.1.{each}" for each in range(1, 31)]
FAST = HealthCheck(interval=0.05, fall=1, rise=1)


def route(field: str, test: str, value: str, name: str = "", **action: Any) -> Route:
    match = RouteMatch(
        field=MatchField(field), test=MatchTest(test), value=value, name=name
    )
    return Route(matches=(match,), **(action or {"pool": "other"}))


BOTH = route("path", "equals", "/both").matches + tuple(
    replace(each, invert=True) for each in route("header", "equals", "1", "No").matches
)
ROUTES = (
    route("path", "starts-with", "/private/open"),
    route("path", "starts-with", "/private", reject=451),
    route("path", "equals", "/moved", redirect=f"https://example.org/%20{AWKWARD}"),
    route("host", "equals", "API.example.org"),
    route("host", "equals", "[2001:db8::1]"),
    route("host", "ends-with", ".example.net"),
    route("path", "ends-with", ".png"),
    route("path", "contains", "/v2/"),
    route("path", "regex", r"^/id/\d{2,3}$"),
    route("header", "equals", AWKWARD, AWKWARD_NAME),
    route("header", "equals", "a, b", "List"),
    route("header", "equals", "", "Empty"),
    route("cookie", "equals", "beta", "track"),
    Route(matches=BOTH, pool="other"),
)


@dataclass(frozen=True, slots=True)
class Rig:
    proxy: Proxy
    ports: dict[str, int]
    members: dict[str, Member]
    syslog: socket.socket


@pytest.fixture(scope="module")
def rig() -> Iterator[Rig]:
    with ExitStack() as stack:
        proxy = stack.enter_context(new_proxy())
        syslog = stack.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        syslog.bind(str(proxy.directory / "syslog"))
        (proxy.directory / "syslog").chmod(0o666)
        proxy.secret("first", "first.example.org")
        proxy.secret("second", "second.example.org")
        made = [
            *(Member(name) for name in ("a", "b", "c", "sick")),
            Member("signed", pem=proxy.secret("ca")),
            Member("unsigned", pem=proxy.secret("stranger")),
            Member("proxied", reads_proxy_header=True),
        ]
        members = {each.name: stack.enter_context(each) for each in made}
        a, b, c, sick, signed, unsigned, proxied = made
        sick.health = 500
        closed = PoolMember(address=proxy.ip, port=9)
        listeners: list[Listener] = []
        pools = [Pool(name="other", members=(b.entry(),))]

        def add(
            name: str, *entries: PoolMember, front: Any = None, **options: Any
        ) -> None:
            port = 8000 + len(listeners)
            pool = Pool(name=name, members=entries, **{"check": None, **options})
            listener = Listener(name=name, port=port, pool=name, protocol=pool.protocol)
            listeners.append(replace(listener, **(front or {})))
            pools.append(pool)

        both, tcp = (a.entry(), b.entry()), ListenerProtocol.TCP
        add("weights", a.entry(weight=3), b.entry(), c.entry(weight=0))
        add("least", *both, algorithm=Algorithm.LEAST_CONNECTIONS, protocol=tcp)
        add("hash", *both, c.entry(), algorithm=Algorithm.SOURCE)
        add("rehash", c.entry(), *reversed(both), algorithm=Algorithm.SOURCE)
        backups = (b.entry(backup=True, weight=2), c.entry(backup=True))
        add("backup-idle", a.entry(), *backups)
        add("backup-used", closed, *backups, check=FAST)
        add("unchecked", closed, a.entry())
        page = replace(FAST, path="/health?$a#'", method="OPTIONS", host="h%[src]")
        add("http-check", a.entry(), sick.entry(), check=page)
        expect = replace(FAST, path="/health", expect="404,500-502")
        add("expect", b.entry(), sick.entry(), check=expect)
        add("check-port", a.entry(), check=replace(expect, port=sick.server_port))
        add("cookie", *both, persistence=Persistence.COOKIE)
        add("app", *both, persistence=Persistence.APP_COOKIE, app_cookie="session")
        add("sticky", *both, persistence=Persistence.SOURCE, protocol=tcp)
        add("routes", a.entry(), front={"routes": ROUTES})
        add("no-pool", front={"pool": "", "routes": ROUTES[:1]})
        add("tls", a.entry(), front={"tls": ("first", "second")})
        networks = (*(f"10.{each}.0.0/16" for each in range(70)), "127.0.1.0/30")
        add("allow", a.entry(), front={"allow": networks})
        add("limit", a.entry(), front={"max_connections": 1})
        add("timeout", c.entry(), timeout=0.05, front={"timeout": 10.0})
        add("idle", a.entry(), protocol=tcp, front={"timeout": 0.05})
        health = replace(FAST, path="/health")
        add("proxied", proxied.entry(), proxy_protocol=True, check=health)
        tls = replace(FAST, interval=1.0)  # The interval also limits the handshake.
        add("member-tls", signed.entry(), unsigned.entry(), member_ca="ca", check=tls)
        raw = RawLines(
            global_=("setenv GLOBAL g",),
            backend=("http-request add-header Raw backend-%[env(GLOBAL)]",),
            server=("send-proxy-v2",),
        )
        front = RawLines(
            frontend=("http-request add-header Raw %[so_name]",), bind=("name bound",)
        )
        add("raw", proxied.entry(), raw=raw, front={"raw": front})
        proxy.run("start", proxy.spec(listeners, pools))
        yield Rig(proxy, {e.name: e.port for e in listeners}, members, syslog)


@pytest.mark.parametrize(
    ("listener", "expected"),
    [
        ("weights", {"a": 9, "b": 3}),
        ("backup-idle", {"a": 12}),
        ("backup-used", {"b": 8, "c": 4}),
        ("unchecked", {"a": 12}),
        ("http-check", {"a": 12}),
        ("expect", {"sick": 12}),
        ("member-tls", {"signed": 12}),
    ],
)
def test_requests_are_shared_as_declared(
    rig: Rig, listener: str, expected: dict[str, int]
) -> None:
    port = rig.ports[listener]

    wait_until(f"shares {expected}", lambda: rig.proxy.count(port, 12) == expected)


def test_http_check_sends_the_declared_request(rig: Rig) -> None:
    request = ("OPTIONS", "/health?$a#'", "h%[src]")

    wait_until("the check request", lambda: request in rig.members["a"].checks)


def test_check_port_decides_the_health_of_the_member(rig: Rig) -> None:
    port = rig.ports["check-port"]
    assert rig.proxy.get(port).member == "a"

    rig.members["sick"].health = 503
    try:
        wait_until("the member to be down", lambda: rig.proxy.get(port).status == 503)
    finally:
        rig.members["sick"].health = 500


def test_least_connections_avoids_the_busy_member(rig: Rig) -> None:
    port = rig.ports["least"]
    held = [rig.proxy.connect(port) for _ in range(8)]
    for connection in held:
        if ask(connection).member == "b":
            connection.close()

    wait_until("only b to be chosen", lambda: rig.proxy.count(port, 4) == {"b": 4})


def test_source_hash_does_not_depend_on_the_order_of_members(rig: Rig) -> None:
    first, second = (
        [rig.proxy.get(rig.ports[name], source=each).member for each in CLIENTS]
        for name in ("hash", "rehash")
    )

    assert first == second
    assert len(set(first)) > 1


def test_cookie_returns_a_client_to_its_member(rig: Rig) -> None:
    port = rig.ports["cookie"]
    for first in (rig.proxy.get(port), rig.proxy.get(port)):
        cookie = {"Cookie": first.headers["Set-Cookie"].partition(";")[0]}

        assert rig.proxy.count(port, 4, headers=cookie) == {first.member: 4}
        assert "127.0" not in cookie["Cookie"]


def test_app_cookie_tells_long_values_apart(rig: Rig) -> None:
    port, sessions = rig.ports["app"], ["x" * 300 + end for end in "12"]
    members = [rig.proxy.get(port, f"/login/{each}").member for each in sessions]

    counts = [
        rig.proxy.count(port, 4, headers={"Cookie": f"session={each}"})
        for each in sessions
    ]

    assert sorted(members) == ["a", "b"]
    assert counts == [{each: 4} for each in members]


def test_source_persistence_returns_a_client_to_its_member(rig: Rig) -> None:
    counts = [rig.proxy.count(rig.ports["sticky"], 4, source=e) for e in CLIENTS[:2]]

    assert counts in ([{"a": 4}, {"b": 4}], [{"b": 4}, {"a": 4}])


@pytest.mark.parametrize(
    ("path", "headers", "member"),
    [
        ("/", {}, "a"),
        ("/private/open/x", {}, "b"),
        ("/", {"Host": "api.EXAMPLE.org:8443"}, "b"),
        ("/", {"Host": "api.example.org."}, "b"),
        ("/", {"Host": "xapi.example.org"}, "a"),
        ("/", {"Host": "[2001:db8::1]:80"}, "b"),
        ("/", {"Host": "[2001:db8::1]"}, "b"),
        ("/", {"Host": "www.example.net:80"}, "b"),
        ("/logo.png?size=2", {}, "b"),
        ("/logo.PNG", {}, "a"),
        ("/api/v2/list", {}, "b"),
        ("/id/123", {}, "b"),
        ("/id/1234", {}, "a"),
        ("/", {AWKWARD_NAME: AWKWARD}, "b"),
        ("/", {AWKWARD_NAME: "a"}, "a"),
        ("/", {"List": "a, b"}, "b"),
        ("/", {"Empty": ""}, "b"),
        ("/", {"Empty": "x"}, "a"),
        ("/", {"Cookie": "x=1; track=beta"}, "b"),
        ("/", {"Cookie": "other=beta"}, "a"),
        ("/both", {}, "b"),
        ("/both", {"No": "1"}, "a"),
    ],
)
def test_first_matching_route_chooses_the_pool(
    rig: Rig, path: str, headers: dict[str, str], member: str
) -> None:
    assert rig.proxy.get(rig.ports["routes"], path, headers).member == member


def test_routes_reject_and_redirect(rig: Rig) -> None:
    rejected = rig.proxy.get(rig.ports["routes"], "/private/x.png")
    moved = rig.proxy.get(rig.ports["routes"], "/moved")

    assert (rejected.status, rejected.member) == (451, "")
    assert moved.status == 302
    assert moved.headers["Location"] == f"https://example.org/%20{AWKWARD}"


@pytest.mark.parametrize(
    ("path", "status"),
    [
        ("/%70rivate/x", 451),
        ("//private/x", 451),
        ("/%2Fprivate", 451),
        ("/private/open/../x", 400),
        ("/a/%2e%2e/private", 400),
        ("/./private", 400),
        ("/%70rivate/%zz", 400),
        ("/private/%6Fpen/a..b", 200),
    ],
)
def test_other_spellings_of_a_path_do_not_bypass_its_route(rig, path, status):
    assert rig.proxy.get(rig.ports["routes"], path).status == status


def test_request_without_a_pool_gets_503_and_is_logged(rig: Rig) -> None:
    port = rig.ports["no-pool"]
    rig.syslog.setblocking(False)
    logged: list[bytes] = []

    def is_logged() -> bool:
        # HAProxy drops messages while the socket's queue is full.
        assert rig.proxy.get(port, "/private/open").member == "b"
        assert rig.proxy.get(port, "/nowhere").status == 503
        try:
            while True:
                logged.append(rig.syslog.recv(4096))
        except BlockingIOError:
            return any(b"haproxy-web" in e and b"GET /nowhere" in e for e in logged)

    wait_until("the failed request in the log", is_logged)
    assert not any(b"no-pool" in e and b"/private/open" in e for e in logged)


def test_clients_cannot_forge_forwarded_headers(rig: Rig) -> None:
    forged = {"x-forwarded-for": "192.0.2.1", "X-Forwarded-Proto": "https"}

    response = rig.proxy.get(rig.ports["routes"], headers=forged, source=CLIENTS[0])

    assert [each for each in response.received if "forwarded" in each[0].lower()] == [
        ["x-forwarded-for", CLIENTS[0]],
        ["x-forwarded-proto", "http"],
    ]


@pytest.mark.parametrize(
    ("host", "secret"),
    [
        ("first.example.org", "first"),
        ("second.example.org", "second"),
        ("unknown.example.org", "first"),
        (None, "first"),
    ],
)
def test_sni_selects_the_certificate(rig: Rig, host: str | None, secret: str) -> None:
    pem = (rig.proxy.directory / "secrets" / secret).read_text()

    assert rig.proxy.presents(rig.ports["tls"], pem, host)


def test_tls_listener_tells_the_member_the_scheme(rig: Rig) -> None:
    with closing(http.client.HTTPConnection("first.example.org")) as connection:
        connection.sock = rig.proxy.connect_tls(rig.ports["tls"], None)

        assert ["x-forwarded-proto", "https"] in ask(connection).received


def test_allow_rejects_other_networks(rig: Rig) -> None:
    assert rig.proxy.get(rig.ports["allow"], source="127.0.1.2").member == "a"
    with pytest.raises(ConnectionError):
        rig.proxy.get(rig.ports["allow"], source="127.0.1.4")


def test_max_connections_queues_further_clients(rig: Rig) -> None:
    first = rig.proxy.connect(rig.ports["limit"])
    ask(first)
    second = rig.proxy.connect(rig.ports["limit"])
    second.request("GET", "/")

    second.sock.settimeout(0.1)
    with pytest.raises(TimeoutError):
        second.sock.recv(1, socket.MSG_PEEK)
    second.sock.settimeout(10)
    first.close()

    assert read_response(second).member == "a"


def test_timeouts_end_slow_requests_and_idle_connections(rig: Rig) -> None:
    assert rig.proxy.get(rig.ports["timeout"], "/slow").status == 504
    assert rig.proxy.connect(rig.ports["idle"]).sock.recv(1) == b""


def test_proxy_protocol_passes_the_client_address(rig: Rig) -> None:
    assert rig.proxy.get(rig.ports["proxied"], source=CLIENTS[4]).source == CLIENTS[4]


def test_raw_lines_reach_their_sections(rig: Rig) -> None:
    response = rig.proxy.get(rig.ports["raw"], source=CLIENTS[0])

    assert [v for name, v in response.received if name == "raw"] == [
        "bound",
        "backend-g",
    ]
    assert response.source == CLIENTS[0]
