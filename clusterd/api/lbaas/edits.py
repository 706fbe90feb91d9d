"""Create, update and delete Octavia objects on a copy of their tree.

Each function raises RequestRefusedError, or returns an `Edit` for the handler to check
and commit.
"""

from collections.abc import Collection
from dataclasses import dataclass, replace

from clusterd.api.errors import request_error, usage_error
from clusterd.api.lbaas import kinds
from clusterd.api.lbaas.consistency import (
    HTTP_CHECK_DEFAULTS,
    REDIRECT_KEYS,
    check_tree,
    conflict,
    secrets_of,
)
from clusterd.api.lbaas.fields import Attributes, parse_body
from clusterd.api.lbaas.kinds import KINDS, Kind
from clusterd.api.lbaas.lookup import find
from clusterd.api.lbaas.objects import (
    NAME_PREFIXES,
    Item,
    ObjectTree,
    object_id,
    stored_tree,
)
from clusterd.api.lbaas.subnets import allot_address, range_ids
from clusterd.api.protocol import Exit
from clusterd.config.load_balancers.values import SECRET_PREFIX
from clusterd.model.api_balancer import ApiBalancer
from clusterd.model.names import ResourceName
from clusterd.state.load_balancers.api_records import OBJECTS_MAX, taken_claims
from clusterd.state.replicated import Replicated


@dataclass(frozen=True, slots=True)
class Edit:
    """The new objects of a load balancer, after `verb` was done to `item`."""

    tree: ObjectTree
    item: Item
    verb: str

    @property
    def deletes_balancer(self) -> bool:
        """Whether the whole load balancer goes."""
        return self.verb == "deleted" and self.item.kind is kinds.LOAD_BALANCER


