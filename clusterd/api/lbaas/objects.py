"""The Octavia objects of one load balancer, their ids and their stored form."""

import json
import re
import uuid
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property, partial
from typing import Any

from clusterd.api.errors import RequestRefusedError, request_error
from clusterd.api.lbaas.kinds import KINDS, MEMBER, Kind
from clusterd.api.protocol import Exit
from clusterd.model.api_balancer import ApiBalancer, ApiObject
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.names import ResourceName
from clusterd.state.load_balancers.api_records import BALANCERS_MAX
from clusterd.state.load_balancers.servers import canonical_ip

NAME_PREFIXES = {"loadbalancer": "lb", "listener": "listener", "pool": "pool"}
"""The API's objects of these kinds are called `PREFIX-ID[:8]` in the configuration."""

_NAMESPACE = uuid.UUID("5f0c6d0e-8f0b-4b53-9c56-3f7a1d6f2b41")
_GENERATED_NAME = re.compile(r"(?:lb|listener|pool)-([0-9a-f]{8})")


def object_id(scope: str, kind: str, key: str) -> str:
    """Return the UUID of `key` within `scope`, a parent's id or the cluster name.

    The API and the file derive ids alike, so adoption keeps them. The id of a generated
    name starts with the digits in that name. Must never change.
    """
    found = str(uuid.uuid5(_NAMESPACE, f"{scope}/{kind}/{key}"))
    generated = _GENERATED_NAME.fullmatch(key)
    return generated[1] + found[8:] if generated else found


def not_found(kind: str, identifier: str) -> RequestRefusedError:
    """Return the error for an unknown id."""
    text = f"{kind} {identifier[:60]!r} not found"
    return request_error("E-UNKNOWN", text, status=Exit.NOT_FOUND)


@dataclass(frozen=True, slots=True, kw_only=True)
class Item:
    """An object with all of its attributes. `item[name]` returns one."""

    kind: Kind
    id: str
    parent: str
    attributes: Mapping[str, Any]
    declared_key: str = ""
    created_wall: float = 0.0
    updated_wall: float = 0.0
    owners: tuple[tuple[str, str], ...] = ()
    is_suspended: bool = False

    def __getitem__(self, name: str) -> Any:  # JSON.
        """Return an attribute."""
        return self.attributes.get(name, self.kind.fields[name].default)

    @property
    def key(self) -> str:
        """The name of the load balancer, listener, pool or server in HAProxy."""
        if self.declared_key:
            return self.declared_key
        if self.kind is MEMBER:
            return f"{canonical_ip(self['address'])}:{self['protocol_port']}"
        return f"{NAME_PREFIXES.get(self.kind.name, self.kind.name)}-{self.id[:8]}"

    def changed(self, wall: float, /, **attributes: object) -> "Item":
        """Return a copy with other attributes."""
        merged = {**self.attributes, **attributes}
        return replace(self, attributes=merged, updated_wall=wall)


@dataclass(frozen=True)
class ObjectTree:
    """The objects of a load balancer, itself first. Policies are in effective order."""

    items: tuple[Item, ...]
    record: ApiBalancer | None = None
    """The stored record; None if the load balancer is declared in the file."""

    @property
    def root(self) -> Item:
        """The load balancer."""
        return self.items[0]

    @property
    def name(self) -> ResourceName:
        """The load balancer's name in the configuration."""
        return ResourceName(self.root.key)

    @property
    def is_provided(self) -> bool:
        """Whether Octavia manages it through the provider driver."""
        return bool(self.root["project_id"])

    @cached_property
    def by_id(self) -> Mapping[str, Item]:
        """All objects."""
        return {each.id: each for each in self.items}

    @cached_property
    def _children(self) -> Mapping[tuple[str, str], list[Item]]:
        found: dict[tuple[str, str], list[Item]] = {}
        for each in self.items:
            found.setdefault((each.parent, each.kind.name), []).append(each)
        return found

    def children(self, parent: Item, kind: Kind) -> list[Item]:
        """Return the objects of a kind that belong directly to `parent`."""
        return self._children.get((parent.id, kind.name), [])

    def lineage(self, item: Item) -> Iterator[Item]:
        """Yield an object, its parent, and so on up to the load balancer."""
        yield item
        if item.parent:
            yield from self.lineage(self.by_id[item.parent])

    def names(self) -> dict[str, str]:
        """Return the given names by key; that of a member is `POOL/KEY`."""
        return {
            f"{self.by_id[e.parent].key}/{e.key}" if e.kind is MEMBER else e.key: e[
                "name"
            ]
            for e in self.items
            if e.kind.name in ("listener", "pool", "member") and e["name"]
        }

    def put(self, *items: Item) -> "ObjectTree":
        """Return the tree with these objects replaced, or added at the end."""
        merged = {**self.by_id, **{each.id: each for each in items}}
        return replace(self, items=tuple(merged.values()))

    def without(self, items: Iterable[Item]) -> "ObjectTree":
        """Return the tree without these objects and all that belongs to them."""
        gone = {each.id for each in items}
        kept = (e for e in self.items if gone.isdisjoint(a.id for a in self.lineage(e)))
        return replace(self, items=tuple(kept))

    def stored(self) -> tuple[ApiObject, ...]:
        """Return the objects as the log stores them."""
        return tuple(map(_stored, self.items))


def _stored(item: Item) -> ApiObject:
    fields = item.kind.fields
    own = {k: v for k, v in item.attributes.items() if v != fields[k].default}
    return ApiObject(
        kind=item.kind.name,
        id=item.id,
        parent=item.parent,
        attributes=json.dumps(own, separators=(",", ":"), sort_keys=True),
        created_wall=item.created_wall,
        updated_wall=item.updated_wall,
        owners=item.owners,
        is_suspended=item.is_suspended,
    )


@partial(IdentityCache, kept=2 * BALANCERS_MAX)
def stored_tree(record: ApiBalancer) -> ObjectTree:
    """Return the objects of a record."""
    items = (
        Item(
            kind=KINDS[each.kind],
            id=each.id,
            parent=each.parent,
            attributes=json.loads(each.attributes),
            created_wall=each.created_wall,
            updated_wall=each.updated_wall,
            owners=each.owners,
            is_suspended=each.is_suspended,
        )
        for each in record.objects
    )
    return ObjectTree(tuple(items), record)
