"""Tell which problems are about the same service, and which only record the past."""

from clusterd.model.configuration import Configuration
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.names import InstanceName, NodeName, ResourceName, history_name
from clusterd.model.resource import is_fence_device
from clusterd.model.secret_use import secret_users
from clusterd.state.documents import ProblemDocument
from clusterd.state.replicated import Replicated
from clusterd.views.incident_rules import REMOTES, failures_end
from clusterd.views.planned_work import checks_by_resource
from clusterd.views.relations import prerequisites

_RECORDS = ("earlier-failure", "restart-loop")
"""The kinds that stay in `status` after the resource has stopped failing."""
_LINKS = "cluster links"
"""The subject of all links, because one network fault impairs several."""
_LINK_KINDS = ("link-impaired", "node-unheard")
"""A node that is unheard but stays online is still heard by the others."""


def subject_of(problem: ProblemDocument, state: Replicated) -> str:
    """Return the same text for all problems of one node or service, or of links."""
    what = problem["what"]
    if what.startswith("node ") and state.is_remote(NodeName(what[5:])):
        return REMOTES
    if problem.get("kind") in _LINK_KINDS:
        return _LINKS
    if what.startswith("secret "):
        users = secret_users(state.configuration).get(what.removeprefix("secret "), ())
        services = {service_of(each, state) for each in users}
        return services.pop() if len(services) == 1 else what
    return service_of(what, state)


def service_of(name: str, state: Replicated) -> str:
    """Return the name of the service that a resource or load balancer belongs to.

    A service consists of everything that groups, mandatory constraints, attached checks
    and pools connect. The fence devices are one service, because they fail together.
    """
    top = state.configuration.top_of(history_name(InstanceName(name)))
    name = name if top is None else top.name
    return _services(state.configuration).get(name, name)


def is_node(subject: str) -> bool:
    """Tell whether a result of `subject_of` stands for a node, or for the remotes."""
    return subject == REMOTES or subject.startswith("node ")


@IdentityCache
def _services(configuration: Configuration) -> dict[str, str]:
    links = [[name, *needs] for name, needs in prerequisites(configuration).items()]
    if devices := [e.name for e in configuration.resources if is_fence_device(e)]:
        links.append([*devices])
    for name, checks in checks_by_resource(configuration).items():
        links.append([name, *(check.name for check in checks)])
    for balancer in configuration.load_balancers:
        names = [balancer.proxy, *(each.resource for each in balancer.addresses)]
        members = (member for pool in balancer.pools for member in pool.members)
        names += [member.resource for member in members if member.resource]
        tops = (configuration.top_of(name) for name in names)
        links.append([balancer.name, *(top.name for top in tops if top)])
    services: dict[str, set[str]] = {}
    for link in links:
        largest, *others = sorted(
            (services.get(name) or {name} for name in link), key=len, reverse=True
        )
        for other in others:
            if other is not largest:
                largest |= other
                services |= dict.fromkeys(other, largest)
        services |= dict.fromkeys(link, largest)
    titles = {id(each): each for each in services.values()}.values()
    return {name: title for each in titles for title in [min(each)] for name in each}


def is_past(problem: ProblemDocument, state: Replicated, now_wall: float) -> bool:
    """Tell whether a problem only records failures that have ended."""
    if problem.get("kind") not in _RECORDS:
        return False
    walls = _failure_times(state).get(ResourceName(problem["what"]))
    return now_wall > failures_end(walls or [problem.get("since_wall") or now_wall])


@IdentityCache
def _failure_times(state: Replicated) -> dict[ResourceName, list[float]]:
    found: dict[ResourceName, list[float]] = {}
    for entry in state.history:
        if entry.kind == "failed":
            name = history_name(InstanceName(entry.resource))
            found.setdefault(name, []).append(entry.at_wall)
    return found
