"""Read CIB blocks of `<nvpair>`: attributes, meta attributes, utilization, options."""

from clusterd.config.cib.document import Document, Element, line_of
from clusterd.config.cib.rules import read_rules
from clusterd.config.diagnostic import Code
from clusterd.model.cib import Block


def read_blocks(
    document: Document,
    parent: Element | None,
    tag: str,
    ignored: frozenset[str] = frozenset(),
) -> tuple[Block, ...]:
    """Return the `tag` blocks under `parent` in document order (INP-17).

    Pairs named in `ignored` are obsolete and are dropped (INP-3).
    """
    if parent is None:
        return ()
    found = document.children(parent, tag)
    return tuple(_block(document, each, ignored) for each in found)


def _block(document: Document, block: Element, ignored: frozenset[str]) -> Block:
    pairs: dict[str, str] = {}
    for each in block.iterchildren("nvpair"):
        pair = _pair(document, each)
        if pair is not None and pair[0] not in ignored:
            # Within a block, the first pair with a name wins (INP-3).
            pairs.setdefault(*pair)
    return Block(
        id=block.get("id", ""),
        score=block.get("score"),
        rules=read_rules(document, block),
        pairs=tuple(pairs.items()),
        line=line_of(block),
    )


def _pair(document: Document, written: Element) -> tuple[str, str] | None:
    """Return name and value; an `id-ref` may override the name (INP-4)."""
    meant = document.resolved(written)
    if meant is None:
        return None
    name = written.get("name") or meant.get("name")
    value = meant.get("value")
    if name is None:
        document.warn(
            Code.CIB_LACKS, "an `<nvpair>` has no name; it is ignored", written
        )
        return None
    return None if value is None else (name, value)
