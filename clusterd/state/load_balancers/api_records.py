"""Store the load balancers of the Octavia API, and merge them into the configuration.

`Replicated.configuration` is the declared configuration plus the expansion of each
record in `Replicated.api_balancers`. Everything below the API treats the two alike.
"""

from collections.abc import Collection, Iterator
from dataclasses import replace

from clusterd.model.activity import may_be_active
from clusterd.model.address_agents import address_parameter
from clusterd.model.api_balancer import ApiBalancer, ApiObject
from clusterd.model.configuration import Configuration
from clusterd.model.constraint import Colocation, Constraint, Order
from clusterd.model.exclusive import release_in_force
from clusterd.model.inheritance import possible_params
from clusterd.model.load_balancer import LoadBalancer
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import ResourceName
from clusterd.model.resource import names_within
from clusterd.state.formats import FORMAT_3
from clusterd.state.load_balancers.servers import canonical_ip
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refusal, Refused

BALANCERS_MAX = 50
"""Each one is an HAProxy on every node."""
OBJECTS_MAX = 500
TEXT_MAX = 128 * 1024
"""Objects, and characters of their attributes, in one load balancer."""
TOTAL_OBJECTS_MAX = 2500
TOTAL_TEXT_MAX = 1024 * 1024
"""The same for all together, which bounds their share of a snapshot."""


def api_owned(state: Replicated) -> list[ResourceName]:
    """Return the names of the configured load balancers that the API owns."""
    return [each.name for each in state.api_balancers if not each.deleted_address]


def declared_configuration(state: Replicated) -> Configuration:
    """Return the part of the configuration that comes from its text."""
    return split(state.configuration, api_owned(state))[0]


def with_api_balancers(
    state: Replicated, declared: Configuration, adopted: Collection[str] = ()
) -> Configuration | Refused:
    """Add the API's load balancers, except `adopted`, to a declared configuration."""
    names = api_owned(state)
    declared_names = {each.name for each in declared.load_balancers}
    for name in adopted:
        if name not in names or name not in declared_names:
            lacking = "the file" if name in names else "the API"
            text = f"cannot adopt {name}: {lacking} has no load balancer of that name"
            return Refused(why=Refusal.UNKNOWN_RESOURCE, text=text)
    kept = [each for each in names if each not in adopted]
    if not kept:
        return declared
    owned = split(state.configuration, kept)[1]
    if clashes := claims(declared) & claims(owned):
        claim = min(clashes, key=lambda each: (not each.startswith("name"), each))
        owner = next(e for e in kept if claim in claims(split(owned, [e])[1]))
        return Refused(
            why=Refusal.NAME_TAKEN,
            text=f"{claim} belongs to load balancer {owner}, which the API owns",
            hint=f"change the file, or declare {owner} in it and pass --adopt {owner}",
        )
    return merge(declared, owned)


def split(
    configuration: Configuration, names: Collection[ResourceName]
) -> tuple[Configuration, Configuration]:
    """Return the configuration without these API load balancers, and them alone."""
    if not names:
        return configuration, Configuration()
    own = tuple(each for each in configuration.load_balancers if each.name in names)
    pairs = {(each.name, each.proxy_clone) for each in own}
    tops = {name for pair in pairs for name in pair}
    resources, constraints = configuration.resources, configuration.constraints
    rest = replace(
        configuration,
        resources=tuple(e for e in resources if e.name not in tops),
        constraints=tuple(e for e in constraints if _ends(e) not in pairs),
        load_balancers=tuple(
            each for each in configuration.load_balancers if each.name not in names
        ),
    )
    return rest, Configuration(
        resources=tuple(e for e in resources if e.name in tops),
        constraints=tuple(e for e in constraints if _ends(e) in pairs),
        load_balancers=own,
    )


def _ends(constraint: Constraint) -> tuple[str, str] | None:
    """Return the address and the proxy clone, if this is a generated constraint."""
    if isinstance(constraint, Colocation):
        return constraint.resource, constraint.with_resource
    if isinstance(constraint, Order):
        return constraint.then, constraint.first
    return None


