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
from clusterd.config.load_balancers.values import SECRET_PREFIX
from clusterd.config.schema_load_balancers import DEFAULT_PEERS_PORTS
from clusterd.config.vip_addresses import VIP
from clusterd.config.writer import write
from clusterd.model.configuration import Configuration, Properties
from clusterd.model.load_balancer import (
    HealthCheck,
    Listener,
    ListenerProtocol,
    LoadBalancer,
    MatchField,
    Persistence,
    Pool,
    PoolMember,
    Route,
    RouteMatch,
    VirtualAddress,
)
from clusterd.model.resource import Primitive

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
    return [each for each in tree.children(parent, kind) if each["admin_state_up"]]


def _listener(tree: ObjectTree, item: Item) -> Listener:
    is_http = item["protocol"] in kinds.HTTP_PROTOCOLS
    secrets = (item["default_tls_container_ref"], *item["sni_container_refs"])
    pool = tree.by_id.get(item["default_pool_id"], item)
    return Listener(
        name=item.key,
        port=item["protocol_port"],
        protocol=ListenerProtocol.HTTP if is_http else ListenerProtocol.TCP,
        pool=pool.key,
        routes=tuple(_routes(tree, item)),
        tls=tuple(e.removeprefix(SECRET_PREFIX) for e in dict.fromkeys(secrets) if e),
        allow=tuple(item["allowed_cidrs"] or ()),
        max_connections=max(0, item["connection_limit"]),
        timeout=item["timeout_client_data"] / 1000,
    )


def _routes(tree: ObjectTree, listener: Item) -> Iterator[Route]:
    """Skip the policies that have no rules, or the same rules as an earlier one."""
    seen: set[tuple[RouteMatch, ...]] = {()}
    order = list(MatchField)
    for policy in _enabled(tree, listener, kinds.POLICY):
        found = map(_match, _enabled(tree, policy, kinds.RULE))
        matches = tuple(sorted(found, key=lambda each: order.index(each.field)))
        if matches in seen:
            continue
        seen.add(matches)
        pool = tree.by_id.get(policy["redirect_pool_id"])
        yield Route(
            matches=matches,
            pool=pool.key if pool else "",
            redirect=policy["redirect_url"] or "",
            reject=REJECT_STATUS if policy["action"] == "REJECT" else 0,
        )


def _match(rule: Item) -> RouteMatch:
    return RouteMatch(
        field=kinds.RULE_TYPES[rule["type"]],
        test=kinds.COMPARE_TYPES[rule["compare_type"]],
        value=rule["value"],
        name=rule["key"] or "",
        invert=rule["invert"],
    )


def _pool(tree: ObjectTree, item: Item) -> Pool:
    sticky = item["session_persistence"] or {}
    members = _enabled(tree, item, kinds.MEMBER) if item["admin_state_up"] else []
    monitors = _enabled(tree, item, kinds.HEALTH_MONITOR)
    return Pool(
        name=item.key,
        members=tuple(
            PoolMember(
                address=each["address"],
                port=each["protocol_port"],
                weight=each["weight"],
                backup=each["backup"],
            )
            for each in members
        ),
        algorithm=kinds.ALGORITHMS[item["lb_algorithm"]],
        persistence=kinds.PERSISTENCES.get(sticky.get("type", ""), Persistence.NONE),
        app_cookie=sticky.get("cookie_name") or "",
        check=_check(monitors[0]) if monitors else None,
        member_ca=(item["ca_tls_container_ref"] or "").removeprefix(SECRET_PREFIX),
        proxy_protocol=item["protocol"] == "PROXYV2",
    )


def _check(monitor: Item) -> HealthCheck:
    check = HealthCheck(
        interval=float(monitor["delay"]),
        timeout=float(monitor["timeout"]),
        rise=monitor["max_retries"],
        fall=monitor["max_retries_down"],
    )
    if monitor["type"] == "TCP":
        return check
    return replace(
        check,
        path=monitor["url_path"],
        method=monitor["http_method"],
        host=monitor["domain_name"] or "",
        expect=monitor["expected_codes"],
    )
