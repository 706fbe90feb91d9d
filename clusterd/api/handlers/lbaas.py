"""API methods behind the Octavia v2 API; `clusterd-web` translates HTTP to them.

A change is built from this node's state and committed with compare-and-set. If another
node was first, it is built again, so concurrent changes neither collide nor get lost.
"""

import asyncio
import secrets
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import cast

from clusterd.api.authorization import PARAMETER_ROLE, may_see_parameters
from clusterd.api.change import run_change
from clusterd.api.config_checks import cluster_addresses
from clusterd.api.context import RequestContext
from clusterd.api.drain_targets import known_balancer
from clusterd.api.errors import (
    RequestRefusedError,
    forbidden,
    not_finalized,
    request_error,
    usage_error,
)
from clusterd.api.handlers.load_balancers import describe_from_holder
from clusterd.api.handlers.resources import move
from clusterd.api.lbaas import kinds, subnets
from clusterd.api.lbaas.consistency import conflict
from clusterd.api.lbaas.documents import TreeView, document_keys
from clusterd.api.lbaas.edits import Edit, Editor
from clusterd.api.lbaas.expansion import configuration_text
from clusterd.api.lbaas.fields import Attributes, parse_body
from clusterd.api.lbaas.kinds import KINDS, Kind
from clusterd.api.lbaas.lookup import all_trees, find
from clusterd.api.lbaas.objects import Item, ObjectTree, not_found
from clusterd.api.lbaas.query import Query
from clusterd.api.lbaas.statuses import operating_statuses, provisioning_status
from clusterd.api.preview import simulate_commands
from clusterd.api.protocol import Json
from clusterd.api.proxy_checks import check_balancers
from clusterd.api.registry import MethodGroup, Web
from clusterd.config.diagnostic import Severity
from clusterd.config.emitter import Block, emit
from clusterd.config.load_balancers.trees import balancer_tree
from clusterd.config.schema_load_balancers import SECTION
from clusterd.model.configuration import Configuration
from clusterd.model.user import Role
from clusterd.state.command import SetApiBalancer, SetDrain
from clusterd.state.formats import FORMAT_2
from clusterd.state.load_balancers.api_records import split, taken_claims
from clusterd.state.load_balancers.documents import LoadBalancerDocument
from clusterd.state.load_balancers.servers import find_balancer, iter_servers
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refusal

methods = MethodGroup("Octavia API")

_STATISTICS = {
    "active_connections": "sessions",
    "total_connections": "total_sessions",
    "bytes_in": "bytes_in",
    "bytes_out": "bytes_out",
    "request_errors": "errors",
}
_CATALOG_KEYS = {
    "subnet": ("id", "name", "network_id", "cidr", "ip_version"),
    "network": ("id", "name", "subnets"),
    "provider": ("id", "name", "description"),
}
_OPERATING = "operating_status"


@methods.request(
    "lbaas-list",
    Role.READ,
    args="kind parent? query?",
    result="items previous next",
    web=Web.LOAD_BALANCERS,
    is_isolated=True,
)
async def list_objects(context: RequestContext) -> Json:
    """List the Octavia objects of one `kind`, or those of the object `parent`.

    The kinds are `loadbalancer`, `listener`, `pool`, `member`, `healthmonitor`,
    `l7policy` and `rule`; for reading also `subnet`, `network` and `provider`. `query`
    lists Octavia's query parameters as `NAME=VALUE`. `previous` and `next` are markers.
    All methods of this section need quorum.
    """
    state, arguments = _current_state(context), context.arguments
    if (name := arguments.text("kind")) in _CATALOG_KEYS:
        query = Query.parse(_CATALOG_KEYS[name], arguments.texts("query"))
        return query.page(_catalog(state, name))
    kind, parent = _kind(context), arguments.optional_text("parent")
    query = Query.parse(document_keys(kind), arguments.texts("query"))
    trees: Iterable[ObjectTree] = all_trees(state)
    if parent is not None and kind.parent:
        trees = [find(state, KINDS[kind.parent], parent)[0]]
    wanted: list[tuple[ObjectTree, list[Item]]] = []
    for tree in trees:
        view = _view(context, state, tree, None)
        items = [e for e in tree.items if e.kind is kind and parent in (None, e.parent)]
        if any(query.matches(view.document(each), _OPERATING) for each in items):
            wanted.append((tree, items))  # Only these proxies need to be asked.
        await asyncio.sleep(0)  # A witness has no workers.
    lives = await asyncio.gather(*(_live(context, state, tree) for tree, _ in wanted))
    documents: list[Attributes] = []
    for (tree, items), live in zip(wanted, lives, strict=True):
        documents += map(_view(context, state, tree, live).document, items)
        await asyncio.sleep(0)
    return query.page(documents)


