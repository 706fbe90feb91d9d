"""Present the load balancers of the configuration file as Octavia objects."""

import math
from collections.abc import Iterator, Mapping
from typing import TypeVar

from clusterd.api.lbaas import kinds
from clusterd.api.lbaas.kinds import Kind
from clusterd.api.lbaas.objects import Item, ObjectTree, object_id
from clusterd.config.load_balancers.values import SECRET_PREFIX
from clusterd.model.load_balancer import (
    Listener,
    ListenerProtocol,
    LoadBalancer,
    Pool,
    RedirectKind,
    Route,
    TlsOptions,
)
from clusterd.model.resource import Role
from clusterd.state.load_balancers.servers import iter_servers
from clusterd.state.replicated import Replicated

T = TypeVar("T")


def declared_tree(state: Replicated, balancer: LoadBalancer) -> ObjectTree:
    """Return the objects of a declared load balancer; each server is a member."""
    first, *others = [each.ip for each in balancer.addresses]
    proxy = state.configuration.top_of(balancer.proxy_clone)
    root = Item(
        kind=kinds.LOAD_BALANCER,
        id=object_id(state.cluster, kinds.LOAD_BALANCER.name, balancer.name),
        parent="",
        declared_key=balancer.name,
        attributes={
            "name": balancer.name,
            "description": "declared in the cluster configuration",
            "admin_state_up": not proxy or proxy.meta.target_role is not Role.STOPPED,
            "vip_address": first,
            "additional_vips": [{"ip_address": each} for each in others],
        },
    )
    items = [root]
    for listener in balancer.listeners:
        items += _listener(root, listener)
    for pool in balancer.pools:
        items += _pool(state, root, balancer, pool)
    return ObjectTree(tuple(items))


def _child(parent: Item, kind: Kind, key: str, /, **attributes: object) -> Item:
    return Item(
        kind=kind,
        id=object_id(parent.id, kind.name, key),
        parent=parent.id,
        declared_key=key,
        attributes=attributes,
    )


def _word(table: Mapping[str, T], value: T) -> str | None:
    return next((word for word, each in table.items() if each is value), None)


def _pool_id(root: Item, name: str) -> str | None:
    return object_id(root.id, kinds.POOL.name, name) if name else None


def _secret(name: str) -> str | None:
    return SECRET_PREFIX + name if name else None


def _tls_options(options: TlsOptions) -> dict[str, object]:
    return {
        "tls_ciphers": options.ciphers or None,
        "tls_versions": [*options.versions] or None,
        "alpn_protocols": [*options.alpn] or None,
    }


def _listener_tls(listener: Listener) -> dict[str, object]:
    found = _tls_options(listener.tls_options)
    if (client := listener.client_tls) is not None:
        found["client_authentication"] = "MANDATORY" if client.required else "OPTIONAL"
        found["client_ca_tls_container_ref"] = _secret(client.ca)
        found["client_crl_container_ref"] = _secret(client.crl)
    if hsts := listener.hsts:
        found["hsts_max_age"] = int(hsts.partition(";")[0].removeprefix("max-age="))
        found["hsts_include_subdomains"] = "includeSubDomains" in hsts
        found["hsts_preload"] = "preload" in hsts
    return found


def _listener(root: Item, listener: Listener) -> Iterator[Item]:
    secrets = [SECRET_PREFIX + each for each in listener.tls]
    times = listener.timeouts
    is_https = secrets and listener.protocol is ListenerProtocol.HTTP
    item = _child(
        root,
        kinds.LISTENER,
        listener.name,
        name=listener.name,
        protocol="TERMINATED_HTTPS" if is_https else listener.protocol.name,
        protocol_port=listener.port,
        connection_limit=listener.max_connections or -1,
        default_pool_id=_pool_id(root, listener.pool),
        default_tls_container_ref=secrets[0] if secrets else None,
        sni_container_refs=secrets[1:],
        allowed_cidrs=list(listener.allow) or None,
        timeout_client_data=round((times.client or listener.timeout) * 1000),
        timeout_member_data=round((times.member or listener.timeout) * 1000),
        timeout_member_connect=round(times.connect * 1000) or None,
        timeout_tcp_inspect=round(times.inspect * 1000),
        insert_headers={each.value: "true" for each in listener.headers},
        **_listener_tls(listener),
    )
    yield item
    for number, route in enumerate(listener.routes):
        yield from _policy(root, item, str(number), route)


def _policy(root: Item, listener: Item, key: str, route: Route) -> Iterator[Item]:
    is_url = route.redirect_kind is RedirectKind.URL
    action = "REDIRECT_TO_URL" if is_url else "REDIRECT_PREFIX"
    target = {kinds.REDIRECT_KEYS[action]: route.redirect or None}
    action = action if route.redirect else "REJECT"
    policy = _child(
        listener,
        kinds.POLICY,
        key,
        action="REDIRECT_TO_POOL" if route.pool else action,
        redirect_pool_id=_pool_id(root, route.pool),
        redirect_http_code=route.redirect_status,
        **target,
    )
    yield policy
    for number, match in enumerate(route.matches):
        yield _child(
            policy,
            kinds.RULE,
            str(number),
            type=_word(kinds.RULE_TYPES, match.field),
            compare_type=_word(kinds.COMPARE_TYPES, match.test),
            key=match.name or None,
            value=match.value or "True",  # `client-certificate` has none.
            invert=match.invert,
        )


def _pool(
    state: Replicated, root: Item, balancer: LoadBalancer, pool: Pool
) -> Iterator[Item]:
    kind = _word(kinds.PERSISTENCES, pool.persistence)
    proxy = "PROXY" if pool.proxy_protocol_version == 1 else "PROXYV2"
    item = _child(
        root,
        kinds.POOL,
        pool.name,
        name=pool.name,
        protocol=proxy if pool.proxy_protocol else pool.protocol.name,
        lb_algorithm=_word(kinds.ALGORITHMS, pool.algorithm) or pool.algorithm.name,
        session_persistence=kind
        and {"type": kind, "cookie_name": pool.app_cookie or None},
        tls_enabled=pool.has_tls,
        ca_tls_container_ref=_secret(pool.member_ca),
        crl_container_ref=_secret(pool.member_tls.crl),
        tls_container_ref=_secret(pool.member_tls.certificate),
        **_tls_options(pool.member_tls.options),
    )
    yield item
    for server in iter_servers(state, state.balancers[balancer.name], pool):
        yield _child(
            item,
            kinds.MEMBER,
            server.name,
            name=server.name,
            address=server.address,
            protocol_port=server.member.port,
            weight=0 if server.is_held else server.member.weight,
            backup=server.member.backup,
            monitor_address=server.member.check_address or None,
            monitor_port=server.member.check_port
            or (pool.check and pool.check.port)
            or None,
        )
    if (check := pool.check) is not None:
        has_tls = pool.has_tls if check.tls is None else check.tls
        http = {
            "type": "HTTPS" if has_tls else "HTTP",
            "http_method": check.method,
            "url_path": check.path,
            "expected_codes": check.expect,
            "domain_name": check.host or None,
        }
        yield _child(
            item,
            kinds.HEALTH_MONITOR,
            "check",
            delay=math.ceil(check.interval),
            timeout=math.ceil(check.timeout),
            max_retries=check.rise,
            max_retries_down=check.fall,
            **(http if check.path else {"type": "TLS-HELLO" if check.tls else "TCP"}),
        )
