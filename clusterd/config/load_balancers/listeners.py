"""Parse a load balancer's listeners (frontends) and resolve their backend pools."""

from collections.abc import Collection

from clusterd.config.diagnostic import Code
from clusterd.config.field import Shape
from clusterd.config.load_balancers.pools import PoolReader
from clusterd.config.load_balancers.raw_lines import (
    LISTENER_KEYS,
    POOL_KEYS,
    read_raw_lines,
)
from clusterd.config.load_balancers.routes import read_pool_name, read_routes
from clusterd.config.load_balancers.tls import read_client_tls, read_tls_options
from clusterd.config.load_balancers.values import read_hsts, read_network, read_secret
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.schema_load_balancers import LISTENER, POOL, POOL_FIELDS, TIMEOUTS
from clusterd.config.symbols import SymbolTable
from clusterd.config.values import InvalidValueError
from clusterd.model.configuration import Configuration
from clusterd.model.load_balancer import (
    Header,
    Listener,
    ListenerProtocol,
    Pool,
    Timeouts,
)

NAME_MAX = 64
"""Characters in the name of a listener or pool."""

_POOL_KEYS = tuple(each.key for each in POOL_FIELDS)


def read_listeners(
    balancer: MappingReader, symbols: SymbolTable, configuration: Configuration
) -> tuple[tuple[Listener, ...], tuple[Pool, ...]]:
    """Return the listeners and the pools; first the pools named after a listener."""
    report = balancer.report
    errors = report.error_count
    entries = _entries(balancer, "listeners", LISTENER)
    pools = {name: each for name, each in entries.items() if _has_own_pool(each)}
    for name, entry in _entries(balancer, "pools", POOL).items():
        if pools.setdefault(name, entry) is not entry:
            report.error(
                Code.DUPLICATE_NAME,
                f"pool name `{name}` is taken: the `members` of listener `{name}` form"
                " a pool of that name",
                report.span_of(*entry.path),
                "rename this pool",
            )
    listeners = tuple(_listener(name, each, pools) for name, each in entries.items())
    users: dict[str, list[Listener]] = {}
    for each in listeners:
        for name in each.pools:
            users.setdefault(name, []).append(each)
    # After an error, a pool may be unused only because of a typo.
    for name in pools if report.error_count == errors else ():
        if name not in users:
            report.warn(
                Code.NO_EFFECT,
                f"no listener or route uses pool `{name}`",
                report.span_of(*pools[name].path),
                f"set `pool: {name}` on a listener or route, or remove the pool",
            )
    order = [each.name for each in listeners if each.pool == each.name]
    return listeners, tuple(
        PoolReader(pools[name], users.get(name, ()), symbols, configuration).read(name)
        for name in dict.fromkeys([*order, *pools])
    )


def _entries(
    balancer: MappingReader, key: str, shape: Shape
) -> dict[str, MappingReader]:
    found = {}
    for name, node, path in balancer.children(key):
        found[name.text] = MappingReader(node, shape, path, balancer.report)
        if len(name.text) > NAME_MAX:
            message = (
                f"the name of a {shape.name} can have at most {NAME_MAX} characters"
            )
            balancer.report.error(Code.BAD_NAME, message, name.span, "shorten it")
    return found


def _has_own_pool(listener: MappingReader) -> bool:
    return not listener.has("pool") and any(listener.has(key) for key in _POOL_KEYS)


def _listener(name: str, entry: MappingReader, pools: Collection[str]) -> Listener:
    protocol = entry.word("protocol", ListenerProtocol)
    _refuse_ineffective_keys(entry, protocol)
    routes = read_routes(entry, pools) if protocol is ListenerProtocol.HTTP else ()
    has_own_pool = _has_own_pool(entry)
    if entry.has("pool"):
        entry.refuse(
            _POOL_KEYS,
            "`pool`",
            "move this key to the pool's definition, or remove the listener's `pool`"
            " key",
        )
    elif entry.is_valid and not entry.has("members") and (has_own_pool or not routes):
        entry.report.error(
            Code.MISSING_KEY,
            f"listener `{name}` has neither `members` nor `pool`",
            entry.report.span_of(*entry.path),
            "add `members: [IP:PORT]`, or refer to a pool with `pool: NAME`",
        )
    return Listener(
        name=name,
        port=entry.maybe_integer("port") or 0,
        protocol=protocol,
        pool=name if has_own_pool else read_pool_name(entry, pools),
        routes=routes,
        tls=entry.parsed_list("tls", read_secret, "remove `tls` for plain text"),
        allow=entry.parsed_list("allow", read_network, "remove `allow` to allow all"),
        max_connections=entry.maybe_integer("max-connections") or 0,
        timeout=entry.duration("timeout"),
        raw=read_raw_lines(entry, LISTENER_KEYS, POOL_KEYS if has_own_pool else ()),
        timeouts=_timeouts(entry, protocol),
        tls_options=read_tls_options(entry, "tls-", protocol),
        client_tls=read_client_tls(entry),
        hsts=entry.parsed("hsts", read_hsts) or "",
        trusted_proxies=entry.parsed_list(
            "trusted-proxies", read_network, "remove `trusted-proxies` to trust none"
        ),
        accept_proxy_protocol=entry.flag("accept-proxy-protocol"),
        headers=_headers(entry),
    )


def _refuse_ineffective_keys(entry: MappingReader, protocol: ListenerProtocol) -> None:
    has_proxy_protocol = entry.flag("accept-proxy-protocol")
    if protocol is ListenerProtocol.TCP:
        for key in ("routes", "headers", "hsts"):
            hint = f"remove `{key}`, or use `protocol: http`"
            entry.refuse((key,), "`protocol: tcp`", hint)
        if not has_proxy_protocol:
            hint = "TCP has no `X-Forwarded-For`; set `accept-proxy-protocol: true`"
            entry.refuse(("trusted-proxies",), "`protocol: tcp` alone", hint)
    if not entry.has("tls"):
        keys = ("tls-versions", "tls-ciphers", "alpn", "client-tls", "hsts")
        entry.refuse(keys, "a listener without `tls`", "add `tls: secret:NAME`")
    if has_proxy_protocol and not entry.has("trusted-proxies"):
        entry.report.error(
            Code.MISSING_KEY,
            "`accept-proxy-protocol` needs `trusted-proxies`",
            entry.key_span("accept-proxy-protocol"),
            "list the networks of the proxies; a sender can claim any client address",
        )


def _timeouts(listener: MappingReader, protocol: ListenerProtocol) -> Timeouts:
    entry = listener.mapping("timeouts", TIMEOUTS)
    if protocol is ListenerProtocol.TCP:
        entry.refuse(("request",), "`protocol: tcp`", "remove `request`")
    return Timeouts(**{k: entry.maybe_duration(k) or 0.0 for k in TIMEOUTS.allowed})


def _headers(entry: MappingReader) -> tuple[Header, ...]:
    known = {each.value.lower(): each for each in Header}

    def read(text: str) -> Header:
        if (header := known.get(text.lower())) is None:
            raise InvalidValueError(
                f"`{text[:60]}` is not an optional header",
                f"write one of {', '.join(each.value for each in Header)};"
                " `X-Forwarded-For` and `X-Forwarded-Proto` are always set",
            )
        if header is not Header.PORT and not entry.has("tls"):
            raise InvalidValueError(f"`{text}` needs a listener with `tls`")
        return header

    found = entry.parsed_list("headers", read)
    return tuple(each for each in Header if each in found)
