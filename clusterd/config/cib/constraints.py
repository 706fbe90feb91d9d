"""Read the `<constraints>` and `<tags>` sections of a CIB."""

from dataclasses import replace

from clusterd.config.cib.document import Document, Element, attributes_of, line_of
from clusterd.config.cib.legacy_schema import apply_lifetime
from clusterd.config.cib.rules import read_rules
from clusterd.model.cib import CibConstraint, ResourceSet, Rule, Tag


def read_tags(document: Document, section: Element | None) -> tuple[Tag, ...]:
    """Return the tags that have an id."""
    if section is None:
        return ()
    return tuple(
        Tag(id=name, members=references(each, "obj_ref"))
        for each in section.iterchildren("tag")
        if (name := document.id_of(each))
    )


def references(parent: Element, tag: str) -> tuple[str, ...]:
    """Return the ids of the `tag` children."""
    return tuple(name for each in parent.iterchildren(tag) if (name := each.get("id")))


KINDS = ("rsc_location", "rsc_colocation", "rsc_order", "rsc_ticket")


def read_constraints(
    document: Document, section: Element | None
) -> tuple[CibConstraint, ...]:
    """Return the constraints in document order; a location has at most one rule."""
    if section is None:
        return ()
    named = filter(document.id_of, section.iterchildren(*KINDS))
    return tuple(found for each in named for found in _normalised(document, each))


def _normalised(document: Document, element: Element) -> list[CibConstraint]:
    plain = CibConstraint(
        kind=element.tag,
        id=element.get("id", ""),
        attributes=attributes_of(element),
        sets=_sets(document, element),
        line=line_of(element),
    )
    if element.tag != "rsc_location":
        return [plain]
    each_rule = _split_by_rule(plain, read_rules(document, element))
    lifetime = next(element.iterchildren("lifetime"), None)
    if lifetime is None:
        return each_rule
    return [apply_lifetime(each, read_rules(document, lifetime)) for each in each_rule]


def _split_by_rule(
    plain: CibConstraint, rules: tuple[Rule, ...]
) -> list[CibConstraint]:
    """Return one constraint for each top-level rule (INP-3)."""
    if len(rules) < 2:
        return [replace(plain, rule=rule) for rule in rules] or [plain]
    return [
        replace(plain, id=f"{plain.id}-{rule.id or number}", rule=rule)
        for number, rule in enumerate(rules, 1)
    ]


def _sets(document: Document, element: Element) -> tuple[ResourceSet, ...]:
    return tuple(
        ResourceSet(
            id=each.get("id", ""),
            members=references(each, "resource_ref"),
            attributes=attributes_of(each),
        )
        for each in document.children(element, "resource_set")
    )
