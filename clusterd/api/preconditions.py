"""Safety checks before a change to a node: quorum, eligible nodes and addresses."""

from collections.abc import Iterator, Mapping

from clusterd.api.errors import request_error
from clusterd.api.protocol import Exit
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import Resource, is_fence_device
from clusterd.net.addresses import canonical_link, links_of
from clusterd.state.bans import is_banned
from clusterd.state.local_view import LocalView
from clusterd.state.replicated import Replicated, voting
from clusterd.state.resource_state import in_standby
from clusterd.views.resources import resource_document


def require_other_eligible_node(nodes: frozenset[NodeName], state: Replicated) -> None:
    """Raise RequestRefusedError if a resource on `nodes` can run nowhere else."""
    stranded = list(_stranded_resources(nodes, state))
    if not stranded:
        return
    where = ", ".join(sorted(nodes))
    verb = "is the only node" if len(nodes) == 1 else "are the only nodes"
    raise request_error(
        "E-LAST-HOME",
        f"{where} {verb} that can run {', '.join(stranded)} now",
        "use --override=last-home to proceed; resources with no other node will stop",
        Exit.NOT_SAFE,
    )


def _stranded_resources(
    nodes: frozenset[NodeName], state: Replicated
) -> Iterator[ResourceName]:
    for resource in state.configuration.resources:
        running = set(resource_document(resource, state)["nodes"])
        is_affected = running and running <= nodes and not is_fence_device(resource)
        if is_affected and not _has_eligible_node(resource, nodes, state):
            yield resource.name


def _has_eligible_node(
    resource: Resource, without: frozenset[NodeName], state: Replicated
) -> bool:
    return any(
        member.state is MemberState.ONLINE
        and member.name not in without
        and not in_standby(member.name, state)
        and not is_banned(resource, member.name, state)
        for member in state.hosts
    )


def require_quorum_after_leave(live: LocalView) -> None:
    """Raise RequestRefusedError if the remaining voters would have no quorum."""
    remaining = [each for each in live.voters if each != live.node]
    reachable = [each for each in remaining if live.reaches(each)]
    if remaining and len(reachable) > len(remaining) // 2:
        return
    left = (
        f"only {len(reachable)} of {len(remaining)} voters would be reachable"
        if remaining
        else "no voter would remain"
    )
    raise request_error(
        "E-LAST-VOTER",
        f"cannot leave: without {live.node}, {left}",
        "first start or remove the unreachable voters: clusterctl node remove NAME"
        if remaining
        else "use --override=quorum to leave anyway",
        Exit.NOT_SAFE,
    )


def require_quorum_without(without: NodeName, state: Replicated) -> None:
    """Raise RequestRefusedError if losing this online node would lose quorum."""
    voters = voting(state.members)
    online = {each.name for each in voters if each.state is MemberState.ONLINE}
    if without not in online or state.can_lose_one:
        return
    raise request_error(
        "E-LAST-VOTER",
        f"without {without} only {len(online) - 1} of {len(voters)}"
        " voters would be online: the cluster would lose quorum",
        "bring another node back first, or use --override=quorum",
        Exit.NOT_SAFE,
    )


def require_distinct_addresses(
    current: Mapping[NodeName, str], wanted: Mapping[NodeName, str]
) -> None:
    """Raise RequestRefusedError if a node would get a link that another one has."""
    owners: dict[str, NodeName] = {}
    for name, address in {**current, **wanted}.items():
        for link in map(canonical_link, links_of(address)):
            other = owners.setdefault(link, name)
            if other != name and wanted.keys() & {name, other}:
                text = f"{other} and {name} would both have the address {link}"
                raise request_error("E-ADDRESS", text)