@methods.request(
    "lbaas-show",
    Role.READ,
    args="kind id parent? query?",
    result="object",
    web=Web.LOAD_BALANCERS,
    is_isolated=True,
)
async def show_object(context: RequestContext) -> Json:
    """Return one Octavia object, if it passes the filters in `query`."""
    state, arguments = _current_state(context), context.arguments
    name, wanted = arguments.text("kind"), arguments.text("id")
    if name in _CATALOG_KEYS:
        query = Query.parse(_CATALOG_KEYS[name], arguments.texts("query"))
        documents = [each for each in _catalog(state, name) if each["id"] == wanted]
    else:
        tree, item = _addressed(context, state)
        query = Query.parse(document_keys(item.kind), arguments.texts("query"))
        documents = [(await _live_view(context, state, tree)).document(item)]
    if not (found := query.page(documents)["items"]):
        raise not_found(name, wanted)
    return {"object": found[0]}


@methods.request(
    "lbaas-status",
    Role.READ,
    args="kind id",
    result="object",
    web=Web.LOAD_BALANCERS,
    is_isolated=True,
)
async def show_status(context: RequestContext) -> Json:
    """Return the statuses of an Octavia object and of its parts, as a tree."""
    state = _current_state(context)
    tree, item = _addressed(context, state)
    return {"object": (await _live_view(context, state, tree)).status(item)}


@methods.request(
    "lbaas-stats",
    Role.READ,
    args="kind id",
    result="object",
    web=Web.LOAD_BALANCERS,
    is_isolated=True,
)
async def show_statistics(context: RequestContext) -> Json:
    """Return the traffic of a load balancer or listener since HAProxy's last reload."""
    state = _current_state(context)
    tree, item = _addressed(context, state)
    if item.kind not in (kinds.LOAD_BALANCER, kinds.LISTENER):
        raise usage_error("only load balancers and listeners have statistics")
    live = await _live(context, state, tree)
    if live is None or live["seen_by"] is None:
        text = f"no proxy of load balancer {tree.root.id} reported statistics"
        raise request_error("E-NOT-RUNNING", text, f"clusterctl lb show {tree.name}")
    traffic = [
        cast("dict[str, int]", each["traffic"])
        for each in live["listeners"]
        if each["traffic"] and (item is tree.root or each["name"] == item.key)
    ]
    sums = {key: sum(each[own] for each in traffic) for key, own in _STATISTICS.items()}
    return {"object": cast("Json", sums)}


@methods.request(
    "lbaas-create",
    Role.ADMIN,
    args="kind body parent?",
    result="object",
    web=Web.LOAD_BALANCERS,
    is_isolated=True,
)
async def create_object(context: RequestContext) -> Json:
    """Create an Octavia object from the attributes in `body`.

    A load balancer gets a free address of `load-balancer-api.address-ranges`.
    """
    kind, body = _kind(context), context.arguments.raw("body")
    parent = context.arguments.optional_text("parent")
    edit = await _commit(context, lambda editor: editor.create(kind, body, parent))
    return await _edited_document(context, edit)


@methods.request(
    "lbaas-update",
    Role.ADMIN,
    args="kind id body parent?",
    result="object",
    web=Web.LOAD_BALANCERS,
    is_isolated=True,
)
async def update_object(context: RequestContext) -> Json:
    """Change the attributes of an Octavia object that `body` names.

    Of a declared load balancer, only a member's `weight` can change: 0 drains it, and
    its configured weight ends the drain.
    """
    tree, item = _addressed(context, _current_state(context))
    body = context.arguments.raw("body")
    if tree.record is None and await _drain_by_weight(context, tree, item, body):
        return await show_object(context)
    edit = await _commit(context, lambda e: e.update(item.kind, item.id, body, None))
    return await _edited_document(context, edit)


@methods.request(
    "lbaas-delete",
    Role.ADMIN,
    args="kind id parent? cascade?",
    result="index",
    web=Web.LOAD_BALANCERS,
    is_isolated=True,
)
async def delete_object(context: RequestContext) -> Json:
    """Delete an Octavia object; a load balancer with parts needs `cascade`."""
    _, item = _addressed(context, _current_state(context))
    cascade = context.arguments.flag("cascade")
    await _commit(
        context, lambda e: e.delete(item.kind, item.id, None, cascade=cascade)
    )
    return {"index": context.state().index}


