"""Each invalid load balancer gives exactly one error, at the text after `»`."""

# ruff: noqa: E501  # The table has one row per line.

import pytest

from clusterd.config.diagnostic import Severity
from clusterd.config.loader import load
from tests.unit.config.agents import WITH_HAPROXY

RESOURCES = """\
resources:
  app: {agent: clusterd:Dummy}
  db: {agent: clusterd:Dummy}
  vip: {agent: clusterd:VIP, params: {ip: 192.0.2.1/24}}
  hidden: {agent: clusterd:VIP, params: {ip: "secret:ip"}}
  old-proxy: {agent: clusterd:Dummy}
clones: {apps: {resource: app}}
"""
M = "members: [192.0.2.21]"


def section(*entries):
    return f"load-balancers: {{{', '.join(entries)}}}"


def balancer(text):
    return section(f"web: {{address: 192.0.2.10, {text}}}")


def address(text, more=""):
    return section(f"web: {{address: {text}, {more}}}")


def listener(text, more=""):
    return balancer(f"listeners: {{a: {{port: 80, {text}}}}}, {more}")


def pool(text):
    return listener(f"{M}, {text}")


def member(text, more=""):
    return listener(f"members: [{text}], {more}")


def route(text):
    return pool(f"routes: [{text}]")


def sticky(name, ip, more=""):
    return f"{name}: {{address: {ip}, listeners: {{a: {{port: 80, {M}, persistence: source}}}}, {more}}}"


