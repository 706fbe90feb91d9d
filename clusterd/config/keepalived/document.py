"""Collect the resources and constraints of an import, and write them as YAML."""

import re
from collections.abc import Collection, Mapping, Sequence
from itertools import count
from typing import Any, TypeAlias

from clusterd.config.emitter import Block, Flow, Items, Tree, emit, inline, quoted
from clusterd.config.includes.source import NAME
from clusterd.config.keepalived.hosts import Host

Entry: TypeAlias = dict[str, Any]
"""A YAML mapping. A `Host` as a value stands for its name."""

_NAME_MAX = 60
_RESERVED = re.compile(
    r"(standby|maintenance|terminate|shutdown|site-name)$|master-|fail-count|last-failure"
)
"""Node attributes with a meaning of their own; a check's attribute has its name."""
_WAITS = {"kind": "optional", "symmetrical": "false"}


class Document:
    """The configuration under construction."""

    def __init__(self, hosts: Sequence[Host]) -> None:
        self.hosts = hosts
        self.defaults: Entry = {}
        self.resources: dict[str, Entry] = {}
        self.groups: dict[str, Entry] = {}
        self.balancers: dict[str, Entry] = {}
        self.addresses: dict[str, str] = {}
        """The resource that has each IP address."""
        self._clones: dict[str, Entry] = {}
        self._constraints: dict[str, list[Entry]] = {"location": [], "order": []}
        self._names: set[str] = set()

    def new_name(self, wanted: str, *suffixes: str, limit: int = _NAME_MAX) -> str:
        """Reserve a valid name, and the names that these suffixes make of it."""
        base = re.sub(r"[^A-Za-z0-9_.-]+", "-", wanted).strip("-.")
        if not re.match("[A-Za-z_]", base) or _RESERVED.match(base):
            base = f"vrrp-{base}".rstrip("-")
        tails = (f"-{number}" if number > 1 else "" for number in count(1))
        candidates = (base[: limit - len(each)] + each for each in tails)
        suffixes = ("", *suffixes)
        name = next(
            e for e in candidates if self._names.isdisjoint(e + s for s in suffixes)
        )
        self._names.update(name + each for each in suffixes)
        return name

    def add_primitive(
        self, name: str, agent: str, params: Mapping[Host, Mapping[str, str]]
    ) -> Entry:
        """Add a primitive with the first host's parameters; rules give the others."""
        base = next(iter(params.values()))
        entry: Entry = {"agent": f"clusterd:{agent}", "params": dict(base)}
        for host, own in params.items():
            changes = {
                k: own.get(k, "") for k in {**base, **own} if own.get(k) != base.get(k)
            }
            if changes:
                rule = {"when": self.on_hosts([host], self.hosts), "params": changes}
                entry.setdefault("rules", []).append(rule)
        self.resources[name] = entry
        return entry

    def add_clone(
        self, wanted: str, agent: str, params: Mapping[Host, Mapping[str, str]]
    ) -> str:
        """Add a primitive that runs on each host in `params`; return its name."""
        name = self.new_name(wanted, "-clone")
        self.add_primitive(name, agent, params)
        self._clones[clone_of(name)] = {"resource": name}
        if self.restrict(clone_of(name), params) and all(each.name for each in params):
            self._clones[clone_of(name)]["max"] = len(params)
        return name

    def restrict(self, resource: str, hosts: Collection[Host]) -> list[Host]:
        """Ban a resource from all other hosts, and return those."""
        others = [each for each in self.hosts if each not in hosts]
        for each in others:
            self.add_score(resource, each, "-inf")
        return others

    def add_score(self, resource: str, host: Host, score: int | str) -> None:
        """Add a location constraint for one host."""
        label = host.variable or host.name or "others"
        if host.name and not host.variable:
            self.add_location(resource, label, {"node": host, "score": score})
        else:
            when = self.on_hosts([host], self.hosts)
            self.add_location(resource, label, {"when": when, "score": score})

    def add_location(self, resource: str, label: str, entry: Entry) -> None:
        """Add a location constraint."""
        name = self.new_name(f"{resource}-{label}")
        self._constraints["location"].append(
            {"name": name, "resource": resource, **entry}
        )

    def add_order(self, first: str, then: str) -> None:
        """Order two resources that start or stop together; neither needs the other."""
        self._constraints["order"].append(
            {"first": first, "then": then, "kind": "optional"}
        )

    def await_check(self, resource: str, check: str) -> None:
        """Let a resource neither start nor stop while a check has no first result."""
        for action in ("start", "stop"):
            name = self.new_name(f"{resource}-{action}-awaits-{check}")
            actions = {"then-action": action} if action == "stop" else {}
            order = {"name": name, "first": clone_of(check), "then": resource}
            self._constraints["order"].append(order | actions | _WAITS)

    def on_hosts(self, chosen: Collection[Host], among: Collection[Host]) -> Entry:
        """Return the condition for the chosen hosts; empty if that is all of them."""
        if len(chosen) == len(among):
            return {}
        if all(each.name for each in chosen):
            tests = [{"attribute": "#uname", "value": each} for each in chosen]
            return tests[0] if len(tests) == 1 else {"any": tests}
        rest = (each for each in among if each not in chosen)
        return all_of(
            *({"attribute": "#uname", "test": "ne", "value": e} for e in rest)
        )

    def variables(self) -> dict[str, str]:
        """Return the YAML variables for the names of hosts."""
        return {each.variable: each.name for each in self.hosts if each.variable}

    def write(self) -> str:
        """Return the YAML text."""
        constraints = {
            kind: Items(tuple(inline(self._tree(each)) for each in entries))
            for kind, entries in self._constraints.items()
            if entries
        }
        sections = {
            "variables": self.variables(),
            "defaults": self.defaults,
            "resources": self.resources,
            "groups": self.groups,
            "clones": self._clones,
            "load-balancers": self.balancers,
            "constraints": constraints,
        }
        return emit(Block(tuple((k, self._tree(v)) for k, v in sections.items() if v)))

    def _tree(self, value: object) -> Tree:
        match value:
            case Items():
                return value
            case Host():
                return quoted(
                    f"${{{value.variable}}}" if value.variable else value.name
                )
            case list():
                items = Items(tuple(map(self._tree, value)))
                is_short = (
                    all(isinstance(e, str) for e in value) and len(inline(items)) < 70
                )
                return inline(items) if is_short else items
            case dict():
                pairs = tuple((key, self._tree(each)) for key, each in value.items())
                scalars = tuple((k, v) for k, v in pairs if isinstance(v, str))
                return Flow(scalars) if len(scalars) == len(pairs) else Block(pairs)
            case int() | "-inf" | "true" | "false":
                return str(value)
            case _ if self.variables():
                return quoted(re.sub(rf"\$\{{{NAME}\}}", r"$\g<0>", str(value)))
            case _:
                return quoted(str(value))


def clone_of(primitive: str) -> str:
    """Return the name of the clone that `Document.add_clone` made."""
    return f"{primitive}-clone"


def all_of(*conditions: Entry) -> Entry:
    """Return a condition that needs all of these; empty ones are always true."""
    given = [each for each in conditions if each]
    return given[0] if len(given) == 1 else {"all": given}