@methods.request(
    "lbaas-set-members",
    Role.ADMIN,
    args="id members additive_only?",
    result="index",
    web=Web.LOAD_BALANCERS,
    is_isolated=True,
)
async def set_members(context: RequestContext) -> Json:
    """Replace the members of the pool `id` in one commit, or only add and update."""
    arguments = context.arguments
    pool, members = arguments.text("id"), arguments.raw("members")
    additive = arguments.flag("additive_only")
    await _commit(context, lambda e: e.set_members(pool, members, is_additive=additive))
    return {"index": context.state().index}


@methods.request(
    "lbaas-failover",
    Role.OPERATE,
    args="id",
    result="index",
    web=Web.LOAD_BALANCERS,
    is_isolated=True,
)
async def fail_over(context: RequestContext) -> Json:
    """Move the address of the Octavia load balancer `id` to another node.

    A token for load balancers only cannot move an address that is a resource of its
    own, because other services move with it.
    """
    state = _current_state(context)
    tree, _ = find(state, kinds.LOAD_BALANCER, context.arguments.text("id"))
    found = find_balancer(state, tree.name)
    top = found and state.configuration.top_of(found[0].addresses[0].resource)
    if top is None:
        raise conflict(f"load balancer {tree.root.id} is being deleted")
    if context.caller.is_limited and top.name != tree.name:
        raise forbidden(
            "permission denied: this token is only for load balancers, and the address"
            f" of {tree.name} belongs to resource {top.name}",
            f"clusterctl move {top.name}",
        )
    args = {"resource": top.name, "message": "failover requested through the API"}
    await run_change(
        replace(context, request=replace(context.request, args=args)), move
    )
    return {"index": context.state().index}


@methods.request(
    "lb-export",
    PARAMETER_ROLE,
    args="balancer",
    result="name owner text",
    is_isolated=True,
)
async def export_load_balancer(context: RequestContext) -> Json:
    """Return a load balancer as YAML; `balancer` is its name or its Octavia id.

    `owner` is `api` or `file`.
    """
    state, wanted = context.state(), context.arguments.text("balancer")
    tree = next((e for e in all_trees(state) if wanted in (e.name, e.root.id)), None)
    balancer = known_balancer(tree.name if tree else wanted, state)
    entry = (balancer.name, balancer_tree(state.configuration, balancer))
    return {
        "name": balancer.name,
        "owner": "api" if tree and tree.record else "file",
        "text": emit(Block(((SECTION, Block((entry,))),))),
    }


def _current_state(context: RequestContext) -> Replicated:
    """Return the state; Octavia's documents cannot say that they are out of date."""
    state = context.state()
    context.require_quorum()
    return state


def _kind(context: RequestContext) -> Kind:
    kind = KINDS.get(context.arguments.text("kind"))
    if kind is None:
        raise usage_error(f"`kind` must be one of {', '.join(KINDS)}")
    return kind


def _addressed(context: RequestContext, state: Replicated) -> tuple[ObjectTree, Item]:
    parent = context.arguments.optional_text("parent")
    return find(state, _kind(context), context.arguments.text("id"), parent)


def _catalog(state: Replicated, kind: str) -> Sequence[Attributes]:
    if kind == "provider":
        description = "HAProxy on the nodes of the cluster"
        return [
            {"id": kinds.PROVIDER, "name": kinds.PROVIDER, "description": description}
        ]
    describe = subnets.subnet_document if kind == "subnet" else subnets.network_document
    return [describe(each) for each in state.configuration.api_settings.address_ranges]


async def _live(
    context: RequestContext, state: Replicated, tree: ObjectTree
) -> LoadBalancerDocument | None:
    if (found := find_balancer(state, tree.name)) is None:
        return None
    # A silent holder must not use up the time of a request that has been committed.
    left = context.deadline - asyncio.get_running_loop().time()
    limited = replace(context, request=replace(context.request, timeout=max(0.0, left)))
    return await describe_from_holder(limited, state, found[0])


async def _live_view(
    context: RequestContext, state: Replicated, tree: ObjectTree
) -> TreeView:
    return _view(context, state, tree, await _live(context, state, tree))


