"""Build a load balancer from the objects that the Octavia provider driver sends.

Octavia chooses the ids and the address. The attributes come from tenants, so a
certificate is given as PEM text and never as a reference to a secret of the cluster.
"""

import hashlib
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any

from clusterd.api.errors import usage_error
from clusterd.api.lbaas import kinds
from clusterd.api.lbaas.consistency import check_tree, conflict
from clusterd.api.lbaas.edits import Edit, Editor, changed_attributes, with_defaults
from clusterd.api.lbaas.fields import (
    Attributes,
    Field,
    parse_body,
    read_reference,
    text,
)
from clusterd.api.lbaas.kinds import KINDS, Kind
from clusterd.api.lbaas.lookup import all_trees
from clusterd.api.lbaas.objects import NAME_PREFIXES, Item, ObjectTree, not_found
from clusterd.api.lbaas.ownership import (
    Ports,
    admit_member,
    member_addresses,
    parse_ports,
)
from clusterd.api.lbaas.subnets import is_host
from clusterd.config.load_balancers.values import SECRET_PREFIX
from clusterd.model.api_balancer import UUID, ApiBalancer
from clusterd.model.format_changes import PROJECT_ISOLATION_FORMAT
from clusterd.model.names import ResourceName
from clusterd.state.load_balancers.api_records import OBJECTS_MAX, taken_claims
from clusterd.state.load_balancers.servers import canonical_ip
from clusterd.state.replicated import Replicated

