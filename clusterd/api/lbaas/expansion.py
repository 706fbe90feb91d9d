"""Write a load balancer's Octavia objects as a YAML configuration.

The loader then validates and expands it exactly like a declared load balancer.
"""

from collections.abc import Collection, Iterator
from dataclasses import replace
from itertools import chain

from clusterd.api.lbaas import kinds
from clusterd.api.lbaas.kinds import Kind
from clusterd.api.lbaas.objects import Item, ObjectTree
from clusterd.config.load_balancers.reader import default_peers_port
from clusterd.config.load_balancers.routes import name_reader, value_reader
from clusterd.config.load_balancers.values import SECRET_PREFIX
from clusterd.config.schema_load_balancers import DEFAULT_PEERS_PORTS
from clusterd.config.values import InvalidValueError
from clusterd.config.writer import write
from clusterd.model.agent import VIP
from clusterd.model.configuration import Configuration, Properties
from clusterd.model.load_balancer import (
    ClientTls,
    Header,
    HealthCheck,
    Listener,
    ListenerProtocol,
    LoadBalancer,
    MatchField,
    MatchTest,
    MemberTls,
    Persistence,
    Pool,
    PoolMember,
    RedirectKind,
    Route,
    RouteMatch,
    Timeouts,
    TlsOptions,
    VirtualAddress,
)
from clusterd.model.resource import Primitive
from clusterd.state.load_balancers.servers import canonical_ip

REJECT_STATUS = 403


def configuration_text(
    tree: ObjectTree, current: Configuration, taken: Collection[str]
) -> str:
    """Return a file with this load balancer alone; `taken` are the others' claims."""
    ip, name = tree.root["vip_address"], tree.name
    enabled = _enabled(tree, tree.root, kinds.LISTENER)
    listeners = [_listener(tree, e) for e in enabled if tree.root["admin_state_up"]]
    pools = [_pool(tree, each) for each in tree.children(tree.root, kinds.POOL)]
    # A listener without a default pool gets an empty one, and so answers with 503.
    pools += [Pool(name=each.name) for each in listeners if each.pool == each.name]
    with_tables = (Persistence.SOURCE, Persistence.APP_COOKIE)
    has_peers = any(each.persistence in with_tables for each in pools)
    balancer = LoadBalancer(
        name=name,
        addresses=(VirtualAddress(ip=ip, resource=name),),
        listeners=tuple(listeners),
        pools=tuple(pools),
        peers_port=_peers_port(name, current, taken) if has_peers else 0,
    )
    return write(
        replace(
            Configuration(load_balancers=(balancer,)),
            properties=Properties(advice=current.properties.advice),
            operation_defaults=current.operation_defaults,
            resources=(Primitive(name=name, agent=VIP, params={"ip": ip}),),
        )
    )


def _peers_port(name: str, current: Configuration, taken: Collection[str]) -> int:
    own = [each.peers_port for each in current.load_balancers if each.name == name]
    ports = chain(own, [default_peers_port(name)], DEFAULT_PEERS_PORTS)
    return next(each for each in ports if each and f"node port {each}" not in taken)


def _enabled(tree: ObjectTree, parent: Item, kind: Kind) -> list[Item]:
    parts = tree.children(parent, kind)
    return [each for each in parts if each["admin_state_up"] and not each.is_suspended]


def _listener(tree: ObjectTree, item: Item) -> Listener:
    is_http = item["protocol"] in kinds.HTTP_PROTOCOLS
    secrets = (item["default_tls_container_ref"], *item["sni_container_refs"])
    pool = tree.by_id.get(item["default_pool_id"], item)
    client, member = item["timeout_client_data"], item["timeout_member_data"]
    return Listener(
        name=item.key,
        port=item["protocol_port"],
        protocol=ListenerProtocol.HTTP if is_http else ListenerProtocol.TCP,
        pool=pool.key,
        routes=tuple(_routes(tree, item)),
        tls=tuple(e.removeprefix(SECRET_PREFIX) for e in dict.fromkeys(secrets) if e),
        allow=tuple(item["allowed_cidrs"] or ()),
        max_connections=max(0, item["connection_limit"]),
        timeout=client / 1000,
        timeouts=Timeouts(
            member=0.0 if member == client else member / 1000,
            connect=(item["timeout_member_connect"] or 0) / 1000,
            inspect=item["timeout_tcp_inspect"] / 1000,
        ),
        tls_options=_tls_options(item),
        client_tls=_client_tls(item),
        hsts=_hsts(item),
        headers=inserted_headers(item),
    )


def inserted_headers(listener: Item) -> tuple[Header, ...]:
    """Return the optional headers that are switched on."""
    return tuple(e for e in Header if listener["insert_headers"].get(e.value) == "true")


def _secret(item: Item, key: str) -> str:
    return str(item[key] or "").removeprefix(SECRET_PREFIX)


def _tls_options(item: Item) -> TlsOptions:
    return TlsOptions(
        versions=tuple(sorted(item["tls_versions"] or ())),
        ciphers=item["tls_ciphers"] or "",
        alpn=tuple(item["alpn_protocols"] or ()),
    )


def _client_tls(listener: Item) -> ClientTls | None:
    if listener["client_authentication"] == "NONE":
        return None
    return ClientTls(
        ca=_secret(listener, "client_ca_tls_container_ref"),
        crl=_secret(listener, "client_crl_container_ref"),
        required=listener["client_authentication"] == "MANDATORY",
    )


