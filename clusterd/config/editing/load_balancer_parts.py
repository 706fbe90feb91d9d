"""Edit a load balancer's listeners, pools and pool members in the YAML text."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from ipaddress import ip_address

from clusterd.config.editing.assignments import (
    Add,
    Drop,
    Edit,
    Put,
    field_of,
    field_value,
    value_of,
)
from clusterd.config.editing.document import EditError, Form, Node, Path, YamlDocument
from clusterd.config.editing.edits import plain_of
from clusterd.config.editing.merging import tree_of
from clusterd.config.editing.objects import (
    SECTIONS,
    UnknownObjectError,
    names_in,
    path_of,
)
from clusterd.config.emitter import Block, Flow, Items, Tree, quoted
from clusterd.config.field import Field, Kind, Shape
from clusterd.config.load_balancers.values import endpoint_text, is_dns_name
from clusterd.config.schema import SHAPES
from clusterd.config.schema_load_balancers import MEMBER, SECTION

_MEMBER = re.compile(r"(?:\[([^\[\]]+)\]|([^:\[\]]+))(?::([0-9]{1,5}))?")
_SHORT_KINDS = (Kind.TEXT_LIST, Kind.SHORT_TABLE, Kind.SHORT_TABLES)


@dataclass(frozen=True, slots=True, kw_only=True)
class MemberName:
    """A member's IP `address` or `resource`; `port` 0 means that none was given."""

    address: str = ""
    resource: str = ""
    port: int = 0

    def __str__(self) -> str:
        if self.address and self.port:
            return endpoint_text(self.address, self.port)
        host = f"[{self.address}]" if ":" in self.address else self.address
        return (host or self.resource) + (f":{self.port}" if self.port else "")


def parse_member(text: str) -> MemberName:
    """Parse `IP[:PORT]`, `[IPv6][:PORT]` or `NAME[:PORT]`. Raises ValueError."""
    found = _MEMBER.fullmatch(text)
    if found is None or (found[3] is not None and not int(found[3])):
        raise ValueError(
            f"invalid pool member `{text}`: expected IP:PORT, [IPv6]:PORT or"
            " RESOURCE:PORT"
        )
    host, port = found[1] or found[2], int(found[3] or 0)
    if found[1] or host.replace(".", "").isdigit():
        return MemberName(address=str(ip_address(host)), port=port)
    return MemberName(resource=host, port=port)


def member_tree(text: str, member: MemberName, settings: Mapping[str, str]) -> Tree:
    """Return a new item of `members`, in the short form if possible.

    A name with a domain is a DNS name, unless the configuration `text` defines it.
    """
    name = member.resource
    if is_dns_name(name) and not any(name in names_in(text, e) for e in SECTIONS):
        member = MemberName(address=name, port=member.port)
    given = tuple((key, value) for key, value in settings.items() if value)
    if member.address and not given:
        return quoted(str(member))
    entries = [("address", quoted(str(member)))]
    if member.resource:
        entries = [("resource", quoted(member.resource))]
        entries += [("port", str(member.port))] if member.port else []
    for key, value in given:
        tree = field_value(field_of(MEMBER, key), value)
        entries.append((key, tree if isinstance(tree, str) else quoted(value)))
    return Flow(tuple(entries))


def setting_edits(shape: Shape, path: Path, pairs: Mapping[str, str]) -> Iterator[Edit]:
    """Yield edits for keys such as `check/path`; an empty value removes one."""
    for written, value in pairs.items():
        keys = written.split("/")
        field = _nested_field(shape, keys)
        if value:
            yield Put((*path, *keys), _value(field, value))
        elif field is None:  # The loader cannot report a key that is not written.
            raise EditError(f"unknown key `{written}`")
        else:
            yield Drop((*path, *keys))


def _nested_field(shape: Shape, keys: Sequence[str]) -> Field | None:
    field = field_of(shape, keys[0])
    if field is None or len(keys) == 1:
        return field
    rest = keys[2:] if field.kind is Kind.TABLES else keys[1:]
    return _nested_field(SHAPES[field.shape], rest) if field.shape and rest else None


def _value(field: Field | None, value: str) -> Tree:
    if field is not None and field.kind not in _SHORT_KINDS:
        return field_value(field, value)
    if value.startswith(("[", "{")):
        return value_of(value)
    return value if value == "false" else quoted(value)


def listener_path(text: str, balancer: str, name: str) -> Path:
    """Return the path of a listener. Raises UnknownObjectError."""
    path = (*path_of(text, balancer, SECTION), "listeners")
    names = tuple(each[0] for each in _entries(YamlDocument.of(text), path))
    if name not in names:
        raise UnknownObjectError("listener", name, names)
    return (*path, name)


def pool_path(text: str, balancer: str, name: str) -> Path:
    """Return the path of a pool or of the listener that contains it.

    Without a `name`, there must be only one. Raises UnknownObjectError or EditError.
    """
    pools = _pools(text, balancer, name)
    if len(pools) != 1:
        listed = ", ".join(str(each[-1]) for each in pools) or "none"
        raise EditError(
            f"load balancer {balancer} has {len(pools)} pools ({listed}); write"
            " POOL/MEMBER"
        )
    return pools[0]


