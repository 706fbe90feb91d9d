"""Find the users of each secret, and the secrets whose values differ between nodes."""

from collections.abc import Mapping

from clusterd.model.configuration import Configuration
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.inheritance import plain_params
from clusterd.model.names import NodeName
from clusterd.model.secrets import secret_references


@IdentityCache
def secret_users(configuration: Configuration) -> dict[str, list[str]]:
    """Return the resources and load balancers that refer to each secret."""
    found: dict[str, list[str]] = {}
    for each in configuration.primitives():
        for name in set(secret_references(plain_params(configuration, each))):
            found.setdefault(name, []).append(each.name)
    for balancer in configuration.load_balancers:
        for name in balancer.secrets:
            found.setdefault(name, []).append(balancer.name)
    return found


def nodes_by_value(
    digests: Mapping[NodeName, Mapping[str, str]], name: str
) -> list[list[str]]:
    """Group the nodes that have a secret by its digest, the largest group first."""
    groups: dict[str, list[str]] = {}
    for node, own in sorted(digests.items()):
        if name in own:
            groups.setdefault(own[name], []).append(node)
    return sorted(groups.values(), key=len, reverse=True)
