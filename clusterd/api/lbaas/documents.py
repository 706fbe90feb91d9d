"""Build the JSON documents of Octavia objects, and their status trees."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime

from clusterd.api.lbaas import kinds
from clusterd.api.lbaas.consistency import pool_ids
from clusterd.api.lbaas.fields import Attributes
from clusterd.api.lbaas.kinds import Kind
from clusterd.api.lbaas.objects import Item, ObjectTree
from clusterd.api.lbaas.subnets import port_id
from clusterd.model.private_fields import is_private_attribute
from clusterd.model.secrets import HIDDEN

_COMPUTED = (
    "id",
    "provisioning_status",
    "operating_status",
    "created_at",
    "updated_at",
)
_STATUS_KEYS = (
    *("id", "name", "provisioning_status", "operating_status"),
    *("address", "protocol_port", "type", "action"),
)


def document_keys(kind: Kind) -> set[str]:
    """Return the keys of the documents of a kind."""
    return {*kind.fields, *kind.links.split(), *_COMPUTED}


@dataclass(frozen=True, slots=True, kw_only=True)
class TreeView:
    """A load balancer's objects with their statuses; `operating` is by id."""

    tree: ObjectTree
    provisioning: str
    operating: Mapping[str, str]
    shows_private: bool

    def document(self, item: Item) -> Attributes:
        """Return an object as Octavia shows it."""
        found = {"id": item.id}
        for name, field in item.kind.fields.items():
            value = item.attributes.get(name, field.default)
            is_private = is_private_attribute(item.kind.name, name)
            is_hidden = is_private and value and not self.shows_private
            found[name] = HIDDEN if is_hidden else value
        return {
            **found,
            **self._links(item),
            "provisioning_status": self.provisioning,
            "operating_status": self.operating[item.id],
            "created_at": _timestamp(item.created_wall),
            "updated_at": _timestamp(item.updated_wall or item.created_wall),
        }

    def _links(self, item: Item) -> Attributes:
        tree, parent = self.tree, [{"id": item.parent}]

        def children(kind: Kind) -> list[Attributes]:
            return _references(tree.children(item, kind))

        match item.kind.name:
            case "loadbalancer":
                return {
                    "vip_port_id": port_id(item),
                    "listeners": children(kinds.LISTENER),
                    "pools": children(kinds.POOL),
                }
            case "listener":
                return {"loadbalancers": parent, "l7policies": children(kinds.POLICY)}
            case "pool":
                listeners = tree.children(tree.root, kinds.LISTENER)
                monitors = tree.children(item, kinds.HEALTH_MONITOR)
                return {
                    "loadbalancers": parent,
                    "listeners": _references(
                        each for each in listeners if item.id in pool_ids(tree, each)
                    ),
                    "members": children(kinds.MEMBER),
                    "healthmonitor_id": monitors[0].id if monitors else None,
                }
            case "healthmonitor":
                return {"pools": parent}
            case "l7policy":
                siblings = tree.children(tree.by_id[item.parent], item.kind)
                is_redirect = item["redirect_url"] or item["redirect_prefix"]
                return {
                    "redirect_http_code": item["redirect_http_code"]
                    if is_redirect
                    else None,
                    "listener_id": item.parent,
                    "position": [each.id for each in siblings].index(item.id) + 1,
                    "rules": children(kinds.RULE),
                }
            case _:
                return {f"{item.kind.parent}_id": item.parent}

    def status(self, item: Item) -> Attributes:
        """Return the statuses of an object and of all that it uses."""
        tree, document = self.tree, self.document(item)
        found = {key: document[key] for key in _STATUS_KEYS if key in document}
        for key in ("listeners", "l7policies", "rules", "members"):
            if key in document and (key, item.kind) != ("listeners", kinds.POOL):
                found[key] = [self.status(tree.by_id[e["id"]]) for e in document[key]]
        if item.kind is kinds.LISTENER:
            found["pools"] = [self.status(tree.by_id[e]) for e in pool_ids(tree, item)]
        if monitor := document.get("healthmonitor_id"):
            found["health_monitor"] = self.status(tree.by_id[monitor])
        return found


def _references(items: Iterable[Item]) -> list[Attributes]:
    return [{"id": each.id} for each in items]


def _timestamp(wall: float) -> str | None:
    return f"{datetime.fromtimestamp(wall, UTC):%Y-%m-%dT%H:%M:%S}" if wall else None