def merge(configuration: Configuration, added: Configuration) -> Configuration:
    """Add resources, constraints and load balancers; known names keep their place."""
    resources = {e.name: e for e in (*configuration.resources, *added.resources)}
    balancers = (*configuration.load_balancers, *added.load_balancers)
    known = {each.name for each in configuration.constraints}
    constraints = [each for each in added.constraints if each.name not in known]
    return replace(
        configuration,
        resources=tuple(resources.values()),
        constraints=(*configuration.constraints, *constraints),
        load_balancers=tuple({each.name: each for each in balancers}.values()),
    )


def claims(configuration: Configuration) -> set[str]:
    """Return what only one owner may use: `name X`, `address IP` and `node port N`."""
    names = [
        *(name for each in configuration.resources for name in names_within(each)),
        *(each.name for each in configuration.tags),
        *(each.name for each in configuration.constraints),
        *(each.name for each in configuration.load_balancers),
    ]
    ports = [port for e in configuration.load_balancers for port in _node_ports(e)]
    return {
        *(f"name {each}" for each in names),
        *(f"address {each}" for each in _addresses(configuration)),
        *(f"node port {each}" for each in ports if each),
    }


def _node_ports(balancer: LoadBalancer) -> Iterator[int]:
    yield balancer.peers_port
    for pool in balancer.pools:
        yield from (each.port for each in pool.members if each.resource is not None)


def _addresses(configuration: Configuration) -> Iterator[str]:
    for each in configuration.primitives():
        agent = (each.agent.provider, each.agent.type)
        name = "ip" if agent == ("clusterd", "Container") else address_parameter(*agent)
        for params in possible_params(configuration, each) if name else ():
            if ip := canonical_ip(params.get(name, "").partition("/")[0].strip()):
                yield ip


def existing_records(state: Replicated) -> tuple[ApiBalancer, ...]:
    """Return the records, without the deleted ones whose resources have stopped."""
    return tuple(
        each
        for each in state.api_balancers
        if not each.deleted_address or _is_stopping(state, each.name)
    )


def _is_stopping(state: Replicated, name: ResourceName) -> bool:
    if state.configuration.top_of(name) is not None:
        return False  # The file has taken the name since.
    return any(
        (history := state.status.of(member.name, each)) is not None
        and may_be_active(history)
        for member in state.full_members
        for each in _awaited_resources(state, name, member)
    )


def _awaited_resources(
    state: Replicated, name: ResourceName, member: Member
) -> tuple[ResourceName, ...]:
    """Of an absent node only the address counts; its proxy stops when it returns."""
    if member.state is MemberState.ONLINE or state.format < FORMAT_3:
        return name, LoadBalancer(name=name, addresses=()).proxy
    history = state.status.of(member.name, name)
    is_released = release_in_force(state.configuration, name, history) in member.cleared
    return () if is_released or member.state is not MemberState.LOST else (name,)


def taken_claims(state: Replicated, own: ResourceName) -> set[str]:
    """Return the claims of everything but the API load balancer `own`."""
    others = split(state.configuration, [e for e in api_owned(state) if e == own])[0]
    deleted = [each for each in existing_records(state) if each.deleted_address]
    return {
        *claims(others),
        *(f"name {each.name}" for each in deleted),
        *(f"address {each.deleted_address}" for each in deleted),
    }


def refuse_over_limit(state: Replicated, record: ApiBalancer) -> Refused | None:
    """Refuse a record that would exceed one of the limits."""
    records = [*(e for e in existing_records(state) if e.name != record.name), record]
    own, total = record.objects, [each for e in records for each in e.objects]
    for count, limit, noun in (
        (len(records), BALANCERS_MAX, "load balancers"),
        (len(own), OBJECTS_MAX, "objects in one load balancer"),
        (_size(own), TEXT_MAX, "characters of attributes in one load balancer"),
        (len(total), TOTAL_OBJECTS_MAX, "objects"),
        (_size(total), TOTAL_TEXT_MAX, "characters of attributes"),
    ):
        if count > limit:
            text = f"quota exceeded: the API stores at most {limit} {noun}"
            return Refused(why=Refusal.FORBIDDEN, text=text)
    return None


def _size(objects: Collection[ApiObject]) -> int:
    return sum(len(each.attributes) for each in objects)
