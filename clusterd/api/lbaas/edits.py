"""Create, update and delete Octavia objects on a copy of their tree.

Each function raises RequestRefusedError, or returns an `Edit` for the handler to check
and commit.
"""

from collections.abc import Callable, Collection
from dataclasses import dataclass, replace
from ipaddress import ip_address, ip_network

from clusterd.api.errors import request_error, usage_error
from clusterd.api.lbaas import kinds
from clusterd.api.lbaas.consistency import (
    HTTP_CHECK_DEFAULTS,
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
from clusterd.api.lbaas.subnets import allot_address
from clusterd.api.protocol import Exit
from clusterd.config.load_balancers.values import SECRET_PREFIX
from clusterd.model.api_balancer import ApiBalancer
from clusterd.model.format_changes import CONNECTION_CAP_FORMAT
from clusterd.model.names import ResourceName
from clusterd.state.formats import FORMAT_3
from clusterd.state.load_balancers.api_records import OBJECTS_MAX, taken_claims
from clusterd.state.load_balancers.servers import canonical_ip
from clusterd.state.replicated import Replicated

_NESTED = {
    "pools": kinds.POOL,
    "default_pool": kinds.POOL,
    "redirect_pool": kinds.POOL,
    "listeners": kinds.LISTENER,
    "l7policies": kinds.POLICY,
    "rules": kinds.RULE,
    "members": kinds.MEMBER,
    "healthmonitor": kinds.HEALTH_MONITOR,
}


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
    nonce: Callable[[], str]
    """Returns eight random hexadecimal digits, for the name of a new object."""
    node_addresses: Collection[str] = ()

    def create(self, kind: Kind, body: object, parent_id: str | None) -> Edit:
        """Create an object and those nested in it.

        Without `parent_id`, the body names the parent.
        """
        if not isinstance(body, dict):
            raise usage_error(f"`{kind.name}` must be a JSON object")
        body, listener = dict(body), None
        named = body.pop(f"{kind.parent}_id", None) if kind.parent else None
        if kind is kinds.POOL and (wanted := body.pop("listener_id", None)):
            listener = find(self.state, kinds.LISTENER, str(wanted))[1]
            parent_id = listener.parent
        attributes, nested = _parse_new(kind, body)
        if kind is kinds.LOAD_BALANCER:
            tree = self._new_tree(attributes)
            item = tree.root
        else:
            parent_id = parent_id or named
            if not isinstance(parent_id, str):
                raise usage_error(f"`{kind.parent}_id` is required")
            if named not in (None, parent_id):
                text = f"`{kind.parent}_id` contradicts the rest of the request"
                raise usage_error(text)
            tree, parent = self._writable(KINDS[kind.parent], parent_id)
            item = self._new_item(tree, kind, parent, attributes)
        tree = self._add(tree, item, nested)
        if listener is not None:
            if listener["default_pool_id"] is not None:
                raise conflict(f"listener {listener.id} already has a default pool")
            tree = tree.put(listener.changed(self.wall, default_pool_id=item.id))
        return self._finish(tree, item, "created")

    def _add(self, tree: ObjectTree, item: Item, nested: Attributes) -> ObjectTree:
        """Add a new object, and the objects in `nested`."""
        if len(tree.items) > OBJECTS_MAX:
            raise usage_error(f"a load balancer can have at most {OBJECTS_MAX} objects")
        if item.parent:
            parent = tree.by_id[item.parent]
            if any(each.key == item.key for each in tree.children(parent, item.kind)):
                text = f"the {parent.kind.name} already has this {item.kind.name}"
                raise conflict(text)
            self.check_item(tree, item, dict(item.attributes))
        tree = _put(tree, item)
        for key, kind in _NESTED.items():  # Pools come before their users.
            for body in _bodies(key, nested.get(key)):
                is_reference = key.endswith("_pool")
                if not (child := _named_pool(tree, body) if is_reference else None):
                    attributes, inner = _parse_new(kind, body)
                    parent = tree.root if is_reference else item
                    child = self._new_item(tree, kind, parent, attributes)
                    tree = self._add(tree, child, inner)
                if is_reference:
                    item = tree.by_id[item.id]
                    if item[f"{key}_id"] is not None:
                        raise usage_error(f"`{key}` contradicts `{key}_id`")
                    tree = tree.put(item.changed(self.wall, **{f"{key}_id": child.id}))
        return tree

    def update(
        self, kind: Kind, identifier: str, body: object, parent_id: str | None
    ) -> Edit:
        """Change the attributes that `body` names."""
        tree, item = self._writable(kind, identifier, parent_id)
        attributes = parse_body(kind.fields, body, is_new=False)
        attributes = _implied(item, attributes) | attributes
        self.check_item(tree, item, attributes)
        item = item.changed(self.wall, **attributes)
        return self._finish(_put(tree, item), item, "updated")

    def delete(
        self, kind: Kind, identifier: str, parent_id: str | None, *, cascade: bool
    ) -> Edit:
        """Delete an object and its parts; those of a load balancer with `cascade`."""
        is_whole = kind is kinds.LOAD_BALANCER
        tree, item = self._writable(kind, identifier, parent_id, is_deleted=is_whole)
        if is_whole:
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
            item = self._new_item(tree, kinds.MEMBER, pool, attributes)
            if item.key in new:
                raise usage_error(f"member {item.key} is listed twice")
            known = old.get(item.key)
            self.check_item(tree, item, changed_attributes(known, item))
            new[item.key] = known.changed(self.wall, **attributes) if known else item
        if not is_additive:
            tree = tree.without(each for key, each in old.items() if key not in new)
        return self._finish(tree.put(*new.values()), pool, "got new members")

    def _writable(
        self,
        kind: Kind,
        identifier: str,
        parent_id: str | None = None,
        *,
        is_deleted: bool = False,
    ) -> tuple[ObjectTree, Item]:
        tree, item = find(self.state, kind, identifier, parent_id)
        if tree.record is None:
            text = f"load balancer {tree.name} is declared in the configuration file"
            hint = "change it with: clusterctl config edit"
            raise request_error("E-CONFIGURED", text, hint, Exit.CONFLICT)
        if tree.record.deleted_address:
            raise conflict(f"load balancer {tree.root.id} is being deleted")
        if tree.is_provided and not is_deleted:
            text = f"load balancer {tree.root.id} is managed by OpenStack's Octavia"
            raise request_error("E-CONFIGURED", text, "change it there", Exit.CONFLICT)
        return tree, item

    def _new_tree(self, attributes: Attributes) -> ObjectTree:
        name = ResourceName(f"{NAME_PREFIXES['loadbalancer']}-{self.nonce()}")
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
        return ObjectTree((root,), ApiBalancer(name=name, objects=()))

    def _new_item(
        self, tree: ObjectTree, kind: Kind, parent: Item, attributes: Attributes
    ) -> Item:
        """Return a new object.

        A member or monitor gets the id that it would have in the file, so that adoption
        keeps it, unless a repeated request to delete its predecessor could hit it.
        """
        assert tree.record is not None, "the API owns it"
        key = f"{NAME_PREFIXES.get(kind.name, kind.name)}-{self.nonce()}"
        item = Item(
            kind=kind,
            id=object_id(parent.id, kind.name, key),
            parent=parent.id,
            attributes=attributes,
            created_wall=self.wall,
        )
        if kind not in (kinds.MEMBER, kinds.HEALTH_MONITOR):
            return item
        key = item.key if kind is kinds.MEMBER else "check"
        derived = object_id(parent.id, kind.name, key)
        is_used = derived in tree.by_id or derived[:8] in tree.record.deleted_ids
        return item if is_used else replace(item, id=derived)

    def check_item(self, tree: ObjectTree, item: Item, given: Attributes) -> None:
        """Check only what the request sets: a stored value may predate the rule."""
        settings = self.state.configuration.api_settings
        networks = settings.member_networks
        # A tenant may ask Neutron for any address, such as a node's or the gateway's.
        chosen = ("vip_address",) if tree.is_provided else ()
        for key in (*kinds.MEMBER_ADDRESS_KEYS, *chosen) if networks else ():
            if (ip := given.get(key)) and not any(
                ip_address(canonical_ip(ip)) in ip_network(each) for each in networks
            ):
                listed = ", ".join(networks)
                raise usage_error(
                    f"`{key}` {ip} is not in an allowed network: {listed}"
                )
        if item.kind is not kinds.LISTENER:
            return
        port = given.get("protocol_port")
        if (
            port
            and settings.ports
            and not any(a <= port <= b for a, b in settings.ports)
        ):
            listed = ", ".join(settings.port_texts)
            raise usage_error(f"the API may not use port {port}, only {listed}")
        cap = settings.connection_cap
        if (
            self.state.format >= CONNECTION_CAP_FORMAT
            and (given.get("connection_limit") or 0) > cap
        ):
            raise usage_error(
                f"`connection_limit` exceeds the {cap} connections that the operator"
                " allows a load balancer",
                "`load-balancer-api.max-connections` in the cluster configuration",
            )
        ip = tree.root["vip_address"]
        for each in given.get("allowed_cidrs") or ():
            if (":" in each) != (":" in ip):
                raise usage_error(f"no client in {each} can connect to {ip}")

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
        if self.state.format >= FORMAT_3:
            gone = (e.id[:8] for e in tree.record.objects if e.id not in tree.by_id)
            ids = (*tree.record.deleted_ids, *gone)[-OBJECTS_MAX:]
            tree = replace(tree, record=replace(tree.record, deleted_ids=ids))
        return Edit(tree.put(replace(tree.root, updated_wall=self.wall)), item, verb)


def _parse_new(kind: Kind, body: object) -> tuple[Attributes, Attributes]:
    """Return the attributes of a new object, and the nested objects as they are."""
    if not isinstance(body, dict):
        raise usage_error(f"`{kind.name}` must be a JSON object")
    nested = {key: body[key] for key in kind.nested.split() if key in body}
    own = {key: each for key, each in body.items() if key not in nested}
    return parse_body(kind.fields, own, is_new=True), nested


def _bodies(key: str, value: object) -> list[object]:
    if value is None:
        return []
    if not key.endswith("s"):
        return [value]
    if not isinstance(value, list):
        raise usage_error(f"`{key}` must be a list")
    return value


def _named_pool(tree: ObjectTree, body: object) -> Item | None:
    """Return the pool that a body with nothing but a `name` refers to."""
    if not isinstance(body, dict) or body.keys() != {"name"}:
        return None
    pools = [
        e for e in tree.children(tree.root, kinds.POOL) if e["name"] == body["name"]
    ]
    if len(pools) != 1:
        raise usage_error(
            "a pool that is given only by `name` must be defined once, under `pools` or"
            " earlier in the request"
        )
    return pools[0]


def _implied(item: Item, given: Attributes) -> Attributes:
    """Return the attributes that an update changes without naming them."""
    if (
        item.kind is kinds.RULE
        and given.get("type", "HEADER") not in kinds.KEYED_RULE_TYPES
    ):
        return {"key": None}
    if item.kind is not kinds.POLICY:
        return {}
    named = (each for each, key in kinds.REDIRECT_KEYS.items() if given.get(key))
    action = given.get("action") or next(named, item["action"])
    found: Attributes = {k: None for e, k in kinds.REDIRECT_KEYS.items() if e != action}
    if action in ("REJECT", "REDIRECT_TO_POOL"):
        found["redirect_http_code"] = item.kind.fields["redirect_http_code"].default
    return {"action": action, **found}


def changed_attributes(old: Item | None, new: Item) -> Attributes:
    """Return the attributes that differ from the stored ones; all, if it is new."""
    return {k: v for k, v in new.attributes.items() if old is None or old[k] != v}


def with_defaults(item: Item) -> Item:
    """Return an object with the defaults that depend on its type."""
    if item.kind is not kinds.HEALTH_MONITOR or not item["type"].startswith("HTTP"):
        return item
    filled = {key: item[key] or each for key, each in HTTP_CHECK_DEFAULTS.items()}
    return item.changed(item.updated_wall, **filled)


def _put(tree: ObjectTree, item: Item) -> ObjectTree:
    """Store an object, with its defaults and at a policy's `position`."""
    item = with_defaults(item)
    if item.kind is not kinds.POLICY or item["position"] is None:
        return tree.put(item)
    parent = tree.by_id[item.parent]
    others = [each for each in tree.children(parent, item.kind) if each.id != item.id]
    later = others[item["position"] - 1 :]
    moved = [item.changed(item.updated_wall, position=None), *later]
    ids = {each.id for each in moved}
    return replace(tree, items=(*(e for e in tree.items if e.id not in ids), *moved))