def _hsts(listener: Item) -> str:
    if listener["hsts_max_age"] is None:
        return ""
    flags = {"hsts_include_subdomains": "includeSubDomains", "hsts_preload": "preload"}
    words = (word for key, word in flags.items() if listener[key])
    return "; ".join((f"max-age={listener['hsts_max_age']}", *words))


def _routes(tree: ObjectTree, listener: Item) -> Iterator[Route]:
    """Skip the policies with no rules, those of an earlier one, or a disabled pool."""
    seen: set[tuple[RouteMatch, ...]] = {()}
    order = list(MatchField)
    for policy in _enabled(tree, listener, kinds.POLICY):
        found = dict.fromkeys(map(rule_match, _enabled(tree, policy, kinds.RULE)))
        matches = tuple(sorted(found, key=lambda each: order.index(each.field)))
        pool, prefix = (
            tree.by_id.get(policy["redirect_pool_id"]),
            policy["redirect_prefix"],
        )
        if matches in seen or (pool is not None and not pool["admin_state_up"]):
            continue
        seen.add(matches)
        yield Route(
            matches=matches,
            pool=pool.key if pool else "",
            redirect=policy["redirect_url"] or prefix or "",
            redirect_kind=RedirectKind.PREFIX if prefix else RedirectKind.URL,
            redirect_status=policy["redirect_http_code"],
            reject=REJECT_STATUS if policy["action"] == "REJECT" else 0,
        )


def rule_match(rule: Item) -> RouteMatch:
    """Return the condition of a rule. Raises InvalidValueError."""
    kind, value, invert = rule["type"], rule["value"], rule["invert"]
    field, test = (
        kinds.RULE_TYPES.get(kind, MatchField.PATH),
        kinds.COMPARE_TYPES[rule["compare_type"]],
    )
    if kind == "SSL_CONN_HAS_CERT":
        if test is not MatchTest.EQUALS or value.lower() != "true":
            raise InvalidValueError("it must be EQUAL_TO the value True")
        return RouteMatch(field=field, test=test, value="", invert=invert)
    if kind == "SSL_VERIFY_RESULT":
        if test is not MatchTest.EQUALS or not value.isdecimal():
            raise InvalidValueError("it must be EQUAL_TO a number")
        # An invalid certificate ends the handshake, so every request has result 0.
        test, value, invert = MatchTest.STARTS_WITH, "/", invert != bool(int(value))
    elif kind == "FILE_TYPE":
        if test not in (MatchTest.EQUALS, MatchTest.REGEX):
            raise InvalidValueError("it must use EQUAL_TO or REGEX")
        if test is MatchTest.REGEX:
            value = rf"\.(?:{value_reader(field, test)(value)})$"
        else:
            test, value = MatchTest.ENDS_WITH, f".{value.removeprefix('.')}"
    name = name_reader(field)(rule["key"]) if rule["key"] else ""
    value = value_reader(field, test)(value)
    return RouteMatch(field=field, test=test, value=value, name=name, invert=invert)


def _pool(tree: ObjectTree, item: Item) -> Pool:
    sticky = item["session_persistence"] or {}
    members = _enabled(tree, item, kinds.MEMBER) if item["admin_state_up"] else []
    monitors = _enabled(tree, item, kinds.HEALTH_MONITOR)
    check = _check(monitors[0], item, members) if monitors else None
    authority = _secret(item, "ca_tls_container_ref")
    return Pool(
        name=item.key,
        members=tuple(
            PoolMember(
                address=canonical_ip(each["address"]),
                port=each["protocol_port"],
                weight=each["weight"],
                backup=each["backup"],
                check_address=canonical_ip((check and each["monitor_address"]) or ""),
                check_port=(check and each["monitor_port"]) or 0,
            )
            for each in members
        ),
        algorithm=kinds.ALGORITHMS[item["lb_algorithm"]],
        persistence=kinds.PERSISTENCES.get(sticky.get("type", ""), Persistence.NONE),
        app_cookie=sticky.get("cookie_name") or "",
        check=check,
        member_ca=authority,
        member_tls=MemberTls(
            verify=bool(authority) or not item["tls_enabled"],
            certificate=_secret(item, "tls_container_ref"),
            crl=_secret(item, "crl_container_ref"),
            options=_tls_options(item),
        ),
        proxy_protocol=item["protocol"] in kinds.PROXY_VERSIONS,
        proxy_protocol_version=kinds.PROXY_VERSIONS.get(item["protocol"], 2),
    )


def _check(monitor: Item, pool: Item, members: list[Item]) -> HealthCheck:
    is_elsewhere = any(e["monitor_address"] or e["monitor_port"] for e in members)
    inherits_tls = pool["tls_enabled"] and not is_elsewhere
    needs_tls = monitor["type"] in ("HTTPS", "TLS-HELLO") and not inherits_tls
    check = HealthCheck(
        interval=float(monitor["delay"]),
        timeout=float(monitor["timeout"]),
        rise=monitor["max_retries"],
        fall=monitor["max_retries_down"],
        tls=needs_tls or None,
    )
    if not monitor["type"].startswith("HTTP"):
        return check
    return replace(
        check,
        path=monitor["url_path"],
        method=monitor["http_method"],
        host=monitor["domain_name"] or "",
        expect=monitor["expected_codes"],
    )
