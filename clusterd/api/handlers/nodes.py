"""API methods for nodes: standby, maintenance, votes, links and removal."""

from collections.abc import Collection, Iterator
from dataclasses import asdict

from clusterd.api.arguments import Arguments, known_member, known_node
from clusterd.api.change import Change, commit_change
from clusterd.api.context import RequestContext
from clusterd.api.errors import (
    from_refusal,
    not_finalized,
    not_safe,
    request_error,
    usage_error,
)
from clusterd.api.preconditions import require_other_eligible_node
from clusterd.api.protocol import Json, Request
from clusterd.api.registry import CHANGE_RESULT, MethodGroup, Web
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.model.resource import Group, Primitive
from clusterd.model.status import Hold, HoldKind
from clusterd.model.user import Role
from clusterd.net.addresses import complete_address, links_of
from clusterd.net.errors import NetworkError
from clusterd.state.command import (
    ClearHold,
    Command,
    RemoveMember,
    SetAddress,
    SetHold,
    SetVote,
)
from clusterd.state.formats import FORMAT_1
from clusterd.state.membership import has_no_links
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import in_standby
from clusterd.views.resources import resource_document

methods = MethodGroup("Nodes")


@methods.request(
    "members", Role.READ, result="node has_quorum coordinator members", web=Web.CLUSTER
)
async def list_members(context: RequestContext) -> Json:
    """List the members with their states and node IDs, as `crm_node` needs them."""
    state = context.state()
    live = context.backend.live()
    return {
        "node": live.node,
        "has_quorum": live.has_majority,
        "coordinator": state.coordinator if live.has_quorum else None,
        "members": [
            {
                "name": each.name,
                "number": str(each.raft_id),
                "state": each.state.value,
                "remote": each.is_remote,
            }
            for each in state.members
        ],
    }


@methods.request("links", Role.READ, result="links", web=Web.CLUSTER)
async def list_links(context: RequestContext) -> Json:
    """List the links from this node to its peers, with latency and packet loss."""
    context.state()
    return {"links": [asdict(each) for each in context.backend.live().links]}


@methods.change(
    "standby",
    Role.OPERATE,
    args="nodes message? until_wall? until_reboot? override?",
    web=Web.CLUSTER,
)
def standby(request: Request, state: Replicated, now_wall: float) -> Change:
    """Put nodes in standby, which moves their resources away.

    Refused if a resource would have no eligible node, unless `override` lists
    `last-home`.
    """
    arguments = Arguments(request.args)
    nodes = _requested_nodes(arguments, state)
    held = {h.node for h in state.status.holds if h.kind is HoldKind.STANDBY}
    pending = [each for each in nodes if each not in held]
    if "last-home" not in arguments.texts("override"):
        require_other_eligible_node(frozenset(pending), state)
    commands = [
        SetHold(
            hold=Hold(
                kind=HoldKind.STANDBY,
                node=node,
                author=request.author,
                message=arguments.message(),
                since_wall=now_wall,
                until_wall=arguments.expiry(now_wall),
                until_reboot=arguments.flag("until_reboot"),
            )
        )
        for node in pending
    ]
    if arguments.flag("until_reboot") and state.configuration.properties.shutdown_lock:
        commands += _shutdown_lock_holds(pending, state, request.author, now_wall)
    summary = [
        f"{node} goes to standby"
        if node in pending
        else f"{node} is already in standby"
        for node in nodes
    ]
    return Change(commands=tuple(commands), summary=tuple(summary))


def _shutdown_lock_holds(
    nodes: Collection[NodeName], state: Replicated, author: str, now_wall: float
) -> Iterator[SetHold]:
    """Yield a shutdown lock for each resource that runs on just one of `nodes`.

    Clones need none, because their instances do not move to other nodes.
    """
    if state.format < FORMAT_1:
        return
    limit = state.configuration.properties.shutdown_lock_limit
    for top in state.configuration.resources:
        is_device = isinstance(top, Primitive) and top.agent.is_fence
        if is_device or not isinstance(top, Primitive | Group):
            continue
        where = resource_document(top, state)["nodes"]
        if len(where) == 1 and where[0] in nodes:
            yield SetHold(
                hold=Hold(
                    kind=HoldKind.WAIT,
                    node=NodeName(where[0]),
                    resource=top.name,
                    author=author,
                    message="shutdown-lock",
                    since_wall=now_wall,
                    until_wall=now_wall + limit if limit else None,
                )
            )


@methods.change("online", Role.OPERATE, args="nodes", web=Web.CLUSTER)
def online(request: Request, state: Replicated, now_wall: float) -> Change:
    """Take nodes out of standby and maintenance."""
    commands: list[Command] = []
    summary: list[str] = []
    for node in _requested_nodes(Arguments(request.args), state):
        held = [h for h in state.status.holds if h.node == node and not h.resource]
        if held:
            # A remote member may end only its standby, and must name it.
            is_own = [e.kind for e in held] == [HoldKind.STANDBY] and any(
                each.name == node for each in state.remotes
            )
            kind = HoldKind.STANDBY if is_own else None
            clear = ClearHold(
                kind=kind, node=node, author=request.author, wall=now_wall
            )
            commands.append(clear)
            words = " and ".join(sorted(each.kind.value for each in held))
            summary.append(f"{words} of {node} ends")
        elif in_standby(node, state):
            text = f"{node} is set to standby in the configuration"
            hint = (
                "remove the node's `standby` setting under `nodes`: clusterctl config"
                " edit"
            )
            raise request_error("E-CONFIGURED", text, hint)
        else:
            summary.append(f"{node} is neither in standby nor in maintenance")
    return Change(commands=tuple(commands), summary=tuple(summary))


