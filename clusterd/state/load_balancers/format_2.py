"""Tell which load balancer settings a log of format 2 cannot store."""

from dataclasses import replace

from clusterd.model.api_balancer import BalancerApiSettings
from clusterd.model.configuration import Configuration
from clusterd.model.load_balancer import (
    Listener,
    LoadBalancer,
    MatchField,
    MemberTls,
    Pool,
    Route,
)

_FIELDS = (MatchField.HOST, MatchField.PATH, MatchField.HEADER, MatchField.COOKIE)


def in_format_2(configuration: Configuration) -> Configuration:
    """Return the configuration without the settings that format 3 has added."""
    if (api := configuration.balancer_api) is not None:
        ranges = tuple(replace(each, group="") for each in api.address_ranges)
        api = BalancerApiSettings(address_ranges=ranges, secrets=api.secrets)
    balancers = tuple(map(_balancer, configuration.load_balancers))
    return replace(configuration, load_balancers=balancers, balancer_api=api)


def format_3_users(configuration: Configuration) -> list[str]:
    """Name the parts of the configuration that have such settings."""
    old = in_format_2(configuration)
    pairs = zip(configuration.load_balancers, old.load_balancers, strict=True)
    names = [f"load balancer `{one.name}`" for one, other in pairs if one != other]
    return names + ["`load-balancer-api`"] * (
        old.balancer_api != configuration.balancer_api
    )


def _balancer(balancer: LoadBalancer) -> LoadBalancer:
    return replace(
        balancer,
        listeners=tuple(map(_listener, balancer.listeners)),
        pools=tuple(map(_pool, balancer.pools)),
    )


def _listener(new: Listener) -> Listener:
    return Listener(
        name=new.name,
        port=new.port,
        protocol=new.protocol,
        pool=new.pool,
        routes=tuple(map(_route, new.routes)),
        tls=new.tls,
        allow=new.allow,
        max_connections=new.max_connections,
        timeout=new.timeout,
        raw=new.raw,
    )


def _route(new: Route) -> Route:
    matches = tuple(each for each in new.matches if each.field in _FIELDS)
    return Route(
        matches=matches, pool=new.pool, redirect=new.redirect, reject=new.reject
    )


def _pool(new: Pool) -> Pool:
    members = (each for each in new.members if not each.host_name)
    return replace(
        new,
        members=tuple(replace(e, check_address="", check_port=0) for e in members),
        check=new.check and replace(new.check, tls=None, selects_role=False),
        member_tls=MemberTls(),
        proxy_protocol_version=2,
        http2=False,
        connect_timeout=0.0,
        tunnel_timeout=0.0,
    )