def _pools(text: str, balancer: str, name: str) -> list[Path]:
    """Return the paths of the pools; of all if `name` is empty."""
    document, top = YamlDocument.of(text), path_of(text, balancer, SECTION)
    found: dict[str, Path] = {
        key: (*top, section, key)
        for section in ("listeners", "pools")
        for key, node in _entries(document, (*top, section))
        if section == "pools" or node.entry("members") is not None
    }
    if name and name not in found:
        raise UnknownObjectError("pool", name, tuple(found))
    return [found[name]] if name else list(found.values())


def _entries(document: YamlDocument, path: Path) -> list[tuple[str, Node]]:
    node = document.find(path)
    return [(each.key, each.value) for each in node.entries] if node else []


def add_member(
    text: str, balancer: str, pool: str, member: MemberName, settings: Mapping[str, str]
) -> list[Edit]:
    """Return the edit that adds a member; none if it is there with these settings."""
    document, tree = YamlDocument.of(text), member_tree(text, member, settings)
    path = (*pool_path(text, balancer, pool), "members")
    items = _items(document, path)
    if plain_of(tree) in [node.plain() for _, node in items]:
        return []
    if items and items[0][0] == path:
        return [Put(path, Items((tree_of(document, items[0][1]), tree)))]
    return [Add(path, tree)]


def remove_member(text: str, balancer: str, pool: str, member: MemberName) -> Edit:
    """Return the edit that removes a member; its pool stays."""
    document = YamlDocument.of(text)
    members, path, _ = _find_member(document, _pools(text, balancer, pool), member)
    return Drop(path) if len(_items(document, members)) > 1 else Put(members, "[]")


def update_member(
    text: str, balancer: str, pool: str, member: MemberName, settings: Mapping[str, str]
) -> list[Edit]:
    """Return the edits that change the keys of a member."""
    document = YamlDocument.of(text)
    _, path, node = _find_member(document, _pools(text, balancer, pool), member)
    edits = list(setting_edits(MEMBER, path, settings))
    if node.form is Form.SCALAR:
        return [Put(path, member_tree(text, parse_member(node.text), settings))]
    return edits


def _items(document: YamlDocument, path: Path) -> list[tuple[Path, Node]]:
    """Return the items of a list, or the single value that stands for one."""
    node = document.find(path)
    if node is None or node.is_empty:
        return []
    if node.form is Form.ALIAS:
        raise EditError(
            f"the members of pool {path[-2]} are a YAML alias; edit the file by hand"
        )
    if node.form is not Form.SEQUENCE:
        return [(path, node)]
    return [((*path, n), each.value) for n, each in enumerate(node.entries)]


def _find_member(
    document: YamlDocument, pools: Sequence[Path], wanted: MemberName
) -> tuple[Path, Path, Node]:
    """Return the path of `members`, and the path and node of the one that matches."""
    known: list[str] = []
    matches: dict[str, tuple[Path, Path, Node]] = {}
    for pool in pools:
        members = (*pool, "members")
        for path, node in _items(document, members):
            each = _written_member(node, _listener_port(document, pool))
            if each is None:
                continue
            known.append(f"{pool[-1]}/{each}")
            is_same = (each.address, each.resource) == (wanted.address, wanted.resource)
            if is_same and wanted.port in (0, each.port):
                matches[known[-1]] = (members, path, node)
    if not matches:
        raise UnknownObjectError("member", str(wanted), tuple(known))
    if len(matches) > 1:
        raise EditError(f"`{wanted}` is ambiguous; write one of: {', '.join(matches)}")
    return next(iter(matches.values()))


def _written_member(node: Node, default_port: int) -> MemberName | None:
    text = _scalar(node, "address") or _scalar(node, "resource") or node.text
    if text.count(":") > 1 and not text.startswith("["):
        text = f"[{text}]"
    try:
        found = parse_member(text)
        port = found.port or int(_scalar(node, "port") or default_port)
    except ValueError:
        return None
    return MemberName(address=found.address, resource=found.resource, port=port)


def _listener_port(document: YamlDocument, pool: Path) -> int:
    """Return the port of the first listener that uses a pool, or 0."""
    for name, listener in _entries(document, (*pool[:2], "listeners")):
        routes = listener.entry("routes")
        users = [listener, *(e.value for e in (routes.value.entries if routes else ()))]
        is_inline = pool[2:] == ("listeners", name)
        if is_inline or any(_scalar(each, "pool") == pool[-1] for each in users):
            port = _scalar(listener, "port")
            return int(port) if port.isdecimal() else 0
    return 0


def _scalar(node: Node, key: str) -> str:
    found = node.entry(key)
    return "" if found is None else found.value.text


def new_listener(
    port: int, members: Sequence[Tree], settings: Mapping[str, str]
) -> Tree:
    """Return a new listener; `settings` are as for `setting_edits`."""
    tree: Tree = Block((("port", str(port)),))
    if members:
        tree = _with(tree, ("members",), Items(tuple(members)))
    for each in setting_edits(SHAPES["listener"], (), settings):
        if isinstance(each, Put):
            tree = _with(tree, each.path, each.tree)
    return tree


def _with(tree: Tree | None, path: Path, value: Tree) -> Tree:
    if not path:
        return value
    if not isinstance(tree, Block | None):
        raise EditError(f"cannot set both the key `{path[0]}` and its parent key")
    entries: dict[str, Tree] = dict(tree.entries) if tree is not None else {}
    key = str(path[0])
    entries[key] = _with(entries.get(key), path[1:], value)
    return Block(tuple(entries.items()))