@methods.change(
    "maintenance", Role.OPERATE, args="on? node? resource? message? until_wall?"
)
def maintenance(request: Request, state: Replicated, now_wall: float) -> Change:
    """Turn maintenance mode on or off for a node, a resource or the cluster."""
    arguments = Arguments(request.args)
    node = arguments.node("node", state)
    resource = arguments.resource("resource", state)
    if node is not None and resource is not None:
        raise usage_error(
            "specify either a node or a resource for maintenance, not both"
        )
    where = node or resource or "the whole cluster"
    key = (HoldKind.MAINTENANCE, node, resource)
    is_held = any((h.kind, h.node, h.resource) == key for h in state.status.holds)
    if not arguments.flag("on", default=True):
        if not is_held:
            return Change(summary=(f"{where} is not in maintenance",))
        clear = ClearHold(
            kind=HoldKind.MAINTENANCE,
            node=node,
            resource=resource,
            author=request.author,
            wall=now_wall,
        )
        return Change(commands=(clear,), summary=(f"maintenance of {where} ends",))
    if is_held:
        return Change(summary=(f"{where} is already in maintenance",))
    hold = Hold(
        kind=HoldKind.MAINTENANCE,
        node=node,
        resource=resource,
        author=request.author,
        message=arguments.message(),
        since_wall=now_wall,
        until_wall=arguments.expiry(now_wall),
    )
    words = (
        f"{where} is in maintenance: its resources are not started, stopped or"
        " monitored"
    )
    return Change(commands=(SetHold(hold=hold),), summary=(words,))


def _requested_nodes(arguments: Arguments, state: Replicated) -> tuple[NodeName, ...]:
    names = arguments.texts("nodes")
    if not names:
        raise usage_error("`nodes` is missing")
    return tuple(dict.fromkeys(known_node(each, state) for each in names))


@methods.change("node-remove", Role.ADMIN, args="node override?")
def remove_node(request: Request, state: Replicated, now_wall: float) -> Change:
    """Remove a permanently failed node from the cluster.

    Refused with `E-NOT-SAFE` while the node is online or lost. If `override` lists
    `online`, an online remote member is removed unless it may run exclusive resources.
    """
    member = known_member(Arguments(request.args).text("node"), state)
    node = member.name
    is_forced = member.is_remote and "online" in Arguments(request.args).texts(
        "override"
    )
    if member.state is MemberState.ONLINE and not is_forced:
        text = f"{node} is online and may still be running resources"
        hint = f"to remove a running node, run on {node}: clusterctl cluster leave"
        if member.is_remote:
            hint += "; if it is compromised, pass --override online"
        raise not_safe(text, hint)
    command = RemoveMember(node=node, author=request.author, wall=now_wall)
    words = f"{node} is no longer a member; it must join again to return"
    return Change(commands=(command,), summary=(words,))


@methods.change("vote", Role.ADMIN, args="node on?")
def set_vote(request: Request, state: Replicated, now_wall: float) -> Change:
    """Make a member a voter, or with `on` false a non-voter."""
    member = known_member(Arguments(request.args).text("node"), state)
    wanted = Arguments(request.args).flag("on", default=True)
    word = "a vote" if wanted else "no vote"
    if member.has_vote is wanted:
        return Change(summary=(f"{member.name} already has {word}",))
    if state.format < FORMAT_1:
        raise not_finalized()
    change = SetVote(
        node=member.name, has_vote=wanted, author=request.author, wall=now_wall
    )
    return Change(commands=(change,), summary=(f"{member.name} has {word}",))


@methods.request(
    "node-link",
    Role.ADMIN,
    args="node add? remove? dry_run? preview?",
    result=CHANGE_RESULT,
)
async def change_links(context: RequestContext) -> Json:
    """Add or remove cluster addresses of a node; at least one must remain."""
    state = context.state()
    wanted = _build_link_change(context.request, state, context.backend.now_wall())
    return await commit_change(context, state, wanted)


def _build_link_change(request: Request, state: Replicated, now_wall: float) -> Change:
    arguments = Arguments(request.args)
    node = arguments.node("node", state)
    member = state.member(node) if node is not None else None
    if member is None:
        raise usage_error("`node` is missing")
    if member.is_remote:
        raise from_refusal(has_no_links(member))
    known = links_of(member.address)
    added = [_parse_link(each) for each in arguments.texts("add")]
    removed = [_parse_link(each) for each in arguments.texts("remove")]
    unknown = next((each for each in removed if each not in known), None)
    if unknown is not None:
        raise usage_error(
            f"{member.name} has no link {unknown}", f"its links: {member.address}"
        )
    links = dict.fromkeys([*known, *added])
    wanted = [each for each in links if each not in removed]
    if not wanted:
        raise usage_error(
            f"cannot remove the last link of {member.name}", "add another link first"
        )
    if tuple(wanted) == known:
        return Change(summary=(f"{member.name} already uses {member.address}",))
    address = ",".join(wanted)
    change = SetAddress(
        node=member.name, address=address, author=request.author, wall=now_wall
    )
    return Change(commands=(change,), summary=(f"{member.name} now uses {address}",))


def _parse_link(text: str) -> str:
    try:
        return complete_address(text)
    except NetworkError as error:
        raise usage_error(error.text) from None
