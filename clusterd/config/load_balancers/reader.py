"""Read the `load-balancers` section and generate the resources of each entry."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import TypeAlias
from zlib import crc32

from clusterd.config.diagnostic import Code, Span
from clusterd.config.load_balancers.addresses import (
    OwnAddress,
    SharedAddress,
    mapping_node,
    read_addresses,
    resolve_shared,
)
from clusterd.config.load_balancers.conflicts import check_conflicts
from clusterd.config.load_balancers.expansion import (
    PROXY_AGENT,
    PROXY_META_KEYS,
    generated_constraints,
    proxy_meta,
)
from clusterd.config.load_balancers.listeners import read_listeners
from clusterd.config.load_balancers.raw_lines import read_raw_lines
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.report import Path
from clusterd.config.resources import read_meta
from clusterd.config.schema_load_balancers import (
    DEFAULT_PEERS_PORTS,
    LOAD_BALANCER,
    RAW_LINES,
    SECTION,
)
from clusterd.config.schema_resources import META
from clusterd.config.symbols import SymbolTable
from clusterd.config.yaml_tree import MappingNode, Node, SequenceNode
from clusterd.model.agent import VIP
from clusterd.model.configuration import Configuration
from clusterd.model.constraint import Constraint
from clusterd.model.load_balancer import (
    LoadBalancer,
    Persistence,
    Pool,
    VirtualAddress,
    listed_address_name,
)
from clusterd.model.names import ResourceName
from clusterd.model.resource import Clone, Group, Primitive, Resource

NAME_MAX = 32
"""Characters. The name is part of socket paths, which the kernel limits."""

PrimitiveReader: TypeAlias = Callable[[ResourceName, Node, Path], Primitive | None]
"""Reads an entry of `resources` and applies the defaults from agent metadata."""


def default_peers_port(name: str) -> int:
    """Return the `peers-port` of a load balancer that sets none. Must never change."""
    return DEFAULT_PEERS_PORTS[crc32(name.encode()) % len(DEFAULT_PEERS_PORTS)]


@dataclass(frozen=True, slots=True)
class _Declared:
    """An entry whose resources exist, but whose references are not resolved yet."""

    name: ResourceName
    entry: MappingReader
    addresses: tuple[VirtualAddress | SharedAddress, ...]


class LoadBalancerReader:
    """Reads the section in two steps, because it both defines and uses resources."""

    def __init__(
        self, root: MappingReader, symbols: SymbolTable, read_primitive: PrimitiveReader
    ) -> None:
        self._root = root
        self._report = root.report
        self._symbols = symbols
        self._read_primitive = read_primitive
        self._declared: list[_Declared] = []
        self._owners: dict[ResourceName, ResourceName] = {}
        """The load balancer that has reserved each name."""

    def generate_resources(self) -> tuple[Resource, ...]:
        """Return the addresses and proxy clones, and add their names to the symbols."""
        found: list[Resource] = []
        for key, node, path in self._root.children(SECTION):
            entry = MappingReader(node, LOAD_BALANCER, path, self._report)
            if len(key.text) > NAME_MAX:
                text = f"a load balancer name can have at most {NAME_MAX} characters"
                self._report.error(Code.BAD_NAME, text, key.span, "shorten it")
            found += self._generate(ResourceName(key.text), entry, key.span)
        return tuple(found)

    def resolve(
        self, configuration: Configuration
    ) -> tuple[tuple[LoadBalancer, ...], tuple[Constraint, ...]]:
        """Return the load balancers and their constraints, given all resources."""
        balancers = tuple(self._resolve(each, configuration) for each in self._declared)
        if balancers:
            check_conflicts(balancers, configuration, self._report)
        constraints: list[Constraint] = []
        for balancer in balancers:
            at = self._report.span_of(SECTION, balancer.name)
            for each in generated_constraints(configuration, balancer):
                self._report.record_span(("constraint", each.name), at)
                constraints.append(each)
        return balancers, tuple(constraints)

    def _generate(
        self, name: ResourceName, entry: MappingReader, at: Span
    ) -> list[Resource]:
        is_list = isinstance(entry.node("address"), SequenceNode)
        is_free = self._reserve(name, name, at)
        written = self._distinct_addresses(entry)
        addresses: list[VirtualAddress | SharedAddress] = []
        own: list[Primitive] = []
        for each in written:
            if isinstance(each, SharedAddress):
                addresses.append(each)
                continue
            resource = listed_address_name(name, each.ip) if is_list else name
            if self._reserve(resource, name, each.span) if is_list else is_free:
                own.append(self._primitive(resource, str(VIP), each.params, each.span))
                addresses.append(VirtualAddress(ip=each.ip, resource=resource))
        self._declared.append(_Declared(name, entry, tuple(addresses)))
        meta = read_meta(entry)
        found: list[Resource] = []
        if written and all(isinstance(each, SharedAddress) for each in written):
            _refuse_address_meta(entry)
            if is_free:
                del self._symbols.sections[name]
        elif own and is_free:
            # Unordered, so that a new address does not restart those after it.
            group = Group(name=name, members=tuple(own), meta=meta, ordered=False)
            found.append(group if is_list else replace(own[0], meta=meta))
        names = LoadBalancer(name=name, addresses=())
        clone, proxy = names.proxy_clone, names.proxy
        if all([self._reserve(each, name, at) for each in (clone, proxy)]):  # noqa: C419  # Report both.
            params = mapping_node(at, {"balancer": name})
            child = self._primitive(proxy, PROXY_AGENT, params, at)
            found.append(
                Clone(name=clone, child=child, meta=proxy_meta(meta), interleave=True)
            )
            self._symbols.clone_of[proxy] = clone
        return found

    def _distinct_addresses(
        self, entry: MappingReader
    ) -> list[OwnAddress | SharedAddress]:
        found: dict[str, OwnAddress | SharedAddress] = {}
        for each in read_addresses(entry):
            key = each.ip if isinstance(each, OwnAddress) else each.resource
            if key in found:
                text, hint = f"address `{key}` is listed twice", "remove one of the two"
                self._report.error(Code.NOT_UNIQUE, text, each.span, hint)
            found.setdefault(key, each)
        return list(found.values())

    def _reserve(self, name: ResourceName, balancer: ResourceName, at: Span) -> bool:
        """Define a generated name; report a clash and return False if it is taken."""
        section = self._symbols.sections.get(name)
        if name in self._owners:
            section, other = SECTION, self._owners[name]
            user = f"used by load balancer `{other}`"
        elif section is not None or name in self._symbols.tags:
            section, other = section or "tags", name
            user = f"the name of a {section[:-1]}"
        else:
            self._owners[name] = balancer
            self._symbols.sections[name] = SECTION
            return True
        self._report.error(
            Code.DUPLICATE_NAME,
            f"load balancer `{balancer}` generates a resource named `{name}`, but that"
            f" name is already {user} (line"
            f" {self._report.span_of(section, other).line})",
            at,
            "rename one of the two",
        )
        return False

    def _primitive(
        self, name: ResourceName, agent: str, params: MappingNode, at: Span
    ) -> Primitive:
        """Read a generated entry of `resources`; agent checks then point at `at`."""
        path = ("resources", name)
        self._report.record_span(path, at)
        node = mapping_node(at, {"agent": agent, "params": params})
        primitive = self._read_primitive(name, node, path)
        assert primitive is not None, "the agent name is valid"
        return primitive

    def _resolve(
        self, declared: _Declared, configuration: Configuration
    ) -> LoadBalancer:
        entry = declared.entry
        addresses = [
            each
            if isinstance(each, VirtualAddress)
            else resolve_shared(each, configuration, self._symbols, self._report)
            for each in declared.addresses
        ]
        listeners, pools = read_listeners(entry, self._symbols, configuration)
        return LoadBalancer(
            name=declared.name,
            addresses=tuple(dict.fromkeys(e for e in addresses if e is not None)),
            listeners=listeners,
            pools=pools,
            drain_timeout=entry.duration("drain-timeout"),
            move_pause=entry.duration("move-pause"),
            peers_port=_peers_port(declared, pools),
            raw=read_raw_lines(entry, RAW_LINES.allowed),
        )


def _peers_port(declared: _Declared, pools: tuple[Pool, ...]) -> int:
    entry = declared.entry
    port = entry.maybe_integer("peers-port")
    with_tables = (Persistence.SOURCE, Persistence.APP_COOKIE)
    if any(each.persistence in with_tables for each in pools):
        return port or default_peers_port(declared.name)
    if port is not None:
        entry.report.error(
            Code.NO_EFFECT,
            "`peers-port` is only used with `source` or `app-cookie` persistence",
            entry.key_span("peers-port"),
            "remove `peers-port`",
        )
    return 0


def _refuse_address_meta(entry: MappingReader) -> None:
    entry.mapping("meta", META).refuse(
        [key for key in META.allowed if key not in PROXY_META_KEYS],
        "a shared address",
        "set this meta attribute on the resource that holds the IP address",
    )