def _view(
    context: RequestContext,
    state: Replicated,
    tree: ObjectTree,
    live: LoadBalancerDocument | None,
) -> TreeView:
    return TreeView(
        tree=tree,
        provisioning=provisioning_status(state, tree, context.backend.now_wall()),
        operating=operating_statuses(tree, live),
        shows_private=may_see_parameters(context.caller),
    )


async def _edited_document(context: RequestContext, edit: Edit) -> Json:
    view = await _live_view(context, context.state(), edit.tree)
    return {"object": view.document(edit.tree.by_id[edit.item.id])}


async def _drain_by_weight(
    context: RequestContext, tree: ObjectTree, item: Item, body: Json
) -> bool:
    """Drain or enable a declared member; return False if `body` asks for more."""
    if item.kind is not kinds.MEMBER:
        return False
    state, pool_name = context.state(), tree.by_id[item.parent].key
    balancer = known_balancer(tree.name, state)
    pool = next(each for each in balancer.pools if each.name == pool_name)
    known = state.balancers[tree.name]
    server = next(e for e in iter_servers(state, known, pool) if e.name == item.key)
    wanted = parse_body(item.kind.fields, body, is_new=False)
    if wanted not in ({"weight": 0}, {"weight": server.member.weight}):
        return False
    held = {(each.pool, each.target) for each in known.drains}
    if wanted["weight"] and (pool_name, server.member.resource) in held:
        raise conflict(f"all instances of {server.member.resource} are drained")
    await context.commit(
        SetDrain(
            balancer=tree.name,
            pool=pool_name,
            target=server.name,
            is_drained=not wanted["weight"],
            author=context.request.author,
            wall=context.backend.now_wall(),
        )
    )
    return True


async def _commit(context: RequestContext, change: Callable[[Editor], Edit]) -> Edit:
    """Apply `change` to the latest state and commit it, again after each conflict."""
    backend = context.backend
    context.refuse_on_witness("change load balancers")
    if context.state().format < FORMAT_2:
        raise not_finalized()
    await context.lock_edits()
    try:
        while True:
            state = _current_state(context)
            addresses = cluster_addresses(state.members, backend.resolved_hosts())
            editor = Editor(
                state=state,
                wall=backend.now_wall(),
                nonce=secrets.token_hex(4),
                node_addresses=dict(addresses),
            )
            edit = change(editor)
            command = await _checked_command(context, state, edit)
            try:
                await context.commit(command)
            except RequestRefusedError as error:
                if error.fault.code != Refusal.CONFLICT.value:
                    raise
            else:
                return edit
    finally:
        await context.unlock_edits()


async def _checked_command(
    context: RequestContext, state: Replicated, edit: Edit
) -> SetApiBalancer:
    tree, item = edit.tree, edit.item
    assert tree.record is not None, "the API owns it"
    record = replace(tree.record, objects=tree.stored())
    command = SetApiBalancer(
        record=record,
        expansion=Configuration(),
        version=state.version,
        summary=f"{item.kind.name} {item.id} {edit.verb}",
        author=context.request.author,
        wall=tree.root.updated_wall,
    )
    if edit.deletes_balancer:
        deleted = replace(record, deleted_address=item["vip_address"])
        return replace(command, record=deleted)
    command = replace(command, expansion=await _expand(context, state, tree))
    simulated = simulate_commands(state, [command])
    old, (new,) = find_balancer(state, tree.name), command.expansion.load_balancers
    # Nothing else depends on the nodes' ports, secrets or version of HAProxy.
    if old is None or any(
        getattr(old[0], each) != getattr(new, each)
        for each in ("listeners", "secrets", "peers_port")
    ):
        for _, severity, problem in await check_balancers(context, simulated, [new]):
            if severity is Severity.ERROR:
                raise request_error("E-BALANCER", f"load balancer {problem.text}")
    return command


async def _expand(
    context: RequestContext, state: Replicated, tree: ObjectTree
) -> Configuration:
    taken = taken_claims(state, tree.name)
    text = configuration_text(tree, state.configuration, taken)
    loading = context.backend.load_configuration(text, tree.name)
    loaded = await context.await_read(loading, "the load balancer was not validated")
    if loaded.configuration is None:
        errors = (
            each for each in loaded.diagnostics if each.severity is Severity.ERROR
        )
        raise usage_error("; ".join(each.message for each in errors))
    return split(loaded.configuration, [tree.name])[1]
