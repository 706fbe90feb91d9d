"""Convert CIB constraints to clusterd constraints."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace

from clusterd.config.cib.constraints import KINDS
from clusterd.config.cib.convert_blocks import convert_rule
from clusterd.config.cib.convert_references import References
from clusterd.config.cib.convert_values import flag_of, loose_score, role_of, score_of
from clusterd.config.import_report import ImportReport
from clusterd.config.schema_constraints import ORDER_ACTIONS
from clusterd.config.values import is_name
from clusterd.model import cib
from clusterd.model.cib import CibConstraint
from clusterd.model.configuration import Properties
from clusterd.model.constraint import (
    Colocation,
    Constraint,
    Discovery,
    Location,
    LossPolicy,
    Order,
    OrderKind,
    ResourceSet,
    RuledLocation,
    SetColocation,
    SetOrder,
    Ticket,
)
from clusterd.model.names import ConstraintName, NodeName, ResourceName
from clusterd.model.resource import Role
from clusterd.model.score import INFINITY


class _InvalidConstraintError(Exception):
    """Pacemaker would ignore this constraint; the message says why."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ConstraintConverter:
    """Converts the constraints of one CIB."""

    references: References
    properties: Properties
    report: ImportReport

    def convert(self, found: Iterable[CibConstraint]) -> tuple[Constraint, ...]:
        """Return the valid constraints, keeping their order within each type."""
        made: list[Constraint] = []
        taken: set[str] = set()
        for each in sorted(found, key=lambda each: KINDS.index(each.kind)):
            try:
                made += self._distinct(self._constraint(each), each.line, taken)
            except _InvalidConstraintError as error:
                self.report.left_behind(each.line, f"{each.kind} `{each.id}`: {error}")
        return tuple(made)

    def _distinct(
        self, found: list[Constraint], line: int, taken: set[str]
    ) -> Iterator[Constraint]:
        """Make constraint names unique by appending a number."""
        for each in found:
            name, number = each.name, 1
            while name in taken:
                number += 1
                name = ConstraintName(f"{each.name}-{number}")
            if number > 1:
                self.report.changed(
                    line, f"duplicate `{each.name}` renamed to `{name}`"
                )
            taken.add(name)
            yield replace(each, name=name)

    def _constraint(self, found: CibConstraint) -> list[Constraint]:
        readers: dict[str, Callable[[CibConstraint], list[Constraint]]] = {
            "rsc_location": self._location,
            "rsc_colocation": self._colocation,
            "rsc_order": self._order,
            "rsc_ticket": self._ticket,
        }
        return readers[found.kind](found)

    def _location(self, found: CibConstraint) -> list[Constraint]:
        sets = self._sets(found)
        pattern = found.get("rsc-pattern")
        if not sets and pattern is None:
            return [
                self._convert_location(found, self._referenced(found, "rsc"), None, ())
            ]
        if sets:
            return [self._convert_location(found, None, None, sets)]
        by_pattern = self._convert_location(found, None, pattern, ())
        resource = self.references.find(found.get("rsc"))
        if resource is None:
            return [by_pattern]
        name = ConstraintName(f"{by_pattern.name}-pattern")
        by_name = self._convert_location(found, resource, None, ())
        return [by_name, replace(by_pattern, name=name)]

    def _convert_location(
        self,
        found: CibConstraint,
        resource: ResourceName | None,
        pattern: str | None,
        sets: tuple[ResourceSet, ...],
    ) -> Location | RuledLocation:
        discovery = self._discovery(found)
        node, written = found.get("node"), found.get("score")
        by_sets = any(each.score is not None for each in sets)
        if node is not None and (written is not None or by_sets):
            return self._at_node(
                RuledLocation(
                    name=self._name(found),
                    resource=resource,
                    pattern=pattern,
                    sets=sets,
                    node=NodeName(node),
                    score=self._score(written, found.line),
                    role=self._role_of(found.get("role")),
                    discovery=discovery,
                )
            )
        if found.rule is None:
            raise _InvalidConstraintError(
                "the constraint has neither a node with a score nor a rule"
            )
        rule = found.rule
        points = written if written is not None else rule.score
        by_attribute = written is None and rule.score_attribute is not None
        return RuledLocation(
            name=self._name(found),
            resource=resource,
            pattern=pattern,
            sets=sets,
            when=convert_rule(rule, self.report),
            score=None if by_attribute else self._score(points, found.line),
            score_attribute=rule.score_attribute if by_attribute else None,
            role=self._role_of(rule.role),
            discovery=discovery,
        )

    def _at_node(self, location: RuledLocation) -> Location | RuledLocation:
        node = location.node or NodeName("")
        if not is_name(node):
            raise _InvalidConstraintError(f"`{node}` is not a valid node name")
        resource = location.resource
        if resource is None or resource not in self.references.targets:
            return location
        return Location(
            name=location.name,
            resource=resource,
            node=node,
            score=location.score or 0,
            role=location.role,
            discovery=location.discovery,
        )

    def _discovery(self, found: CibConstraint) -> Discovery | None:
        text = found.get("resource-discovery")
        if text is None:
            return None
        known = next((each for each in Discovery if each.value == text), None)
        if known is None:
            self.report.changed(
                found.line, f"unknown resource-discovery `{text}`; using `always`"
            )
        return known

    def _colocation(self, found: CibConstraint) -> list[Constraint]:
        score = self._score(found.get("score"), found.line)
        attribute, influence = found.get("node-attribute"), found.get("influence")
        if found.sets:
            return [
                SetColocation(
                    name=self._name(found),
                    sets=self._sets(found),
                    score=score,
                    node_attribute=attribute,
                    influence=flag_of(influence),
                )
            ]
        return [
            Colocation(
                name=self._name(found),
                resource=self._referenced(found, "rsc"),
                with_resource=self._referenced(found, "with-rsc"),
                score=score,
                role=self._role_of(found.get("rsc-role")),
                with_role=self._role_of(found.get("with-rsc-role")),
                node_attribute=attribute,
                influence=flag_of(influence),
            )
        ]

    def _order(self, found: CibConstraint) -> list[Constraint]:
        kind = self._kind(found)
        symmetrical = flag_of(found.get("symmetrical"))
        is_symmetrical = kind is OrderKind.SERIALIZE or symmetrical is not False
        if found.sets:
            return [
                SetOrder(
                    name=self._name(found),
                    sets=self._sets(found),
                    kind=kind,
                    symmetrical=is_symmetrical,
                )
            ]
        first_action = found.get("first-action") or "start"
        then_action = found.get("then-action") or first_action
        for action in (first_action, then_action):
            if action not in ORDER_ACTIONS:
                raise _InvalidConstraintError(f"`{action}` is not a valid order action")
        return [
            Order(
                name=self._name(found),
                first=self._referenced(found, "first"),
                then=self._referenced(found, "then"),
                first_action=first_action,
                then_action=then_action,
                kind=kind,
                symmetrical=is_symmetrical,
                require_all=flag_of(found.get("require-all")) is not False,
            )
        ]

    def _kind(self, found: CibConstraint) -> OrderKind:
        """Return the kind of an order constraint (ORD-1)."""
        text = found.get("kind")
        if text is None:
            old = found.get("score")
            is_optional = old is not None and not loose_score(old)
            return OrderKind.OPTIONAL if is_optional else OrderKind.MANDATORY
        known = _kind_of(text)
        if known is None:
            self.report.changed(found.line, f"unknown kind `{text}`; using `mandatory`")
        return known or OrderKind.MANDATORY

    def _ticket(self, found: CibConstraint) -> list[Constraint]:
        ticket = found.get("ticket")
        if not ticket:
            raise _InvalidConstraintError("the constraint names no ticket")
        policy = (found.get("loss-policy") or "").lower()
        loss_policy = next((each for each in LossPolicy if each.value == policy), None)
        if policy and loss_policy is None:
            text = f"unknown loss-policy `{policy}` of `{found.id}`"
            self.report.left_behind(found.line, text)
        return [
            Ticket(
                name=self._name(found),
                ticket=ticket,
                resource=None if found.sets else self._referenced(found, "rsc"),
                sets=self._sets(found),
                role=None if found.sets else self._role_of(found.get("rsc-role")),
                loss_policy=loss_policy,
            )
        ]

    def _sets(self, found: CibConstraint) -> tuple[ResourceSet, ...]:
        return tuple(self._set(each, found) for each in found.sets)

    def _set(self, found: cib.ResourceSet, within: CibConstraint) -> ResourceSet:
        members = tuple(self._members(found, within))
        require_all = flag_of(found.get("require-all")) is not False
        action, score = found.get("action"), found.get("score")
        kind = found.get("kind")
        if action is not None and action not in ORDER_ACTIONS:
            text = f"unknown action `{action}` of set `{found.id}`"
            self.report.left_behind(within.line, text)
        return ResourceSet(
            members=members,
            # Without require-all, the set's name appears in a pseudo action's name.
            name="" if require_all else found.id,
            sequential=flag_of(found.get("sequential")),
            require_all=require_all,
            symmetrical=flag_of(found.get("symmetrical")),
            action=action if action in ORDER_ACTIONS else None,
            role=self._role_of(found.get("role")),
            score=None if score is None else self._score(score, within.line),
            kind=None if kind is None else _kind_of(kind) or OrderKind.MANDATORY,
            ordering=found.get("ordering"),
        )

    def _members(
        self, found: cib.ResourceSet, within: CibConstraint
    ) -> Iterator[ResourceName]:
        for name in found.members:
            target = self.references.find(name)
            if target is not None:
                yield target
            elif within.kind == "rsc_location":
                text = f"unknown resource `{name}` in `{within.id}`"
                self.report.left_behind(within.line, text)
            else:
                raise _InvalidConstraintError(f"unknown resource `{name}`")

    def _referenced(self, found: CibConstraint, key: str) -> ResourceName:
        name = found.get(key)
        target = self.references.find(name)
        if name is None or target is None:
            raise _InvalidConstraintError(f"unknown resource `{name}`")
        if target != name:
            text = (
                f"constraint `{found.id}` now refers to `{target}` instead of"
                f" `{name}`, which is part of `{target}`"
            )
            self.report.changed(found.line, text)
        return target

    def _name(self, found: CibConstraint) -> ConstraintName:
        if not is_name(found.id):
            raise _InvalidConstraintError("the constraint's id is not a valid name")
        return ConstraintName(found.id)

    def _role_of(self, text: str | None) -> Role | None:
        role = role_of(text)
        if text is not None and role is None and text.lower() != "unknown":
            raise _InvalidConstraintError(f"unknown role `{text}`")
        return role

    def _score(self, text: str | None, line: int) -> int:
        """Return a score; health colours use the cluster properties (INP-61)."""
        exact = score_of(text)
        if exact is not None or text is None:
            return exact or 0
        options = self.properties
        colours = {
            "red": -INFINITY if options.health_red is None else options.health_red,
            "yellow": options.health_yellow or 0,
            "green": options.health_green or 0,
        }
        points = colours.get(text.lower(), loose_score(text))
        self.report.changed(line, f"score `{text}` converted to {points}")
        return points


def _kind_of(text: str) -> OrderKind | None:
    return next((each for each in OrderKind if each.value == text.lower()), None)
