"""API methods behind the Octavia v2 API; `clusterd-web` translates HTTP to them."""

import asyncio
from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import partial
from typing import Literal, TypeAlias

from clusterd.api.arguments import Texts
from clusterd.api.authorization import PARAMETER_ROLE, may_see_parameters
from clusterd.api.change import Author, commit_change
from clusterd.api.context import RequestContext, refuse_on_witness
from clusterd.api.drain_targets import known_balancer
from clusterd.api.errors import (
    forbidden,
    request_error,
    usage_error,
)
from clusterd.api.handlers.resources import move
from clusterd.api.lbaas import kinds, subnets
from clusterd.api.lbaas.commit import commit_edit
from clusterd.api.lbaas.consistency import conflict
from clusterd.api.lbaas.documents import TreeView, document_keys
from clusterd.api.lbaas.edits import Edit
from clusterd.api.lbaas.fields import Attributes, parse_body
from clusterd.api.lbaas.kinds import KINDS, Kind
from clusterd.api.lbaas.live import (
    STATISTICS,
    current_state,
    listener_statistics,
    live_document,
)
from clusterd.api.lbaas.lookup import all_trees, find
from clusterd.api.lbaas.objects import Item, ObjectTree, not_found
from clusterd.api.lbaas.query import Page, Query
from clusterd.api.lbaas.statuses import operating_statuses, provisioning_status
from clusterd.api.protocol import Json
from clusterd.api.registry import MethodGroup, Web
from clusterd.config.emitter import Block, emit
from clusterd.config.load_balancers.trees import balancer_tree
from clusterd.config.schema_load_balancers import SECTION
from clusterd.model.user import Role
from clusterd.state.command import SetDrain
from clusterd.state.load_balancers.documents import ExportAnswer, LoadBalancerDocument
from clusterd.state.load_balancers.servers import find_balancer, iter_servers
from clusterd.state.replicated import Replicated

methods = MethodGroup("Octavia API")
_octavia = partial(methods.add, web=Web.LOAD_BALANCERS, runs_in_worker=True)

_CATALOG_KEYS = {
    "subnet": ("id", "name", "network_id", "cidr", "ip_version"),
    "network": ("id", "name", "subnets"),
    "port": ("id", "name", "device_id", "network_id", "fixed_ips", "security_groups"),
    "provider": ("id", "name", "description"),
}
_OPERATING = "operating_status"
_EDIT = "change load balancers"
_Object: TypeAlias = dict[Literal["object"], Attributes]


@_octavia("lbaas-list", Role.READ)
async def list_objects(
    context: RequestContext, *, kind: str, parent: str | None = None, query: Texts = ()
) -> Page:
    """List the Octavia objects of one `kind`, or those of the object `parent`.

    The kinds are `loadbalancer`, `listener`, `pool`, `member`, `healthmonitor`,
    `l7policy` and `rule`; for reading also `subnet`, `network`, `port` and `provider`.
    `query` lists Octavia's query parameters as `NAME=VALUE`. `previous` and `next` are
    markers. All methods of this section need quorum.
    """
    state = current_state(context)
    if kind in _CATALOG_KEYS:
        return Query.parse(_CATALOG_KEYS[kind], query).page(_catalog(state, kind))
    listed = _kind(kind)
    parsed = Query.parse(document_keys(listed), query)
    trees: Iterable[ObjectTree] = all_trees(state)
    if parent is not None and listed.parent:
        trees = [find(state, KINDS[listed.parent], parent)[0]]
    wanted: list[tuple[ObjectTree, list[Item]]] = []
    for tree in trees:
        view = _view(context, state, tree, None)
        items = [
            e for e in tree.items if e.kind is listed and parent in (None, e.parent)
        ]
        if any(parsed.matches(view.document(each), _OPERATING) for each in items):
            wanted.append((tree, items))  # Only these proxies need to be asked.
        await asyncio.sleep(0)  # A witness has no workers.
    lives = await asyncio.gather(
        *(live_document(context, state, tree) for tree, _ in wanted)
    )
    documents: list[Attributes] = []
    for (tree, items), live in zip(wanted, lives, strict=True):
        documents += map(_view(context, state, tree, live).document, items)
        await asyncio.sleep(0)
    if listed is kinds.POLICY:  # They are stored by position.
        created = {each.id: each.created_wall for _, items in wanted for each in items}
        documents.sort(key=lambda each: created[each["id"]])
    return parsed.page(documents)


@_octavia("lbaas-show", Role.READ)
async def show_object(
    context: RequestContext,
    *,
    kind: str,
    id_: str,
    parent: str | None = None,
    query: Texts = (),
) -> _Object:
    """Return one Octavia object, if it passes the filters in `query`."""
    state = current_state(context)
    if kind in _CATALOG_KEYS:
        parsed = Query.parse(_CATALOG_KEYS[kind], query)
        documents = [each for each in _catalog(state, kind) if each["id"] == id_]
    else:
        tree, item = find(state, _kind(kind), id_, parent)
        parsed = Query.parse(document_keys(item.kind), query)
        documents = [(await _live_view(context, state, tree)).document(item)]
    if not (found := parsed.page(documents)["items"]):
        raise not_found(kind, id_)
    return {"object": found[0]}


@_octavia("lbaas-status", Role.READ)
async def show_status(context: RequestContext, *, kind: str, id_: str) -> _Object:
    """Return the statuses of an Octavia object and of its parts, as a tree."""
    state = current_state(context)
    tree, item = find(state, _kind(kind), id_)
    return {"object": (await _live_view(context, state, tree)).status(item)}


