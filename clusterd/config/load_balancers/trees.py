"""Convert a load balancer's settings to YAML data, for output and `config diff`."""

from dataclasses import replace

from clusterd.config.emitter import Block, Flow, Items, Tree, quoted
from clusterd.config.field import Shape
from clusterd.config.field_text import Described, Pairs, fields_text
from clusterd.config.load_balancers.expansion import (
    default_address_params,
    is_own_address,
)
from clusterd.config.load_balancers.reader import default_peers_port
from clusterd.config.load_balancers.routes import default_test
from clusterd.config.load_balancers.values import SECRET_PREFIX, endpoint_text
from clusterd.config.schema_load_balancers import (
    CHECK,
    LISTENER,
    LOAD_BALANCER,
    MEMBER,
    POOL,
    RAW_LINES,
    TIMEOUTS,
)
from clusterd.config.schema_resources import META
from clusterd.config.values import duration_text
from clusterd.model.api_balancer import BalancerApiSettings
from clusterd.model.configuration import Configuration
from clusterd.model.load_balancer import (
    HealthCheck,
    Listener,
    LoadBalancer,
    MatchField,
    Persistence,
    Pool,
    PoolMember,
    RawLines,
    RedirectKind,
    Route,
    RouteMatch,
    TlsOptions,
)
from clusterd.model.resource import Group, primitives_of

Entries = list[tuple[str, Tree]]


def balancer_tree(configuration: Configuration, balancer: LoadBalancer) -> Block:
    """Return an entry of `load-balancers`, without values that equal their defaults."""
    pools = {each.name: each for each in balancer.pools}
    listeners: Entries = []
    for each in balancer.listeners:
        own = pools.pop(each.name) if each.pool == each.name else None
        listeners.append((each.name, _listener(each, own)))
    named: Entries = [
        (name, Block((_members(each), *pool_entries(each))))
        for name, each in pools.items()
    ]
    address, *settings = balancer_entries(configuration, balancer)
    return Block(
        (address, *_nested("listeners", listeners), *_nested("pools", named), *settings)
    )


def balancer_entries(configuration: Configuration, balancer: LoadBalancer) -> Entries:
    """Return the keys of a load balancer other than its listeners and pools."""
    default_port = ("peers-port", str(default_peers_port(balancer.name)))
    return [
        ("address", _addresses(configuration, balancer)),
        *_nested("meta", _meta(configuration, balancer)),
        *(each for each in _scalars(LOAD_BALANCER, balancer) if each != default_port),
        *_raw(balancer.raw),
    ]


def api_entries(settings: BalancerApiSettings) -> Entries:
    """Return the keys of the section `load-balancer-api`."""
    ranges: Entries = [(e.name, quoted(e.network)) for e in settings.address_ranges]
    subnets: Entries = [(e.name, quoted(e.network)) for e in settings.neutron_subnets]
    secrets = _listed("secrets", settings.secrets, SECRET_PREFIX)
    networks: Entries = [
        (
            name,
            Items(
                tuple(
                    quoted(e.name) for e in settings.address_ranges if e.group == name
                )
            ),
        )
        for name in dict.fromkeys(e.group for e in settings.address_ranges if e.group)
    ]
    return [
        *_nested("address-ranges", ranges),
        *_nested("networks", networks),
        *_nested("neutron-subnets", subnets),
        *_listed("member-networks", settings.member_networks),
        *_listed("shared-networks", settings.shared_networks),
        *_listed("ports", settings.port_texts),
        *([("max-connections", str(cap))] if (cap := settings.max_connections) else []),
        *secrets,
    ]


def _nested(key: str, entries: Entries) -> Entries:
    return [(key, Block(tuple(entries)))] if entries else []


def _listed(key: str, texts: tuple[str, ...], prefix: str = "") -> Entries:
    items = tuple(quoted(prefix + each) for each in texts)
    return [(key, Items(items))] if items else []


def _scalars(shape: Shape, model: Described) -> Pairs:
    """Return the scalar fields; the model stores an unset port or limit as 0."""
    return [
        (key, text)
        for key, text in fields_text(shape, model)
        if text != "0" or shape.field(key).minimum != 1
    ]


def _addresses(configuration: Configuration, balancer: LoadBalancer) -> Tree:
    top = configuration.resource(balancer.name)
    params = {each.name: each.params for each in (primitives_of(top) if top else ())}
    items: list[Tree] = []
    for each in balancer.addresses:
        if not is_own_address(configuration, balancer, each.resource):
            items.append(quoted(each.resource))
            continue
        defaults = default_address_params(each.ip)
        pairs = tuple(
            (key, quoted(value))
            for key, value in params[each.resource].items()
            if defaults.get(key) != value
        )
        items.append(pairs[0][1] if len(pairs) == 1 else Flow(pairs))
    is_list = isinstance(top, Group) or len(items) != 1
    return Items(tuple(items)) if is_list else items[0]


def _meta(configuration: Configuration, balancer: LoadBalancer) -> Entries:
    top = configuration.resource(balancer.name) or configuration.resource(
        balancer.proxy_clone
    )
    if top is None:
        return []
    extra: Entries = [(key, quoted(value)) for key, value in top.meta.extra.items()]
    return [*fields_text(META, top.meta), *_nested("extra", extra)]


def _raw(lines: RawLines) -> Entries:
    entries: Entries = []
    for field in RAW_LINES.fields:
        entries += _listed(field.key, getattr(lines, field.name))
    return _nested("haproxy", entries)


