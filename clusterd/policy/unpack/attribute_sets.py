"""Merge CIB attribute sets (blocks of nvpairs) into one dict.

Scheduler rules: INP-17, INP-18.
"""

from collections.abc import Iterable, Sequence
from typing import Unpack

from clusterd.model.cib import Block
from clusterd.policy.unpack.rules import RuleInput, rules_pass
from clusterd.policy.unpack.values import parse_score
from clusterd.policy.world.world import World


def flatten(
    w: World, blocks: Sequence[Block], **given: Unpack[RuleInput]
) -> dict[str, str]:
    """Return name -> value of the blocks whose rules pass; the first value wins."""
    table: dict[str, str] = {}
    merge(w, table, blocks, **given)
    return table


def merge(
    w: World, table: dict[str, str], blocks: Sequence[Block], **given: Unpack[RuleInput]
) -> None:
    """Add an element's blocks to `table`, keeping the values already there.

    The value `#default` removes an existing value, whichever block set it (INP-18).
    """
    for block in sort_blocks(w, blocks):
        if not block.rules or rules_pass(w, block.rules, **given):
            _merge_block(table, block)


def sort_blocks(w: World | None, blocks: Sequence[Block]) -> Iterable[Block]:
    """Sort by descending score; on a tie, the later block comes first (INP-17)."""
    if len(blocks) < 2:
        return blocks
    later_first = tuple(reversed(blocks))
    return sorted(later_first, key=lambda block: -parse_score(w, block.score))


def _merge_block(table: dict[str, str], block: Block) -> None:
    """Within a block only the first nvpair of a name counts."""
    seen: set[str] = set()
    for name, value in block.pairs:
        if name in seen:
            continue
        seen.add(name)
        if value.lower() == "#default":
            table.pop(name, None)
        else:
            table.setdefault(name, value)