@_octavia("lbaas-stats", Role.READ)
async def show_statistics(context: RequestContext, *, kind: str, id_: str) -> _Object:
    """Return the traffic of a load balancer or listener since HAProxy's last reload."""
    state = current_state(context)
    tree, item = find(state, _kind(kind), id_)
    if item.kind not in (kinds.LOAD_BALANCER, kinds.LISTENER):
        raise usage_error("only load balancers and listeners have statistics")
    live = await live_document(context, state, tree)
    if live is None or live["seen_by"] is None:
        text = f"no proxy of load balancer {tree.root.id} reported statistics"
        raise request_error("E-NOT-RUNNING", text, f"clusterctl lb show {tree.name}")
    found = listener_statistics(tree, live)
    traffic = [each for key, each in found.items() if item.id in (key, tree.root.id)]
    sums = {key: sum(each[key] for each in traffic) for key in STATISTICS}
    return {"object": sums}


@_octavia("lbaas-create", Role.ADMIN, witness_may_not=_EDIT)
async def create_object(
    context: RequestContext, *, kind: str, body: Json, parent: str | None = None
) -> _Object:
    """Create an Octavia object from the attributes in `body`.

    A load balancer gets a free address of `load-balancer-api.address-ranges`. Nested
    objects, such as a listener's `default_pool`, are created in the same commit.
    """
    created = _kind(kind)
    edit = await commit_edit(
        context, lambda editor: editor.create(created, body, parent)
    )
    return await _edited_document(context, edit)


@_octavia("lbaas-update", Role.ADMIN)
async def update_object(
    context: RequestContext,
    *,
    kind: str,
    id_: str,
    body: Json,
    parent: str | None = None,
) -> _Object:
    """Change the attributes of an Octavia object that `body` names.

    Of a declared load balancer, only a member's `weight` can change: 0 drains it, and
    its configured weight ends the drain. A witness refuses every other change.
    """
    tree, item = find(current_state(context), _kind(kind), id_, parent)
    if tree.record is None and await _drain_by_weight(context, tree, item, body):
        return await show_object(context, kind=kind, id_=id_, parent=parent)
    refuse_on_witness(context.backend, _EDIT)
    edit = await commit_edit(
        context, lambda e: e.update(item.kind, item.id, body, None)
    )
    return await _edited_document(context, edit)


@_octavia("lbaas-delete", Role.ADMIN, witness_may_not=_EDIT)
async def delete_object(
    context: RequestContext,
    *,
    kind: str,
    id_: str,
    parent: str | None = None,
    cascade: bool = False,
) -> dict[Literal["index"], int]:
    """Delete an Octavia object; a load balancer with parts needs `cascade`."""
    _, item = find(current_state(context), _kind(kind), id_, parent)
    await commit_edit(
        context, lambda e: e.delete(item.kind, item.id, None, cascade=cascade)
    )
    return {"index": context.state().index}


@_octavia("lbaas-set-members", Role.ADMIN, witness_may_not=_EDIT)
async def set_members(
    context: RequestContext, *, id_: str, members: Json, additive_only: bool = False
) -> dict[Literal["index"], int]:
    """Replace the members of the pool `id` in one commit, or only add and update."""
    await commit_edit(
        context, lambda e: e.set_members(id_, members, is_additive=additive_only)
    )
    return {"index": context.state().index}


@_octavia("lbaas-failover", Role.OPERATE)
async def fail_over(
    context: RequestContext, *, id_: str
) -> dict[Literal["index"], int]:
    """Move the address of the Octavia load balancer `id` to another node.

    A token for load balancers only cannot move an address that is a resource of its
    own, because other services move with it.
    """
    state = current_state(context)
    tree, _ = find(state, kinds.LOAD_BALANCER, id_)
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
    by = Author(context.request.author, context.backend.now_wall())
    message = "failover requested through the API"
    change = move(state, by, resource=top.name, message=message)
    plain = replace(context, request=replace(context.request, args={}))
    await commit_change(plain, state, change)
    return {"index": context.state().index}


@methods.add("lb-export", PARAMETER_ROLE, runs_in_worker=True)
async def export_load_balancer(
    context: RequestContext, *, balancer: str
) -> ExportAnswer:
    """Return a load balancer as YAML; `balancer` is its name or its Octavia id.

    `owner` is `api` or `file`.
    """
    state = context.state()
    tree = next((e for e in all_trees(state) if balancer in (e.name, e.root.id)), None)
    found = known_balancer(tree.name if tree else balancer, state)
    entry = (found.name, balancer_tree(state.configuration, found))
    return {
        "name": found.name,
        "owner": "api" if tree and tree.record else "file",
        "text": emit(Block(((SECTION, Block((entry,))),))),
    }


def _kind(name: str) -> Kind:
    kind = KINDS.get(name)
    if kind is None:
        raise usage_error(f"`kind` must be one of {', '.join(KINDS)}")
    return kind


def _catalog(state: Replicated, kind: str) -> Sequence[Attributes]:
    if kind == "provider":
        description = "HAProxy on the nodes of the cluster"
        return [
            {"id": kinds.PROVIDER, "name": kinds.PROVIDER, "description": description}
        ]
    if kind == "port":
        return [subnets.port_document(each.root) for each in all_trees(state)]
    ranges = state.configuration.api_settings.address_ranges
    if kind == "network":
        return subnets.network_documents(ranges)
    return [subnets.subnet_document(each) for each in ranges]


async def _live_view(
    context: RequestContext, state: Replicated, tree: ObjectTree
) -> TreeView:
    return _view(context, state, tree, await live_document(context, state, tree))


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


async def _edited_document(context: RequestContext, edit: Edit) -> _Object:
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
