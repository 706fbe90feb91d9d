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
)
from clusterd.config.schema_resources import META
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
    Route,
    RouteMatch,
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
    secrets = _listed("secrets", settings.secrets, SECRET_PREFIX)
    return [*_nested("address-ranges", ranges), *secrets]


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
    entries += _listed("allow", listener.allow)
    if listener.routes:
        entries.append(("routes", Items(tuple(map(_route, listener.routes)))))
    if listener.pool:
        entries.append(("pool", quoted(listener.pool)))
    return entries + _raw(listener.raw)


def _listener(listener: Listener, own: Pool | None) -> Block:
    if own is None:
        return Block(tuple(listener_entries(listener)))
    raw = replace(own.raw, frontend=listener.raw.frontend, bind=listener.raw.bind)
    entries = listener_entries(replace(listener, pool="", raw=RawLines()))
    return Block((*entries, _members(own), *pool_entries(replace(own, raw=raw))))


def _route(route: Route) -> Tree:
    entries: Entries = []
    for field in MatchField:
        trees = tuple(_match(each) for each in route.matches if each.field is field)
        if trees:
            entries.append((field.value, trees[0] if len(trees) == 1 else Items(trees)))
    if route.pool:
        entries.append(("pool", quoted(route.pool)))
    elif route.redirect:
        entries.append(("redirect", quoted(route.redirect)))
    else:
        entries.append(("reject", str(route.reject)))
    texts = tuple((key, tree) for key, tree in entries if isinstance(tree, str))
    return Flow(texts) if len(texts) == len(entries) else Block(tuple(entries))


def _match(match: RouteMatch) -> Tree:
    pairs = [("name", quoted(match.name))] if match.name else []
    if match.test is not default_test(match.field):
        pairs.append(("test", match.test.value))
    pairs.append(("value", quoted(match.value)))
    if match.invert:
        pairs.append(("invert", "true"))
    return pairs[0][1] if len(pairs) == 1 else Flow(tuple(pairs))


def pool_entries(pool: Pool) -> Entries:
    """Return the keys of a pool other than `members`."""
    entries: Entries = [*_scalars(POOL, pool)]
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
    if pool.member_ca:
        authority = quoted(SECRET_PREFIX + pool.member_ca)
        entries.append(("member-tls", Flow((("ca", authority),))))
    return entries + _raw(pool.raw)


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