PEM_MAX = 64 * 1024
_ROOT_FIELDS = {
    **kinds.LOAD_BALANCER.fields,
    "project_id": Field(text(read_reference), is_required=True, is_immutable=True),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Given:
    """An object of a request. Without `attributes`, the stored one stays."""

    kind: Kind
    id: str
    parent: str
    attributes: Attributes | None
    ports: Ports | None = None
    """None if the provider is of 0.3.0, and does not look them up."""


@dataclass(frozen=True, slots=True)
class Upload:
    """The PEM text of the attribute `key`, which is to be stored as a secret."""

    key: str
    value: str


def parse_objects(objects: object) -> list[Given]:
    """Read a request's list of objects. Raises RequestRefusedError."""
    if not isinstance(objects, list) or not 0 < len(objects) <= OBJECTS_MAX:
        raise usage_error(f"`objects` must be a list of 1 to {OBJECTS_MAX} objects")
    found = [_parse_object(each) for each in objects]
    if len({each.id for each in found}) < len(found):
        raise usage_error("an `id` is listed twice")
    return found


def _parse_object(value: object) -> Given:
    match value:
        case {
            "kind": str(kind),
            "id": str(identifier),
            "parent": str(parent),
            "attributes": dict() | None as attributes,
            **more,
        } if kind in KINDS and UUID.fullmatch(identifier):
            return Given(
                kind=KINDS[kind],
                id=identifier,
                parent=parent,
                attributes=attributes,
                ports=parse_ports(more["ports"]) if "ports" in more else None,
            )
    raise usage_error(
        "each object needs `kind`, a UUID as `id`, `parent`, `attributes`"
    )


def provided_trees(state: Replicated) -> Iterator[ObjectTree]:
    """Yield the load balancers that Octavia manages."""
    return (each for each in all_trees(state) if each.is_provided)


def secret_prefix(balancer_id: str) -> str:
    """Return the beginning of the names of a load balancer's secrets."""
    return f"octavia-{balancer_id}-"


def build(
    editor: Editor, given: list[Given], *, is_partial: bool
) -> tuple[Edit, dict[str, Upload]]:
    """Return the load balancer with exactly these objects, and its secrets by name.

    If `is_partial`, the other stored objects and attributes stay. Raises
    RequestRefusedError.
    """
    old = _stored_tree(editor.state, given[0])
    root_id = old.root.id if old else given[0].id
    known = old.by_id if old else {}
    items = dict(known) if is_partial else {}
    uploads: dict[str, Upload] = {}
    for each in given:
        before = known.get(each.id)
        if each.attributes is None:
            item = before
        else:
            body = _with_references(each.attributes, secret_prefix(root_id), uploads)
            kept = before.attributes if before and is_partial else {}
            item = _item(each, {**kept, **body}, before, editor.wall)
        if item is not None and (not item.parent or item.parent in items):
            items[item.id] = item
        elif each.attributes is not None:
            raise not_found(each.kind.parent, each.parent)
    if root_id not in items:
        raise not_found(kinds.LOAD_BALANCER.name, root_id)
    name = ResourceName(items[root_id].key)
    tree = ObjectTree(
        tuple(_without_deleted_pool(each, items) for each in items.values()),
        old.record if old else ApiBalancer(name=name, objects=()),
    )
    _check_structure(editor.state, tree)
    settings, project = editor.state.configuration.api_settings, tree.root["project_id"]
    ports = {e.id: e.ports for e in given if e.kind is kinds.MEMBER}
    admitted = []
    for item in tree.items:
        changed = changed_attributes(known.get(item.id), item)
        _check_addresses(editor, tree, item, changed)
        editor.check_item(tree, item, changed)
        if (
            editor.state.format >= PROJECT_ISOLATION_FORMAT
            and (own := ports.get(item.id)) is not None
        ):
            admitted.append(admit_member(settings, project, item, changed, own))
    tree = tree.put(*admitted)
    check_tree(tree)
    if old is None or tree.stored() != old.stored():
        tree = tree.put(replace(tree.root, updated_wall=editor.wall))
    return Edit(tree, tree.root, "updated" if old else "created"), uploads


def _stored_tree(state: Replicated, first: Given) -> ObjectTree | None:
    for tree in provided_trees(state):
        if (first.parent or first.id) in tree.by_id:
            assert tree.record is not None, "the API owns it"
            if tree.record.deleted_address:
                raise conflict(f"load balancer {tree.root.id} is being deleted")
            return tree
    return None


def _with_references(
    attributes: Attributes, prefix: str, uploads: dict[str, Upload]
) -> Attributes:
    """Move the PEM texts to `uploads`. A name changes with its text."""

    def reference(key: str, value: Any) -> str:
        if not isinstance(value, str) or len(value) > PEM_MAX or not value.isascii():
            raise usage_error(f"`{key}` must be PEM text of up to {PEM_MAX} characters")
        name = prefix + hashlib.sha256(f"{key} {value}".encode()).hexdigest()[:16]
        uploads[name] = Upload(key, value)
        return SECRET_PREFIX + name

    found = dict(attributes)
    for key, value in attributes.items():
        if key == "sni_container_refs" and isinstance(value, list):
            found[key] = [reference(key, each) for each in value]
        elif key in kinds.SECRET_KEYS and value is not None:
            found[key] = reference(key, value)
    return found


def _item(given: Given, body: Attributes, before: Item | None, wall: float) -> Item:
    is_root = given.kind is kinds.LOAD_BALANCER
    fields = _ROOT_FIELDS if is_root else given.kind.fields
    # A newer Octavia sends its new attributes as null unless they are used.
    used = {key: value for key, value in body.items() if value is not None}
    attributes = parse_body(fields, used, is_new=True)
    item = with_defaults(
        Item(
            kind=given.kind,
            id=given.id,
            parent=given.parent,
            attributes=attributes,
            created_wall=before.created_wall if before else wall,
            updated_wall=wall,
        )
    )
    if before is None:
        return item
    if (before.kind, before.parent) != (item.kind, item.parent):
        raise conflict(f"{given.id} is the id of another object")
    changed = [key for key in fields if before[key] != item[key]]
    for key in changed:
        if fields[key].is_immutable:
            raise usage_error(f"`{key}` cannot be changed after creation")
    kept = replace(item, owners=before.owners, is_suspended=before.is_suspended)
    return kept if changed else before


def _without_deleted_pool(item: Item, ids: Collection[str]) -> Item:
    if item.kind is kinds.LISTENER and item["default_pool_id"] not in (None, *ids):
        return item.changed(item.updated_wall, default_pool_id=None)
    return item


def _check_structure(state: Replicated, tree: ObjectTree) -> None:
    if tree.root.kind is not kinds.LOAD_BALANCER or tree.root.parent:
        raise usage_error("the first object must be the load balancer")
    names = set()
    for item in tree.items[1:]:
        parent = tree.by_id.get(item.parent)
        if parent is None or parent.kind.name != item.kind.parent:
            raise usage_error(f"{item.kind.name} {item.id} has the wrong parent")
        is_named = item.kind is kinds.MEMBER or item.kind.name in NAME_PREFIXES
        if is_named and (item.parent, item.key) in names:
            raise conflict(f"the {parent.kind.name} already has {item.key}")
        names.add((item.parent, item.key))
    for other in all_trees(state):
        is_same = other.is_provided and other.root.id == tree.root.id
        if not is_same and not other.by_id.keys().isdisjoint(tree.by_id):
            raise conflict("an `id` belongs to another load balancer")


def _check_addresses(
    editor: Editor, tree: ObjectTree, item: Item, changed: Mapping[str, Any]
) -> None:
    """Check only what has changed: a stored value may predate the settings."""
    if item is tree.root and "vip_subnet_id" in changed:
        _check_virtual_ip(editor, tree)
    elif item.kind is not kinds.MEMBER:
        return
    if not editor.state.configuration.api_settings.member_networks:
        raise usage_error(
            "the operator has allowed no network for tenants",
            "`load-balancer-api.member-networks` in the cluster configuration",
        )
    if changed.get("subnet_id"):
        _subnet(editor.state, item["subnet_id"], item["address"])
    for key in kinds.MEMBER_ADDRESS_KEYS:
        # The proxy would reach every service of the node through its own address.
        if (ip := changed.get(key)) and (
            canonical_ip(ip) == tree.root["vip_address"]
            or f"address {canonical_ip(ip)}" in address_claims(editor)
        ):
            raise usage_error(f"`{key}` {ip} belongs to a load balancer or its hosts")


def _check_virtual_ip(editor: Editor, tree: ObjectTree) -> None:
    ip = tree.root["vip_address"]
    _subnet(editor.state, tree.root["vip_subnet_id"], ip)
    if ip is None:
        return
    if any(
        ip in member_addresses(each)
        for other in provided_trees(editor.state)
        for each in other.items
        if each.kind is kinds.MEMBER and not each.is_suspended
    ):
        raise conflict(f"{ip} is the address of a member; choose another")
    own = {f"address {ip}", f"name {tree.name}", f"name {tree.name}-proxy"}
    if clashes := own & address_claims(editor):
        raise conflict(f"{min(clashes)} is already in use")


def address_claims(editor: Editor) -> set[str]:
    """Return the claims of the configuration and of the nodes' cluster links."""
    nodes = {f"address {each}" for each in editor.node_addresses}
    return taken_claims(editor.state, ResourceName("")) | nodes


def _subnet(state: Replicated, subnet_id: str | None, ip: str | None) -> None:
    subnets = state.configuration.api_settings.neutron_subnets
    found = next((each for each in subnets if each.name == subnet_id), None)
    if found is None:
        raise usage_error(
            f"subnet {subnet_id} is not a provider subnet of this cluster; tenant"
            " networks are not supported, because their addresses may overlap",
            f"use one of: {', '.join(each.name for each in subnets)}"
            if subnets
            else "",
        )
    if ip is not None and not is_host(ip, found):
        raise usage_error(f"{ip} is not a host address of subnet {found.network}")