CASES = [
    (section("»web: {}"), "missing required key `address`"),
    (section("web: {»address: []}"), "`address` is empty"),
    (address("»192.0.2.300"), "is not an IPv4 or IPv6 address"),
    (address("»192.0.2.10:80"), "is not an IPv4 or IPv6 address"),
    (address("»192.0.2.10/33"), "prefix length"),
    (address("»0.0.0.0"), "not a unicast address"),
    (address("»'fe80::1'"), "link-local"),
    (address("»www.example.org"), "neither an IP address nor a resource"),
    (address("»vipp"), "did you mean `vip`"),
    (address("»db"), "not a resource that holds one IP address"),
    (address("»hidden"), "no fixed unicast IP address"),
    (address("»192.0.2.1"), "already the address of `vip`"),
    (address("['fd00::1', »'FD00:0::1/64']"), "listed twice"),
    (address("»{nic: eth0}"), "missing required key `ip`"),
    (address("{ip: 192.0.2.10, »nicc: eth0}"), "did you mean `nic`"),
    (address('{ip: 192.0.2.10, nic: »"a\\nb"}'), "line break"),
    (address("vip", "meta: {»stickiness: 5}"), "with a shared address"),
    (section("a: {address: 192.0.2.9}", "b: {address: »192.0.2.9}"), "already the address of `a`"),
    (section("»db: {address: 192.0.2.9}"), "already the name of a resource"),
    (section("»old: {address: 192.0.2.9}"), "resource named `old-proxy`"),
    (section("a: {address: 192.0.2.9}", "»a-proxy: {address: vip}"), "used by load balancer `a`"),
    (section(f"»{'x' * 33}: {{address: vip}}"), "at most 32"),
    (section("»'a b': {address: vip}"), "not a valid name"),
    (balancer("") + "\ngroups: {g: {members: [db, »web]}}", "belongs to a load balancer"),
    (balancer("") + "\nconstraints: {order: [{first: »web-haproxy, then: db}]}", "write `web-proxy`"),
    (balancer("") + "\nconstraints: {order: [»{first: web-proxy, then: web}]}", "duplicate of the constraint"),
    (balancer("") + "\nconstraints: {order: [»{first: web, then: web-proxy}]}", "form a cycle"),
    (balancer("»peers-port: 9000"), "only used with"),
    (section(sticky("a", "192.0.2.8", "peers-port: 9000"), sticky("b", "192.0.2.9", "peers-port: »9000")), "also the `peers-port` of `a`"),
    (section(sticky("a", "192.0.2.8", "peers-port: »80")), "also the port of listener `a`"),
    (section(sticky("a", "vip"), sticky("b", "vip").replace("80", "»80")), "listener `a` of `a` on 192.0.2.1"),
    (balancer(f"listeners: {{a: {{port: 80, {M}}}, b: {{port: »80, {M}}}}}"), "already used by listener `a`"),
    (balancer(f"listeners: {{a: {{port: »65536, {M}}}}}"), "at most 65535"),
    (balancer(f"listeners: {{»a: {{{M}}}}}"), "missing required key `port`"),
    (balancer("listeners: {»a: {port: 80}}"), "neither `members` nor `pool`"),
    (balancer(f"listeners: {{»{'x' * 65}: {{port: 80, {M}}}}}"), "at most 64"),
    (listener("»membres: [192.0.2.21]"), "did you mean `members`"),
    (listener("»members: "), "`members` is empty"),
    (listener("pool: »apx", f"pools: {{api: {{{M}}}}}").replace(".21]", ".21:1]"), "did you mean `api`"),
    (listener("pool: p, »algorithm: source", f"pools: {{p: {{{M}}}}}"), "cannot be used with `pool`"),
    (listener("pool: p, haproxy: {»backend: [x]}", f"pools: {{p: {{{M}}}}}"), "is not allowed in a listener"),
    (listener("pool: p", f"pools: {{p: {{{M}, haproxy: {{»bind: [x]}}}}}}"), "is not allowed in a pool"),
    (listener(M, f"pools: {{»a: {{{M}}}}}"), "is taken: the `members` of listener"),
    (balancer("listeners: {a: {port: 1, pool: p}, b: {port: 2, pool: p, protocol: tcp}}, pools: {»p: {members: []}}"), "and the TCP listener `b`"),
    (balancer("listeners: {a: {port: 1, pool: p}, b: {port: 2, pool: p}}, pools: {p: {members: [»192.0.2.21]}}"), "needs a port"),
    (pool("protocol: »udp"), "invalid value"),
    (pool("protocol: tcp, »routes: [{path: /a, reject: 403}]"), "with `protocol: tcp`"),
    (pool("protocol: tcp, persistence: »cookie"), "needs an HTTP listener"),
    (pool("protocol: tcp, »persistence: {app-cookie: S}"), "needs an HTTP listener"),
    (pool("algorithm: single, »persistence: source"), "with `algorithm: single`"),
    (pool("persistence: »app-cookie"), "{app-cookie: NAME}"),
    (pool("persistence: {app-cookie: »'a;b'}"), "not a valid header or cookie name"),
    (pool("tls: »/etc/web.pem"), "must be `secret:NAME`"),
    (pool("tls: [secret:a, »secret:../b]"), "must be `secret:NAME`"),
    (pool("»tls: []"), "`tls` is empty"),
    (pool("member-tls: {ca: »ca.pem}"), "must be `secret:NAME`"),
    (pool("member-tls: »true"), "must be a mapping"),
    (pool("»allow: []"), "`allow` is empty"),
    (pool("allow: [»192.0.2.1/24]"), "host bits"),
    (pool("allow: [»office]"), "not an IP address or network"),
    (pool("timeout: »30d"), "must be at most"),
    (pool("check: »/health"), "{path: /health}"),
    (pool("check: {path: »health}"), "not a URL path"),
    (pool("check: {»expect: 200}"), "with a TCP check"),
    (pool("check: {path: /, expect: »2xx}"), "not an HTTP status code"),
    (pool("check: {path: /, expect: »399-200}"), "ascending range"),
    (pool("check: {path: /, method: »'GET /'}"), "not an HTTP method"),
    (pool("check: {path: /, host: »'a b'}"), "not a host name"),
    (pool("haproxy: {»global: [x]}"), "is not allowed in a listener"),
    (pool('haproxy: {backend: [»"a\\nb"]}'), "line break"),
    (pool('haproxy: {bind: »"a\\u2028b"}'), "U+2028"),
    (pool("haproxy: {backend: [»' listen x']}"), "new HAProxy section"),
    (pool("haproxy: {backend: [»'defaults#']}"), "new HAProxy section"),
    (pool("haproxy: {frontend: [»'\"backend\" x']}"), "plain HAProxy keyword"),
    (pool("haproxy: {frontend: [».if 0]}"), "plain HAProxy keyword"),
    (pool("haproxy: {server: [»'maxconn 5 # why']}"), "would corrupt the generated HAProxy line"),
    (member("192.0.2.21:80, »{address: 192.0.2.21}"), "duplicate pool member 192.0.2.21:80"),
    (member("{resource: db}, »{resource: apps}"), "is also a resource on port 80"),
    (member("»db:80"), "a DNS name with a domain"),
    ("»loadbalancers: {}", "unknown key `loadbalancers` at the top level"),
    (member("»192.0.2.21:0"), "not a port"),
    (member("»'fd00::1:80'"), "with brackets and quotes"),
    (member("»[fd00::1]:80"), 'write "[fd00::1]:80"'),
    ("load-balancers:\n  web:\n    address:\n      - »[::1]:80", "must be quoted"),
    (listener("»members: [192.0.2.10]"), "would loop"),
    (member("{address: »192.0.2.21:1, port: 2}"), "port is set in both"),
    (member("{address: 192.0.2.21, »resource: db}"), "cannot be used together"),
    (member("{address: 192.0.2.21, »role: promoted}"), "with `address`"),
    (member("{address: 192.0.2.21, weight: »257}"), "at most 256"),
    (member("{resource: db, »weight: 2}", "algorithm: single"), "with `algorithm: single`"),
    (member("{resource: »appz}"), "unknown resource"),
    (member("{resource: »app}"), "write `apps`"),
    (member("{resource: apps, role: »promoted}"), "not a promotable clone"),
    (route("»{path: /a}"), "one of the keys"),
    (route("{path: /a, pool: »b}"), "unknown pool"),
    (route("{path: /a, reject: »200}"), "at least 400"),
    (route("{path: /a, redirect: »example.org}"), "not a URL"),
    (route("{path: »/a/*, reject: 403}"), "not a wildcard"),
    (route("{path: »'/a?b', reject: 403}"), "cannot have a query"),
    (route("{»path: , reject: 403}"), "`path` is empty"),
    (route("{path: {test: regex, value: »'('}, reject: 403}"), "invalid regular expression"),
    (route("{path: {»name: a, value: /}, reject: 403}"), "with a path"),
    (route("{host: »'*.example.org', reject: 403}"), "ends-with"),
    (route("{»host: [a, b], reject: 403}"), "not a list"),
    (route("{header: »X-Test, reject: 403}"), "needs a name and a value"),
    (route("{header: »'X Y: z', reject: 403}"), "not a valid header"),
    (route("{»cookie: {value: a}, reject: 403}"), "missing required key `name`"),
    (route('{cookie: {name: a, value: »"b\\rc"}, reject: 403}'), "line break"),
    (route("{path: /a, reject: 403}, »{path: /a, reject: 404}"), "first matching route"),
    (route("»{reject: 403}"), "would get none"),
    (route("{path: /a, redirect: »'https://%[hdr(host)]%[pathq]'}"), "redirect: https"),
    (route("{path: /a, redirect: »'https:70000'}"), "not a URL"),
    (route("{path: /a, redirect-prefix: »'https://a/?b'}"), "cannot be appended"),
    (route("{path: /a, redirect: https, redirect-status: »304}"), "not a redirect"),
    (route("{path: /a, reject: 403, »redirect-status: 301}"), "with `reject`"),
    (route("{»client-certificate: true, reject: 403}"), "asks for no certificate"),
    (pool("»alpn: h2"), "without `tls`"),
    (pool("headers: »X-SSL-Client-CN"), "needs a listener with `tls`"),
    (pool("headers: »X-Forwarded-For"), "always set"),
    (pool("»accept-proxy-protocol: true"), "needs `trusted-proxies`"),
    (pool("protocol: tcp, »trusted-proxies: 10.0.0.0/8"), "accept-proxy-protocol"),
    (pool("protocol: tcp, »http2: true"), "passes HTTP/2 through"),
    (pool("protocol: tcp, timeouts: {»request: 1s}"), "protocol: tcp"),
    (pool("proxy-protocol: »v3"), "`v1`, `v2`"),
    (pool("tls: secret:a, tls-versions: »TLSv1.1"), "TLSv1.2"),
    (pool("tls: secret:a, tls-versions: TLSv1.3, »tls-ciphers: HIGH"), "none of the ciphers"),
    (pool("tls: secret:a, tls-ciphers: »'a b'"), "not a list of ciphers"),
    (pool("tls: secret:a, alpn: »spdy"), "not a version of HTTP"),
    (pool("tls: secret:a, hsts: »1y"), "max-age"),
    (pool("member-tls: {verify: false, »ca: secret:a}"), "verify: false"),
    (pool("http2: true, member-tls: {ca: secret:a, »alpn: h2}"), "with `http2`"),
    (member("{address: 192.0.2.21, »check-port: 1}", "check: false"), "check: false"),
    (member("{resource: db, »check-address: 192.0.2.21}"), "with `resource`"),
]  # fmt: skip


@pytest.mark.parametrize(("text", "expected"), CASES, ids=range(len(CASES)))
def test_invalid_load_balancer_gives_one_located_error(text, expected):
    loaded = load(RESOURCES + text.replace("»", ""), file="f", metadata=WITH_HAPROXY)

    (error,) = (each for each in loaded.diagnostics if each.severity is Severity.ERROR)
    before = (RESOURCES + text).partition("»")[0].split("\n")
    assert expected in f"{error.message} {error.hint}"
    assert (error.span.line, error.span.column) == (len(before), len(before[-1]) + 1)


def test_all_errors_are_reported_at_once():
    text = address("224.0.0.1", "listeners: {a: {port: 0, tls: x, members: [y]}}")

    assert len(load(text, file="f", metadata=None).diagnostics) == 4


def test_unused_pool_gets_a_warning():
    loaded = load(balancer("pools: {p: {members: []}}"), file="f", metadata=None)

    assert loaded.configuration is not None
    assert [each.message for each in loaded.diagnostics] == [
        "no listener or route uses pool `p`"
    ]
