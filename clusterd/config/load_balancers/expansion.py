"""Define the resources and constraints that are generated for a load balancer."""

from collections.abc import Iterator
from dataclasses import replace
from typing import TypeVar

from clusterd.config.constraint_names import derived_name
from clusterd.model.configuration import Configuration
from clusterd.model.constraint import Colocation, Order, OrderKind
from clusterd.model.load_balancer import LoadBalancer
from clusterd.model.names import ConstraintName, ResourceName
from clusterd.model.resource import Meta
from clusterd.model.score import INFINITY

T = TypeVar("T", Colocation, Order)

PROXY_AGENT = "clusterd:HAProxy"

PROXY_META_KEYS = ("target-role", "managed", "maintenance", "priority")
"""The meta attributes of a load balancer that `proxy_meta` passes on."""

SHARED_ADDRESS_SCORE = 100_000
"""Outweighs stickiness and preferences, but is not mandatory."""


def proxy_meta(meta: Meta) -> Meta:
    """Return the part of a load balancer's meta attributes that its proxies get."""
    return Meta(
        target_role=meta.target_role,
        is_managed=meta.is_managed,
        maintenance=meta.maintenance,
        priority=meta.priority,
    )


def default_address_params(ip: str) -> dict[str, str]:
    """Return the `clusterd:VIP` parameters that an address gets unless it sets them.

    The kernel could otherwise choose a virtual IPv6 address as the source of the
    connections to members, which would hang after a move.
    """
    return {"preferred": "no"} if ":" in ip else {}


def is_own_address(
    configuration: Configuration, balancer: LoadBalancer, resource: ResourceName
) -> bool:
    """Return whether the load balancer defines this address, rather than sharing it."""
    top = configuration.top_of(resource)
    return top is not None and top.name == balancer.name


def generated_constraints(
    configuration: Configuration, balancer: LoadBalancer
) -> Iterator[Colocation | Order]:
    """Yield the constraints that keep each address with a running proxy.

    A shared address has other users. Its constraints are therefore advisory: adding,
    stopping or breaking one load balancer neither restarts nor stops it.
    """
    addresses = dict.fromkeys(
        balancer.name if is_own_address(configuration, balancer, name) else name
        for name in (each.resource for each in balancer.addresses)
    )
    unnamed, proxy = ConstraintName(""), balancer.proxy_clone
    for name in addresses:
        is_own = name == balancer.name
        score = INFINITY if is_own else SHARED_ADDRESS_SCORE
        kind = OrderKind.MANDATORY if is_own else OrderKind.OPTIONAL
        yield _named(
            Colocation(name=unnamed, resource=name, with_resource=proxy, score=score)
        )
        yield _named(Order(name=unnamed, first=proxy, then=name, kind=kind))


def _named(constraint: T) -> T:
    return replace(constraint, name=derived_name(constraint))


def without_generated(configuration: Configuration) -> Configuration:
    """Return the configuration without what its load balancers expanded to."""
    balancers = configuration.load_balancers
    if not balancers:
        return configuration
    resources = {name for each in balancers for name in (each.name, each.proxy_clone)}
    constraints = {
        constraint.name
        for each in balancers
        for constraint in generated_constraints(configuration, each)
    }
    return replace(
        configuration,
        resources=tuple(e for e in configuration.resources if e.name not in resources),
        constraints=tuple(
            each for each in configuration.constraints if each.name not in constraints
        ),
    )
