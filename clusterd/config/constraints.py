"""Read the `constraints` section: location, colocation, order and ticket."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import TypeVar

from clusterd.config.constraint_names import derived_name
from clusterd.config.diagnostic import Code
from clusterd.config.location_checks import implied_order, read_check
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.resource_sets import read_sets
from clusterd.config.rules import read_when
from clusterd.config.schema_constraints import (
    COLOCATION,
    CONSTRAINTS,
    LOCATION,
    ORDER,
    TICKET,
)
from clusterd.config.symbols import SymbolTable
from clusterd.config.values import PREFERENCE
from clusterd.model.cib import Expression
from clusterd.model.configuration import Configuration
from clusterd.model.constraint import (
    Colocation,
    Constraint,
    Discovery,
    Location,
    LossPolicy,
    Order,
    OrderKind,
    RuledLocation,
    SetColocation,
    SetOrder,
    Ticket,
)
from clusterd.model.names import ConstraintName, NodeName, ResourceName
from clusterd.model.resource import Role
from clusterd.model.score import INFINITY

T = TypeVar("T", bound=Constraint)

UNNAMED = ConstraintName("")
_NODE_SELECTORS = ("prefers", "avoids", "requires", "node", "when", "check")


class ConstraintReader:
    """Reads all constraints; names must be unique across constraint types."""

    def __init__(
        self, root: MappingReader, symbols: SymbolTable, resources: Configuration
    ) -> None:
        self._resources = resources
        self._section = root.mapping("constraints", CONSTRAINTS)
        self._symbols = symbols
        self._report = root.report
        self._taken: dict[str, int] = {}

    def read(self, generated: Sequence[Constraint]) -> tuple[Constraint, ...]:
        """Return the valid constraints, grouped by type and in file order.

        Those `generated` by load balancers come last.
        """
        for each in generated:
            self._taken[each.name] = self._report.span_of("constraint", each.name).line
        found: list[Constraint] = []
        for entry in self._section.mappings("location", LOCATION):
            found += self._location(entry)
        for key, shape, read_pair, read_with_sets in (
            ("colocation", COLOCATION, self._colocation, self._set_colocation),
            ("order", ORDER, self._order, self._set_order),
        ):
            for entry in self._section.mappings(key, shape):
                made = read_with_sets(entry) if entry.has("sets") else read_pair(entry)
                if made is not None:
                    found.append(self._named(entry, made))
        return (*found, *self._tickets(), *generated)

    def _location(self, entry: MappingReader) -> Iterator[Constraint]:
        subject = _subject_key(entry)
        resource = self._symbols.resource(entry, "resource")
        general = RuledLocation(
            name=UNNAMED,
            resource=resource,
            pattern=entry.text("pattern"),
            sets=read_sets(entry, self._symbols),
            when=read_when(entry),
            score=entry.maybe_score("score"),
            score_attribute=entry.text("score-attribute"),
            role=entry.maybe_word("role", Role),
            discovery=entry.maybe_word("discovery", Discovery),
        )
        word = entry.exactly_one(_NODE_SELECTORS)
        if word in ("when", "check"):
            if subject == "resource" and resource is None:
                return
            if word == "when":
                yield self._named(entry, general)
            else:
                yield from self._check(entry, general)
            return
        target = None if word is None else self._symbols.node(entry, word)
        score = _location_score(entry, word)
        if subject is None or word is None or target is None:
            return
        if subject == "resource" and resource is None:
            return
        if word != "requires":
            yield self._named(entry, self._node_location(general, target, score))
            return
        if target not in self._symbols.nodes and target not in self._symbols.guests:
            yield from self._required_member(entry, general, target)
            return
        for node in self._symbols.nodes:
            points = INFINITY if node == target else -INFINITY
            made = self._node_location(general, node, points)
            yield self._named(entry, made, suffix=f"-{node}")

    def _check(
        self, entry: MappingReader, general: RuledLocation
    ) -> Iterator[Constraint]:
        """Expand `check` into a rule and an order."""
        ruled = read_check(entry, general, self._resources, self._symbols.sections)
        if ruled is None:
            return
        yield (location := self._named(entry, ruled))
        check = entry.reference("check") or ""
        if order := implied_order(self._resources, location, check):
            yield self._named(entry, order, suffix="-order")

    def _required_member(
        self, entry: MappingReader, general: RuledLocation, node: NodeName
    ) -> Iterator[Location | RuledLocation]:
        """Expand `requires` for an undeclared node; a rule bans all others."""
        made = self._node_location(general, node, INFINITY)
        yield self._named(entry, made, suffix=f"-{node}")
        others = NodeName(f"not-{node}")  # Only for the constraint's name.
        ban = self._named(entry, replace(general, node=others), suffix=f"-{others}")
        when = Expression(attribute="#uname", operation="ne", value=node)
        yield replace(ban, node=None, when=when, score=-INFINITY)

    def _node_location(
        self, general: RuledLocation, node: NodeName, score: int
    ) -> Location | RuledLocation:
        """Return a constraint for one node: a plain `Location` if possible."""
        resource = general.resource
        if resource is None or resource not in self._symbols.sections:
            return replace(general, node=node, score=score)
        return Location(
            name=UNNAMED,
            resource=resource,
            node=node,
            score=score,
            role=general.role,
            discovery=general.discovery,
        )

    def _set_colocation(self, entry: MappingReader) -> Constraint:
        _reject_with_sets(
            entry, ("resource", "with", "apart-from", "role", "with-role")
        )
        return SetColocation(
            name=UNNAMED,
            sets=read_sets(entry, self._symbols),
            score=entry.score("score"),
            node_attribute=entry.text("node-attribute"),
            influence=entry.maybe_flag("influence"),
        )

    def _colocation(self, entry: MappingReader) -> Constraint | None:
        _require(entry, "resource")
        resource = self._symbols.resource(entry, "resource")
        word = entry.exactly_one(("with", "apart-from"))
        other = None if word is None else self._symbols.resource(entry, word)
        score = entry.score("score")
        if word == "apart-from":
            score = -_positive(entry, word, score)
        role = entry.maybe_word("role", Role)
        with_role = entry.maybe_word("with-role", Role)
        node_attribute = entry.text("node-attribute")
        influence = entry.maybe_flag("influence")
        if (
            resource is None
            or other is None
            or self._reject_self_reference(entry, resource, other)
        ):
            return None
        return Colocation(
            name=UNNAMED,
            resource=resource,
            with_resource=other,
            score=score,
            role=role,
            with_role=with_role,
            node_attribute=node_attribute,
            influence=influence,
        )

    def _set_order(self, entry: MappingReader) -> Constraint:
        _reject_with_sets(
            entry, ("first", "then", "first-action", "then-action", "require-all")
        )
        return SetOrder(
            name=UNNAMED,
            sets=read_sets(entry, self._symbols),
            kind=entry.word("kind", OrderKind),
            symmetrical=entry.flag("symmetrical"),
        )

    def _order(self, entry: MappingReader) -> Constraint | None:
        for key in ("first", "then"):
            _require(entry, key)
        first = self._symbols.resource(entry, "first")
        then = self._symbols.resource(entry, "then")
        first_action = entry.plain_word("first-action") or "start"
        then_action = entry.plain_word("then-action") or first_action
        kind = entry.word("kind", OrderKind)
        symmetrical = entry.flag("symmetrical")
        require_all = entry.flag("require-all")
        if (
            first is None
            or then is None
            or self._reject_self_reference(entry, first, then)
        ):
            return None
        return Order(
            name=UNNAMED,
            first=first,
            then=then,
            first_action=first_action,
            then_action=then_action,
            kind=kind,
            symmetrical=symmetrical,
            require_all=require_all,
        )

    def _tickets(self) -> Iterator[Ticket]:
        for entry in self._section.mappings("ticket", TICKET):
            entry.exactly_one(("resource", "sets"))
            made = Ticket(
                name=UNNAMED,
                ticket=entry.text("ticket") or "",
                resource=self._symbols.resource(entry, "resource"),
                sets=read_sets(entry, self._symbols),
                role=entry.maybe_word("role", Role),
                loss_policy=entry.maybe_word("loss-policy", LossPolicy),
            )
            yield self._named(entry, made)

    def _reject_self_reference(
        self, entry: MappingReader, left: ResourceName, right: ResourceName
    ) -> bool:
        if left != right or self._symbols.is_tolerant:
            return False
        self._report.error(
            Code.SELF_REFERENCE,
            f"the constraint relates `{left}` to itself",
            entry.span,
            "name two different resources",
        )
        return True

    def _named(self, entry: MappingReader, constraint: T, suffix: str = "") -> T:
        """Give `constraint` its configured name, or else its derived name."""
        given = entry.name("name")
        default = constraint.name or derived_name(constraint)
        name = default if given is None else given + suffix
        if name in self._taken:
            self._report_duplicate_name(entry, name, is_given=given is not None)
            # Later checks still need distinct names for the two constraints.
            name = f"{name}#{entry.span.line}.{entry.span.column}"
        self._taken[name] = entry.span.line
        self._report.record_span(("constraint", name), entry.span)
        return replace(constraint, name=ConstraintName(name))

    def _report_duplicate_name(
        self, entry: MappingReader, name: str, *, is_given: bool
    ) -> None:
        line = self._taken[name]
        if is_given:
            self._report.error(
                Code.DUPLICATE_NAME,
                f"duplicate constraint name `{name}`; first used at line {line}",
                entry.value_span("name"),
                "choose another name, or omit `name`",
            )
        else:
            self._report.error(
                Code.REPEATED_CONSTRAINT,
                f"duplicate of the constraint at line {line}",
                entry.span,
                f"both would be named `{name}`; remove one, or give each a `name`",
            )


def _subject_key(entry: MappingReader) -> str | None:
    """Return which of `resource`, `pattern` and `sets` the entry uses."""
    keys = ("resource", "pattern", "sets")
    if not any(entry.has(key) for key in keys):
        _require(entry, "resource")
        return None
    return entry.exactly_one(keys)


def _require(entry: MappingReader, key: str) -> None:
    """Report a missing key that is required unless `sets` is used."""
    if not entry.has(key):
        entry.report_missing(key)


def _reject_with_sets(entry: MappingReader, keys: tuple[str, ...]) -> None:
    """Report keys that cannot be combined with `sets`."""
    for key in keys:
        if entry.has(key):
            entry.report.error(
                Code.BAD_VALUE,
                f"`sets` and `{key}` cannot be used together",
                entry.key_span(key),
                f"remove `{key}`, and specify this in the resource sets under `sets`",
            )


def _location_score(entry: MappingReader, word: str | None) -> int:
    given = entry.maybe_score("score")
    score = PREFERENCE if given is None else given
    if word == "requires" and given is not None:
        entry.report.error(
            Code.BAD_VALUE,
            "a constraint with `requires` is always mandatory and takes no score",
            entry.key_span("score"),
            "remove `score`, or use `prefers` instead of `requires`",
        )
    if word in ("prefers", "avoids"):
        score = _positive(entry, word, score)
    return -score if word == "avoids" else score


def _positive(entry: MappingReader, word: str, score: int) -> int:
    """Reject a negative score for a key that already implies the sign."""
    if score >= 0:
        return score
    opposite = {"prefers": "avoids", "avoids": "prefers", "apart-from": "with"}
    entry.report.error(
        Code.BAD_VALUE,
        f"`{word}` takes a positive score",
        entry.value_span("score"),
        f"instead of a negative score, use `{opposite[word]}` with a positive one",
    )
    return -score