def listener_entries(listener: Listener) -> Entries:
    """Return the keys of a listener that refers to its pool by name."""
    entries: Entries = [*_scalars(LISTENER, listener)]
    entries += _listed("tls", listener.tls, SECRET_PREFIX)
    entries += _tls_options("tls-", listener.tls_options)
    if (client := listener.client_tls) is not None:
        pairs = _secrets(ca=client.ca, crl=client.crl)
        pairs += [] if client.required else [("required", "false")]
        entries.append(("client-tls", Flow(tuple(pairs))))
    entries += _listed("allow", listener.allow)
    entries += _listed("trusted-proxies", listener.trusted_proxies)
    entries += _listed("headers", tuple(each.value for each in listener.headers))
    times = ((key, getattr(listener.timeouts, key)) for key in TIMEOUTS.allowed)
    if pairs := [(key, duration_text(seconds)) for key, seconds in times if seconds]:
        entries.append(("timeouts", Flow(tuple(pairs))))
    if listener.routes:
        entries.append(("routes", Items(tuple(map(_route, listener.routes)))))
    if listener.pool:
        entries.append(("pool", quoted(listener.pool)))
    return entries + _raw(listener.raw)


def _secrets(**names: str) -> Pairs:
    return [(key, quoted(SECRET_PREFIX + each)) for key, each in names.items() if each]


def _tls_options(prefix: str, options: TlsOptions) -> Entries:
    entries = _listed(f"{prefix}versions", options.versions)
    if options.ciphers:
        entries.append((f"{prefix}ciphers", quoted(options.ciphers)))
    return entries + _listed("alpn", options.alpn)


def _mapping(entries: Entries) -> Tree:
    """Return a mapping, on one line if it has only scalars."""
    texts = tuple((key, tree) for key, tree in entries if isinstance(tree, str))
    return Flow(texts) if len(texts) == len(entries) else Block(tuple(entries))


def _listener(listener: Listener, own: Pool | None) -> Block:
    if own is None:
        return Block(tuple(listener_entries(listener)))
    raw = replace(own.raw, frontend=listener.raw.frontend, bind=listener.raw.bind)
    entries = listener_entries(replace(listener, pool="", raw=RawLines()))
    return Block((*entries, _members(own), *pool_entries(replace(own, raw=raw))))


def _route(route: Route) -> Tree:
    entries: Entries = []
    for field in MatchField:
        own = [each for each in route.matches if each.field is field]
        trees = tuple(_match(each, is_alone=len(own) == 1) for each in own)
        if trees:
            entries.append((field.value, trees[0] if len(trees) == 1 else Items(trees)))
    if route.pool:
        entries.append(("pool", quoted(route.pool)))
    elif route.redirect:
        is_prefix = route.redirect_kind is RedirectKind.PREFIX
        key = "redirect-prefix" if is_prefix else "redirect"
        entries.append((key, quoted(route.redirect)))
        if route.redirect_status != Route(matches=()).redirect_status:
            entries.append(("redirect-status", str(route.redirect_status)))
    else:
        entries.append(("reject", str(route.reject)))
    return _mapping(entries)


def _match(match: RouteMatch, *, is_alone: bool) -> Tree:
    if match.field is MatchField.CLIENT_CERTIFICATE:
        return "false" if match.invert else "true"
    pairs = [("name", quoted(match.name))] if match.name else []
    if match.test is not default_test(match.field):
        pairs.append(("test", match.test.value))
    pairs.append(("value", quoted(match.value)))
    if match.invert:
        pairs.append(("invert", "true"))
    return pairs[0][1] if len(pairs) == 1 and is_alone else Flow(tuple(pairs))


def pool_entries(pool: Pool) -> Entries:
    """Return the keys of a pool other than `members`."""
    entries: Entries = [*_scalars(POOL, pool)]
    if pool.proxy_protocol and pool.proxy_protocol_version == 1:
        entries[entries.index(("proxy-protocol", "true"))] = ("proxy-protocol", "v1")
    if pool.persistence is Persistence.APP_COOKIE:
        entries.append(
            ("persistence", Flow((("app-cookie", quoted(pool.app_cookie)),)))
        )
    elif pool.persistence is not Persistence.NONE:
        entries.append(("persistence", pool.persistence.value))
    if pool.check is None:
        entries.append(("check", "false"))
    elif pool.check != HealthCheck():
        entries.append(("check", Flow(tuple(_scalars(CHECK, pool.check)))))
    if pool.has_tls:
        entries.append(("member-tls", _member_tls(pool)))
    return entries + _raw(pool.raw)


def _member_tls(pool: Pool) -> Tree:
    tls = pool.member_tls
    return _mapping(
        [
            *_secrets(ca=pool.member_ca, crl=tls.crl, certificate=tls.certificate),
            *([] if tls.verify else [("verify", "false")]),
            *([("name", quoted(tls.name))] if tls.name else []),
            *_tls_options("", tls.options),
        ]
    )


def _members(pool: Pool) -> tuple[str, Tree]:
    return "members", Items(tuple(map(_member, pool.members)))


def member_label(member: PoolMember) -> str:
    """Return `IP:PORT` or `RESOURCE:PORT`, which is unique in a pool."""
    return endpoint_text(member.resource or member.address, member.port)


def member_options(member: PoolMember) -> Pairs:
    """Return the keys of a member that `member_label` does not show."""
    pairs = _scalars(MEMBER, member)
    return [each for each in pairs if each[0] not in ("address", "port")]


def _member(member: PoolMember) -> Tree:
    options = member_options(member)
    if member.resource is not None:
        port = str(member.port)
        return Flow((("resource", quoted(member.resource)), ("port", port), *options))
    address = quoted(member_label(member))
    return Flow((("address", address), *options)) if options else address
