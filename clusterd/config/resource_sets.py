"""Read and write the resource sets of a constraint."""

from collections.abc import Iterable

from clusterd.config.emitter import Block, Flow, Items, Tree, quoted
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.schema_constraints import SET
from clusterd.config.symbols import SymbolTable
from clusterd.config.values import flag_text, score_text
from clusterd.model.constraint import OrderKind, ResourceSet
from clusterd.model.resource import Role

_USED_KEYS = {
    "location": ("role", "score"),
    "colocation": ("sequential", "role", "score", "ordering"),
    "order": ("sequential", "require-all", "action", "kind", "symmetrical"),
    "ticket": ("role",),
}
"""The optional keys that the scheduler reads, by the kind of constraint."""


def read_sets(entry: MappingReader, symbols: SymbolTable) -> tuple[ResourceSet, ...]:
    """Read the list `sets` of a constraint."""
    kind, entries = entry.shape.name, tuple(entry.mappings("sets", SET))
    used = ("members", "name", *_USED_KEYS[kind])
    for each in entries:
        for field in SET.fields:
            if field.key not in used:
                each.warn_no_effect(field.key, f"in a set under `{kind}`")
    return tuple(_set(each, symbols) for each in entries)


def _set(entry: MappingReader, symbols: SymbolTable) -> ResourceSet:
    return ResourceSet(
        members=symbols.members(entry, "members"),
        name=entry.name("name") or "",
        sequential=entry.maybe_flag("sequential"),
        require_all=entry.flag("require-all"),
        symmetrical=entry.maybe_flag("symmetrical"),
        action=entry.plain_word("action"),
        role=entry.maybe_word("role", Role),
        score=entry.maybe_score("score"),
        kind=entry.maybe_word("kind", OrderKind),
        ordering=entry.text("ordering"),
    )


def sets_tree(sets: Iterable[ResourceSet]) -> Items:
    """Return the YAML tree of a `sets` list."""
    return Items(tuple(_set_tree(each) for each in sets))


def _set_tree(each: ResourceSet) -> Block | Flow:
    symmetrical = None if each.symmetrical is None else flag_text(each.symmetrical)
    words = {
        "name": quoted(each.name) if each.name else None,
        "sequential": None if each.sequential is None else flag_text(each.sequential),
        "require-all": None if each.require_all else "false",
        "symmetrical": symmetrical,
        "action": each.action,
        "role": each.role and each.role.value,
        "score": None if each.score is None else score_text(each.score),
        "kind": each.kind and each.kind.value,
        "ordering": None if each.ordering is None else quoted(each.ordering),
    }
    members = Items(tuple(quoted(name) for name in each.members))
    entries: list[tuple[str, Tree]] = [("members", members)]
    entries += [(key, word) for key, word in words.items() if word is not None]
    return Block(tuple(entries))
