"""Convert the Pacemaker Remote and guest nodes of an imported CIB to remote members.

A remote member connects by itself, so it has no connection resource. It runs only what
a location constraint selects it for, so the import adds these constraints.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from itertools import count
from typing import TypeVar

from clusterd.config.cib.removal import remove_primitives
from clusterd.config.cib.static_placement import static_placement
from clusterd.config.import_report import ImportReport
from clusterd.model.cib import Condition, Expression, Rule
from clusterd.model.configuration import Configuration, NodeKind, NodeSettings
from clusterd.model.constraint import (
    Constraint,
    Location,
    Order,
    OrderKind,
    ResourceSet,
    RuledLocation,
    Ticket,
)
from clusterd.model.locations import AllowedNodes
from clusterd.model.names import ConstraintName, NodeName, ResourceName
from clusterd.model.remote_placement import resources_on
from clusterd.model.resource import Group, Primitive, Resource, Role, primitives_of
from clusterd.model.status import Status

KIND_LABEL = "pacemaker-kind"
"""Replaces `#kind` where a rule tells guest nodes from other remote nodes."""

_GUEST_OPTIONS = (
    "remote-addr",
    "remote-port",
    "remote-connect-timeout",
    "remote-allow-migrate",
)
R = TypeVar("R", bound=Resource)


def convert_remote_nodes(
    configuration: Configuration, lines: Mapping[str, int], report: ImportReport
) -> Configuration:
    """Return the configuration with remote members. `lines` maps ids to CIB lines."""
    full = {e.name for e in configuration.nodes if e.kind is NodeKind.MEMBER}
    connections = {
        NodeName(each.name): each
        for each in configuration.resources
        if isinstance(each, Primitive) and each.agent.is_remote_node
        if NodeName(each.name) not in full
    }
    guests = {
        each.meta.remote_node: each
        for top in configuration.resources
        if isinstance(top, Primitive | Group)
        for each in primitives_of(top)
        if each.meta.remote_node and each.meta.remote_node not in {*full, *connections}
    }
    if not connections and not guests:
        return configuration
    converter = _Converter(configuration, guests, lines, report)
    converter.declare(connections)
    converter.remove_connections({each.name for each in connections.values()})
    converter.label_kinds(connections)
    converter.keep_placement({**connections, **guests})
    return converter.configuration


class _Converter:
    """Rewrites `configuration` step by step, and reports each change."""

    def __init__(
        self,
        configuration: Configuration,
        guests: Mapping[NodeName, Primitive],
        lines: Mapping[str, int],
        report: ImportReport,
    ) -> None:
        self.configuration = configuration
        self._guests = guests
        self._lines = lines
        self._report = report

    def _line(self, name: str) -> int:
        return self._lines.get(name, 0)

    def declare(self, connections: Mapping[NodeName, Primitive]) -> None:
        """Add the nodes, and make the resources of guests ordinary ones."""
        nodes = {each.name: each for each in self.configuration.nodes}
        for name, source in {**connections, **self._guests}.items():
            node = nodes.get(name, NodeSettings(name=name))
            nodes[name] = node = replace(node, kind=NodeKind.REMOTE)
            line = self._line(source.name)
            self._report.review(
                line,
                f"`{name}` is now a remote member: run clusterd there instead of"
                " pacemaker-remoted, and join it under this name with a token from"
                " `clusterctl cluster token --remote`",
            )
            if name in self._guests:
                self._report.left_behind(
                    line,
                    f"the fencing of guest `{name}` by a restart of `{source.name}`;"
                    " add a fence device for it, such as `fence:fence_virsh`. Until"
                    " then, only its lease protects its resources, and an unresponsive"
                    " guest is not restarted",
                )
                continue
            self._report.changed(
                line,
                f"connection resource `{name}` removed, with its parameters and"
                " operations: a remote member connects to the voters itself",
            )
            nodes[name] = replace(
                node,
                standby=node.standby or source.meta.target_role is Role.STOPPED,
                maintenance=node.maintenance or bool(source.meta.maintenance),
            )
        resources = tuple(map(self._without_guest, self.configuration.resources))
        self.configuration = replace(
            self.configuration, nodes=tuple(nodes.values()), resources=resources
        )

    def _without_guest(self, found: R) -> R:
        if isinstance(found, Group):
            return replace(
                found, members=tuple(map(self._without_guest, found.members))
            )
        if found not in self._guests.values():
            return found
        extra = {k: v for k, v in found.meta.extra.items() if k not in _GUEST_OPTIONS}
        return replace(found, meta=replace(found.meta, remote_node=None, extra=extra))

    def remove_connections(self, names: set[ResourceName]) -> None:
        """Remove the connection resources, also from tags and constraints."""
        self.configuration, constraints = remove_primitives(self.configuration, names)
        for each in constraints:
            line = self._line(each.name)
            if isinstance(each, Location | RuledLocation):
                text = "no longer places a connection resource: there is none"
                self._report.changed(line, f"`{each.name}` {text}")
            else:
                text = f"the part of `{each.name}` that refers to a connection resource"
                self._report.left_behind(line, text)

    def label_kinds(self, connections: Mapping[NodeName, Primitive]) -> None:
        """Keep the locations that tell guests from other remote nodes by `#kind`."""
        old = self.configuration
        constraints = tuple(
            replace(each, when=_with_kind_label(each.when))
            if isinstance(each, RuledLocation) and each.when
            else each
            for each in old.constraints
        )
        if not self._guests or constraints == old.constraints:
            return
        kinds = dict.fromkeys(connections, "remote")
        kinds |= dict.fromkeys(self._guests, "container")
        nodes = tuple(
            replace(each, attributes={**each.attributes, KIND_LABEL: kinds[each.name]})
            if each.name in kinds
            else each
            for each in old.nodes
        )
        self._report.changed(
            0,
            f"locations test the label `{KIND_LABEL}` instead of `#kind`, which is"
            " `remote` for guests too",
        )
        self.configuration = replace(old, nodes=nodes, constraints=constraints)

    def keep_placement(self, sources: Mapping[NodeName, Primitive]) -> None:
        """Select each node for the resources that Pacemaker could place there."""
        old = self.configuration
        placement = static_placement(old)
        launchers = {
            top.name for e in self._guests.values() if (top := old.top_of(e.name))
        }
        taken = {each.name for each in old.constraints}
        added: list[Constraint] = []
        for node, source in sources.items():
            selected, line = resources_on(old, Status(), node), self._line(source.name)
            missing: list[ResourceName] = []
            for top in old.resources:
                is_nested = node in self._guests and top.name in launchers
                if is_nested or any(each.agent.is_fence for each in primitives_of(top)):
                    continue
                allowed = placement[top.name].allows(node)
                if allowed and top.name not in selected:
                    missing.append(top.name)
                elif allowed is None and top.name not in selected:
                    self._report.left_behind(
                        self._line(top.name),
                        f"the placement of `{top.name}` on `{node}` by an attribute"
                        " that is not a node label; select the node by name or label",
                    )
                if allowed is not False and node in self._guests:
                    added += self._order_after(source, top, placement[top.name], taken)
            if missing:
                added.append(
                    _selection(_new_name(f"remote-{node}", taken), node, missing)
                )
                self._report.review(
                    line,
                    f"`{added[-1].name}` lets `{node}` run what it could run in"
                    " Pacemaker; it gets the parameters and secrets of these"
                    " resources, so remove those it does not need: "
                    + ", ".join(missing),
                )
        locations = [e for e in (*old.constraints, *added) if _is_location(e)]
        others = [e for e in (*old.constraints, *added) if not _is_location(e)]
        others.sort(key=lambda each: isinstance(each, Ticket))  # The YAML's order.
        self.configuration = replace(old, constraints=(*locations, *others))

    def _order_after(
        self,
        launcher: Primitive,
        top: Resource,
        placement: AllowedNodes,
        taken: set[ConstraintName],
    ) -> Iterator[Order]:
        """Order a resource after the VM of a guest that it prefers or needs."""
        guest = launcher.meta.remote_node
        assert guest is not None, "it launches a guest"
        others = (e.name for e in self.configuration.nodes if e.name != guest)
        is_confined = all(placement.allows(each) is False for each in others)
        if not is_confined and not placement.prefers(guest):
            return
        name = _new_name(f"order-{launcher.name}-{top.name}", taken)
        line = self._line(top.name)
        if is_confined:
            text = f"`{name}` added: `{top.name}` runs only on guest `{guest}`"
            self._report.changed(line, text)
        else:
            self._report.review(
                line,
                f"`{name}` is optional, because `{top.name}` can run elsewhere too; put"
                f" `{guest}` in standby before you stop or move `{launcher.name}`",
            )
        kind = OrderKind.MANDATORY if is_confined else OrderKind.OPTIONAL
        yield Order(name=name, first=launcher.name, then=top.name, kind=kind)


def _is_location(constraint: Constraint) -> bool:
    return isinstance(constraint, Location | RuledLocation)


def _selection(
    name: ConstraintName, node: NodeName, members: list[ResourceName]
) -> Constraint:
    if len(members) == 1:
        return Location(name=name, resource=members[0], node=node, score=0)
    one = ResourceSet(members=tuple(members))
    return RuledLocation(name=name, sets=(one,), node=node, score=0)


def _new_name(wanted: str, taken: set[ConstraintName]) -> ConstraintName:
    names = (ConstraintName(f"{wanted}-{n}" if n > 1 else wanted) for n in count(1))
    name = next(each for each in names if each not in taken)
    taken.add(name)
    return name


def _with_kind_label(condition: Condition) -> Condition:
    match condition:
        case Expression(attribute="#kind", value="container" | "remote"):
            return replace(condition, attribute=KIND_LABEL)
        case Rule(conditions=conditions):
            return replace(
                condition, conditions=tuple(map(_with_kind_label, conditions))
            )
        case _:
            return condition