@dataclass(frozen=True, slots=True, kw_only=True)
class Editor:
    """Edits the load balancers of `state` at the time `wall`."""

    state: Replicated
    wall: float
    nonce: str
    """Eight random hexadecimal digits, for the name of a new object."""
    node_addresses: Collection[str] = ()

    def create(self, kind: Kind, body: object, parent_id: str | None) -> Edit:
        """Create an object; without `parent_id`, the body names the parent."""
        if not isinstance(body, dict):
            raise usage_error(f"`{kind.name}` must be a JSON object")
        if kind is kinds.LOAD_BALANCER:
            return self._create_balancer(parse_body(kind.fields, body, is_new=True))
        body, listener = dict(body), None
        named = body.pop(f"{kind.parent}_id", None)
        if kind is kinds.POOL and (wanted := body.pop("listener_id", None)):
            listener = find(self.state, kinds.LISTENER, str(wanted))[1]
            parent_id = listener.parent
        attributes = parse_body(kind.fields, body, is_new=True)
        parent_id = parent_id or named
        if not isinstance(parent_id, str):
            raise usage_error(f"`{kind.parent}_id` is required")
        if named not in (None, parent_id):
            raise usage_error(f"`{kind.parent}_id` contradicts the rest of the request")
        tree, parent = self._writable(KINDS[kind.parent], parent_id)
        item = self._new_item(kind, parent, attributes)
        if any(each.key == item.key for each in tree.children(parent, kind)):
            raise conflict(f"the {parent.kind.name} already has this {kind.name}")
        tree = _put(tree, item)
        if listener is not None:
            if listener["default_pool_id"] is not None:
                raise conflict(f"listener {listener.id} already has a default pool")
            tree = tree.put(listener.changed(self.wall, default_pool_id=item.id))
        return self._finish(tree, item, "created")

    def update(
        self, kind: Kind, identifier: str, body: object, parent_id: str | None
    ) -> Edit:
        """Change the attributes that `body` names."""
        tree, item = self._writable(kind, identifier, parent_id)
        attributes = parse_body(kind.fields, body, is_new=False)
        if "action" in attributes:  # The target of the previous action goes.
            action = attributes["action"]
            others = {
                key: None for each, key in REDIRECT_KEYS.items() if each != action
            }
            attributes = {**others, **attributes}
        item = item.changed(self.wall, **attributes)
        return self._finish(_put(tree, item), item, "updated")

    def delete(
        self, kind: Kind, identifier: str, parent_id: str | None, *, cascade: bool
    ) -> Edit:
        """Delete an object and its parts; those of a load balancer with `cascade`."""
        tree, item = self._writable(kind, identifier, parent_id)
        if kind is kinds.LOAD_BALANCER:
            if len(tree.items) > 1 and not cascade:
                text = "the load balancer has listeners or pools"
                raise usage_error(text, "delete them first, or pass cascade=true")
            return self._finish(replace(tree, items=(item,)), item, "deleted")
        for each in tree.items:
            if each.kind is kinds.POLICY and each["redirect_pool_id"] == item.id:
                raise conflict(f"pool {item.id} is used by L7 policy {each.id}")
            if each.kind is kinds.LISTENER and each["default_pool_id"] == item.id:
                tree = tree.put(each.changed(self.wall, default_pool_id=None))
        return self._finish(tree.without([item]), item, "deleted")

    def set_members(self, pool_id: str, bodies: object, *, is_additive: bool) -> Edit:
        """Make these the members of a pool; address and port identify a member."""
        tree, pool = self._writable(kinds.POOL, pool_id)
        if not isinstance(bodies, list) or len(bodies) > OBJECTS_MAX:
            raise usage_error(
                f"`members` must be a list of up to {OBJECTS_MAX} objects"
            )
        old = {each.key: each for each in tree.children(pool, kinds.MEMBER)}
        new: dict[str, Item] = {}
        for body in bodies:
            attributes = parse_body(kinds.MEMBER.fields, body, is_new=True)
            item = self._new_item(kinds.MEMBER, pool, attributes)
            if item.key in new:
                raise usage_error(f"member {item.key} is listed twice")
            known = old.get(item.key)
            new[item.key] = known.changed(self.wall, **attributes) if known else item
        if not is_additive:
            tree = tree.without(each for key, each in old.items() if key not in new)
        return self._finish(tree.put(*new.values()), pool, "got new members")

    def _writable(
        self, kind: Kind, identifier: str, parent_id: str | None = None
    ) -> tuple[ObjectTree, Item]:
        tree, item = find(self.state, kind, identifier, parent_id)
        if tree.record is None:
            text = f"load balancer {tree.name} is declared in the configuration file"
            hint = "change it with: clusterctl config edit"
            raise request_error("E-CONFIGURED", text, hint, Exit.CONFLICT)
        if tree.record.deleted_address:
            raise conflict(f"load balancer {tree.root.id} is being deleted")
        return tree, item

    def _create_balancer(self, attributes: Attributes) -> Edit:
        name = ResourceName(f"{NAME_PREFIXES['loadbalancer']}-{self.nonce}")
        taken = taken_claims(self.state, ResourceName(""))
        taken |= {f"address {each}" for each in self.node_addresses}
        settings = self.state.configuration.api_settings
        root = Item(
            kind=kinds.LOAD_BALANCER,
            id=object_id(self.state.cluster, kinds.LOAD_BALANCER.name, name),
            parent="",
            attributes=attributes | allot_address(settings, attributes, taken),
            created_wall=self.wall,
        )
        tree = ObjectTree((root,), ApiBalancer(name=name, objects=()))
        return self._finish(tree, root, "created")

    def _new_item(self, kind: Kind, parent: Item, attributes: Attributes) -> Item:
        key = f"{NAME_PREFIXES.get(kind.name, kind.name)}-{self.nonce}"
        if kind is kinds.HEALTH_MONITOR:
            key = "check"
        elif kind is kinds.MEMBER:
            key = f"{attributes['address']}:{attributes['protocol_port']}"
            self._check_subnet(attributes["subnet_id"])
        return Item(
            kind=kind,
            id=object_id(parent.id, kind.name, key),
            parent=parent.id,
            attributes=attributes,
            created_wall=self.wall,
        )

    def _check_subnet(self, subnet: str | None) -> None:
        ranges = self.state.configuration.api_settings.address_ranges
        known = (range_ids(each.name)["vip_subnet_id"] for each in ranges)
        if subnet is not None and subnet not in (*known, *(e.name for e in ranges)):
            raise usage_error(f"`subnet_id` {subnet!r} is not an address range")

    def _finish(self, tree: ObjectTree, item: Item, verb: str) -> Edit:
        assert tree.record is not None, "the API owns it"
        check_tree(tree)
        settings = self.state.configuration.api_settings
        allowed = {SECRET_PREFIX + each for each in settings.secrets}
        if tree.record.objects:
            allowed |= secrets_of(stored_tree(tree.record))
        if refused := secrets_of(tree) - allowed:
            raise usage_error(
                f"the API may not use {min(refused)}",
                "list it under `load-balancer-api.secrets` in the configuration",
            )
        return Edit(tree.put(replace(tree.root, updated_wall=self.wall)), item, verb)


def _put(tree: ObjectTree, item: Item) -> ObjectTree:
    """Store an object, with a monitor's defaults and at a policy's `position`."""
    if item.kind is kinds.HEALTH_MONITOR and item["type"] != "TCP":
        filled = {key: item[key] or each for key, each in HTTP_CHECK_DEFAULTS.items()}
        item = item.changed(item.updated_wall, **filled)
    if item.kind is not kinds.POLICY or item["position"] is None:
        return tree.put(item)
    parent = tree.by_id[item.parent]
    others = [each for each in tree.children(parent, item.kind) if each.id != item.id]
    later = others[item["position"] - 1 :]
    moved = [item.changed(item.updated_wall, position=None), *later]
    ids = {each.id for each in moved}
    return replace(tree, items=(*(e for e in tree.items if e.id not in ids), *moved))
