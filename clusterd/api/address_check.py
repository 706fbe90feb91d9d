"""Refuse a configuration that manages a member's cluster address as a resource.

Stopping or moving such a resource would cut that member off from the cluster.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace

from clusterd.api.fencing_check import pointed_at
from clusterd.config.diagnostic import Code
from clusterd.config.loader import Loaded
from clusterd.host.agent_addresses import configured_address
from clusterd.host.netlink import canonical
from clusterd.model.membership import Member
from clusterd.model.names import NodeName
from clusterd.model.resource import Primitive
from clusterd.net.addresses import hosts_of


def with_addresses_checked(
    loaded: Loaded,
    text: str,
    file: str,
    members: Iterable[Member],
    resolved: Mapping[str, Collection[str]],
) -> Loaded:
    """Return `loaded`, refused if a resource has the address of one of `members`.

    `resolved`: the IP addresses of host names, as far as they are known.
    """
    if loaded.configuration is None:
        return loaded
    owners = dict(_cluster_addresses(members, resolved))
    errors = [
        replace(
            pointed_at(
                f"resource `{primitive.name}`: `{written}` is a cluster address of"
                f" member {owners[ip]}; moving it would cut that member off",
                text,
                file,
            ),
            code=Code.MEMBER_ADDRESS,
            hint="give the resource an address that no member uses for the cluster",
        )
        for primitive in loaded.configuration.primitives()
        for ip, written in dict(_managed_addresses(primitive)).items()
        if ip in owners
    ]
    if not errors:
        return loaded
    diagnostics = (*loaded.diagnostics, *errors)
    return replace(loaded, configuration=None, diagnostics=diagnostics)


def _cluster_addresses(
    members: Iterable[Member], resolved: Mapping[str, Collection[str]]
) -> Iterator[tuple[str, NodeName]]:
    for member in members:
        for host in hosts_of(member.address):
            for ip in resolved.get(host, (host,)):
                with suppress(ValueError):  # A name that has not been resolved.
                    yield canonical(ip.partition("%")[0]), member.name


def _managed_addresses(primitive: Primitive) -> Iterator[tuple[str, str]]:
    """Yield each address the resource may have, in canonical form and as written."""
    provider, agent_type = primitive.agent.provider, primitive.agent.type
    if (provider, agent_type) == ("clusterd", "Container"):
        agent_type = "VIP"  # It passes its `ip` on to that agent.
    for parameters in (primitive.params, *(rule.params for rule in primitive.rules)):
        if address := configured_address(provider, agent_type, parameters):
            yield address.ip, parameters[address.parameter]
